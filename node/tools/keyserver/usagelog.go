package keyserver

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/node/tools/keyserver/keylog"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// openUsageLog starts a usage log if dir has none.
func (m masters) openUsageLog(dir string, mib int) (*keylog.Log, error) {
	master := m.node
	if m.offline != nil { // a node's key server must be unable to forge this usage log
		master = m.offline
	}

	return keylog.Open(keylog.Config{
		Dir:       filepath.Join(dir, usageLogName),
		Key:       sm3.HMAC(master, []byte("record")),
		FileBytes: fileMiB << 20,
		Files:     uint64(mib / fileMiB),
	})
}

// openUsageLog replaces a lost usage log only on request. Without it, the key server would sign old
// numbers, use destroyed keys, and hand out a device's keys again in other roles.
func (s *Server) openUsageLog() error {
	path := filepath.Join(s.cfg.Dir, usageLogName)
	reason := s.cfg.NewUsageLog
	_, err := os.Stat(path)
	switch {
	case err == nil && reason != "":
		return fmt.Errorf("%s exists; move it aside as evidence first", path)
	case errors.Is(err, fs.ErrNotExist) && reason == "" && !s.file.Unused:
		return fmt.Errorf("%w: %s is missing; put it back, or see `hutong keys repair --help`", keylog.ErrDamaged, path)
	}

	if s.usageLog, err = s.masters.openUsageLog(s.cfg.Dir, s.cfg.UsageLogMiB); err != nil || reason == "" {
		return err
	}

	return s.usageLog.Append(keylog.Entry{Op: "new-usage-log", By: operator(), Reason: reason})
}

// requireUsageLog makes a clone need its usage log from now on.
func (s *Server) requireUsageLog() error {
	s.rewriting.Lock()
	defer s.rewriting.Unlock()

	if !s.file.Unused {
		return nil
	}

	s.file.Unused = false
	return s.file.write(s.cfg.Dir)
}
