package server

import (
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
)

// CheckSigned verifies the configuration, its CA files and the token file, and writes nothing. Afterwards cfg.Source.Signed is nil if
// the node does not use signed files.
func CheckSigned(cfg *config.Config) error {
	if err := cfg.CheckSignature(); err != nil || cfg.Source.Signed == nil {
		return err
	}
	_, err := access.Open(cfg.API.Tokens, access.Options{Signed: cfg.Source.Signed})
	return err
}

// CheckSignature verifies the configuration and stores its serial.
func (s *Server) CheckSignature() error {
	if err := s.Config.CheckSignature(); err != nil {
		return err
	}
	return s.Config.Source.Signed.Enforce(s.Log)
}
