package local

import (
	"errors"
	"io/fs"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust"
)

// DamagedSuffix is appended to the directory name of a damaged store.
const DamagedSuffix = ".damaged"

// Remove deletes the store in dir and any damaged copy. It logs errors.
func Remove(disk vfs.FS, dir string, log *slog.Logger) {
	for _, path := range []string{dir, dir + DamagedSuffix} {
		if _, err := disk.Stat(path); errors.Is(err, fs.ErrNotExist) {
			continue
		}

		if err := disk.RemoveAll(path); err != nil {
			log.Error("cannot remove the records of use although records.off is set", "path", path, "error", err)
			continue
		}

		log.Info("records of use were removed: records.off is set", "path", path)
	}
}

// ExpireDamaged deletes a damaged store if none of its files was modified after last.
func (s *database) ExpireDamaged(last trust.Time) error {
	damaged := s.dir + DamagedSuffix
	names, err := s.fs.List(damaged)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	if err != nil {
		return err
	}

	for _, name := range names {
		info, err := s.fs.Stat(s.fs.PathJoin(damaged, name))
		if err != nil {
			return err
		}

		if trust.TimeOf(info.ModTime()) > last {
			return nil
		}
	}

	return s.fs.RemoveAll(damaged)
}
