package server

import "github.com/hutong-project/hutong/consensus/datadir"

// CheckDataDir refuses a data directory that cannot have siblings or be renamed. A mirror is never
// restored, and needs siblings only for its audit log and the serials of a signed configuration.
func (s *Server) CheckDataDir() error {
	if c := s.Config; c.Mirror != nil && c.Keys.AuditFile == "" && c.SourceFile.Pin == "" {
		return nil
	}

	return datadir.CheckLocation(s.Config.DataDir)
}
