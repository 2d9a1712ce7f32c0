package tier

import (
	"flag"
	"os"
	"runtime/debug"
	"testing"
)

// Run runs the tests of a package with fewer garbage collections, and returns the exit code. Call it
// from TestMain in a package whose tests build many short-lived registries or nodes. The live heap
// of such tests is small, so by default they spend about a fifth of their time collecting.
// Benchmarks keep the default, because they measure what users get.
func Run(m *testing.M) int {
	flag.Parse()
	if flag.Lookup("test.bench").Value.String() == "" {
		debug.SetGCPercent(400)
	}

	return m.Run()
}

// RunInMemory is like Run, but puts TMPDIR in memory if the system has such a place. Call it from
// TestMain in a package whose tests write small files and mostly wait for fsync. The place may have
// only a few megabytes, and may not allow programs to run from it.
func RunInMemory(m *testing.M) {
	dir, err := os.MkdirTemp("/dev/shm", "hutong-test-")
	if err == nil {
		defer os.RemoveAll(dir)
		_ = os.Setenv("TMPDIR", dir) // the name and the value are valid
	}

	Run(m)
}
