package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/consensus/storage/store"
)

// CheckPlace returns ErrWrong unless the directory at path, which may be missing, can be renamed
// and can get siblings. A restore and a recovery swap it for a sibling, and the audit log lies
// beside it. Such a place must be refused at the first start, not in an emergency.
func CheckPlace(path string) error {
	path = filepath.Clean(path)
	info, err := os.Lstat(path)
	switch {
	case err != nil:
	case info.Mode()&(fs.ModeSymlink|fs.ModeIrregular) != 0: // the latter is a junction
		target, err := filepath.EvalSymlinks(path)
		if err != nil {
			return fmt.Errorf("%w: %s is a link to nothing; mount its disk, or remove the link", ErrWrong, path)
		}

		if isMountPoint(target) {
			return CheckPlace(target)
		}

		return fmt.Errorf(
			"%w: %s is a link, which a restore would replace; set `dataDir: %s`, and move all files whose names start with %s beside that",
			ErrWrong,
			path,
			target,
			path,
		)
	case !info.IsDir():
		return fmt.Errorf("%w: %s is a file; set dataDir to a directory", ErrWrong, path)
	case isMountPoint(path):
		return fmt.Errorf("%w: %s is a mount point, which a restore cannot rename; %s", ErrWrong, path, moveInto(path))
	}

	parent := filepath.Dir(path)
	for _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) &&
		parent != filepath.Dir(parent); _, err = os.Stat(parent) {
		parent = filepath.Dir(parent)
	}

	if isWritable(parent) {
		return nil
	}

	home := filepath.Dir(path)
	if home == parent { // such as /srv, which must keep its owner
		home = path
	}

	return fmt.Errorf("%w: the audit log and a restore need room beside %s, but %s is not writable; %s",
		ErrWrong, path, parent, moveInto(home))
}

// moveInto says how to keep the data directory and its siblings in home.
func moveInto(home string) string {
	return fmt.Sprintf(
		"run `install -d -m 0700 -o %s %s` as root, set `dataDir: %s` or install the bundle with `--data-dir %s`, and move any data there",
		userName(),
		home,
		filepath.Join(home, "data"),
		home,
	)
}

// Check returns the error that Claim would return for the directory at path on the machine's disk,
// and writes nothing.
func Check(path string, want Identity) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return checkNotInterrupted(path, store.Disk)
	}

	if err := checkPrivate(path); err != nil {
		return err
	}

	if _, err := open(store.Disk, path, want); !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	return checkUnused(store.Disk, path)
}
