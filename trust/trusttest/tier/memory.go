package tier

import (
	"os"
	"testing"
)

// RunInMemory runs the tests of a package with TMPDIR in memory, if the system has such a place. Call
// it from TestMain in a package whose tests write small files and mostly wait for fsync. The place may
// have only a few megabytes, and may not allow programs to run from it.
func RunInMemory(m *testing.M) {
	dir, err := os.MkdirTemp("/dev/shm", "hutong-test-")
	if err == nil {
		defer os.RemoveAll(dir)
		_ = os.Setenv("TMPDIR", dir) // the name and the value are valid
	}

	m.Run()
}
