package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// The test redirects the temporary file to /dev/null, which answers a sync with EINVAL. Only a
// Write that syncs can notice.
func TestContentIsSyncedBeforeTheRename(t *testing.T) {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()

	path := filepath.Join(t.TempDir(), "file")
	err = Write(path, func(f *os.File) error { return syscall.Dup3(int(null.Fd()), int(f.Fd()), syscall.O_CLOEXEC) })
	if _, statErr := os.Stat(path); !errors.Is(err, syscall.EINVAL) || !errors.Is(statErr, fs.ErrNotExist) {
		t.Errorf("Write() = %v, and then Stat() = %v, want EINVAL and no file", err, statErr)
	}
}
