package limit

import (
	"math"
	"runtime/debug"
	"testing"
)

// One file may be judged per core, as long as all of them fit in 2 GiB and in a quarter of the
// memory limit.
func TestMaxConcurrentFilesDependsOnCoresAndMemory(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, c := range []struct {
		cores  int
		memory int64
		want   int
	}{
		{cores: 0, memory: math.MaxInt64, want: 1},
		{cores: 1, memory: math.MaxInt64, want: 1},
		{cores: 7, memory: math.MaxInt64, want: 7},
		{cores: 127, memory: math.MaxInt64, want: 16},
		{cores: 127, memory: 64 << 30, want: 16},
		{cores: 127, memory: 2 << 30, want: 4},
		{cores: 3, memory: 2 << 30, want: 3},
		{cores: 7, memory: 256 << 20, want: 1},
	} {
		debug.SetMemoryLimit(c.memory)
		if got := MaxConcurrentFiles(c.cores); got != c.want {
			t.Errorf("MaxConcurrentFiles(%d) with a limit of %d bytes = %d, want %d", c.cores, c.memory, got, c.want)
		}
	}
}
