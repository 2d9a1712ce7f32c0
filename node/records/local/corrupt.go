package local

import (
	"errors"
	"io/fs"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust"
)

// CorruptDirSuffix is appended to the directory name of a corrupt store.
const CorruptDirSuffix = ".damaged"

// RemoveStore deletes the store in dir and any corrupt copy. It logs errors.
func RemoveStore(disk vfs.FS, dir string, log *slog.Logger) {
	for _, path := range []string{dir, dir + CorruptDirSuffix} {
		if _, err := disk.Stat(path); errors.Is(err, fs.ErrNotExist) {
			continue
		}

		if err := disk.RemoveAll(path); err != nil {
			log.Error("cannot remove the usage records although records.off is set", "path", path, "error", err)
			continue
		}

		log.Info("removed the usage records because records.off is set", "path", path)
	}
}

// ExpireCorruptCopy deletes the corrupt store that was moved aside, if none of its files was
// modified after cutoff.
func (d *database) ExpireCorruptCopy(cutoff trust.Time) error {
	corruptDir := d.dir + CorruptDirSuffix
	names, err := d.fs.List(corruptDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	if err != nil {
		return err
	}

	for _, name := range names {
		info, err := d.fs.Stat(d.fs.PathJoin(corruptDir, name))
		if err != nil {
			return err
		}

		if trust.TimeOf(info.ModTime()) > cutoff {
			return nil
		}
	}

	return d.fs.RemoveAll(corruptDir)
}
