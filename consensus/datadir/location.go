package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/consensus/storage/store"
)

// CheckLocation returns ErrWrongDir unless the directory at path, which need not exist, can be
// renamed and siblings can be created next to it. A restore or a recovery swaps the directory with
// a sibling, and the audit log is stored next to it. An unsuitable location must be refused at the
// first start rather than in an emergency.
func CheckLocation(path string) error {
	path = filepath.Clean(path)
	info, err := os.Lstat(path)
	switch {
	case err != nil:
	case info.Mode()&(fs.ModeSymlink|fs.ModeIrregular) != 0: // ModeIrregular indicates a junction
		target, err := filepath.EvalSymlinks(path)
		if err != nil {
			return fmt.Errorf("%w: %s is a broken link; mount the disk that it points to, or remove the link",
				ErrWrongDir, path)
		}

		if isMountPoint(target) {
			return CheckLocation(target)
		}

		return fmt.Errorf("%w: %s is a link, which a restore would replace; set `dataDir: %s`, and move all files whose names start with %s next to that directory",
			ErrWrongDir, path, target, path)
	case !info.IsDir():
		return fmt.Errorf("%w: %s is a file; set dataDir to a directory", ErrWrongDir, path)
	case isMountPoint(path):
		return fmt.Errorf("%w: %s is a mount point, which a restore cannot rename; %s",
			ErrWrongDir, path, relocationAdvice(path))
	}

	parent := filepath.Dir(path)
	for _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) &&
		parent != filepath.Dir(parent); _, err = os.Stat(parent) {
		parent = filepath.Dir(parent)
	}

	if isWritable(parent) {
		return nil
	}

	baseDir := filepath.Dir(path)
	if baseDir == parent { // such as /srv, which must keep its owner
		baseDir = path
	}

	return fmt.Errorf("%w: the audit log and restores need to create files next to %s, but %s is not writable; %s",
		ErrWrongDir, path, parent, relocationAdvice(baseDir))
}

// relocationAdvice tells the operator how to keep the data directory and its siblings in baseDir.
func relocationAdvice(baseDir string) string {
	return fmt.Sprintf("run `install -d -m 0700 -o %s %s` as root, set `dataDir: %s` or install the bundle with `--data-dir %s`, and move any data there",
		userName(), baseDir, filepath.Join(baseDir, "data"), baseDir)
}

// CheckClaimable returns the error that Claim would return for the directory at path on the
// machine's disk, and writes nothing.
func CheckClaimable(path string, want Identity) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return checkNoInterruptedRepair(path, store.DiskFS)
	}

	if err := checkPrivate(path); err != nil {
		return err
	}

	if _, err := open(store.DiskFS, path, want); !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	return checkUnused(store.DiskFS, path)
}
