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

// openUsageLog opens the usage log in dir, and creates one if there is none.
func (m masterKeys) openUsageLog(dir string, maxMiB int) (*keylog.Log, error) {
	masterKey := m.node
	if m.offline != nil { // a node's key server must be unable to forge this usage log
		masterKey = m.offline
	}

	return keylog.Open(keylog.Config{
		Dir:          filepath.Join(dir, usageLogDirName),
		HMACKey:      sm3.HMAC(masterKey, []byte("record")),
		MaxFileBytes: usageLogFileMiB << 20,
		MaxFiles:     uint64(maxMiB / usageLogFileMiB),
	})
}

// openUsageLog opens the usage log. It replaces a lost log only on request, because without the old
// log the key server would sign old numbers, use destroyed keys, and hand out a device's keys again
// in other roles.
func (s *Server) openUsageLog() error {
	path := filepath.Join(s.cfg.Dir, usageLogDirName)
	reason := s.cfg.NewUsageLogReason
	_, err := os.Stat(path)
	switch {
	case err == nil && reason != "":
		return fmt.Errorf("%s already exists; move it aside first and keep it as evidence", path)
	case errors.Is(err, fs.ErrNotExist) && reason == "" && !s.masterKeyFile.Unused:
		return fmt.Errorf("%w: %s is missing; put it back, or see `hutong keys repair --help`", keylog.ErrCorrupt, path)
	}

	if s.usageLog, err = s.masterKeys.openUsageLog(s.cfg.Dir, s.cfg.UsageLogMiB); err != nil {
		return err
	}

	if reason == "" {
		return nil
	}

	return s.usageLog.Append(keylog.Entry{Op: "new-usage-log", By: currentUserAtHost(), Reason: reason})
}

// markCloneUsed records that a clone has served, so that it requires its usage log from now on.
func (s *Server) markCloneUsed() error {
	s.masterKeyFileMu.Lock()
	defer s.masterKeyFileMu.Unlock()

	if !s.masterKeyFile.Unused {
		return nil
	}

	s.masterKeyFile.Unused = false
	return s.masterKeyFile.write(s.cfg.Dir)
}
