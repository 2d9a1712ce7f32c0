package limit

import (
	"math"
	"runtime/debug"
	"testing"
)

func TestFiles(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, c := range []struct {
		cores  int
		memory int64
		want   int
	}{
		{0, math.MaxInt64, 1}, {1, math.MaxInt64, 1}, {7, math.MaxInt64, 7}, {127, math.MaxInt64, 16},
		{127, 64 << 30, 16}, {127, 2 << 30, 4}, {3, 2 << 30, 3}, {7, 256 << 20, 1},
	} {
		debug.SetMemoryLimit(c.memory)
		if got := MaxConcurrentFiles(c.cores); got != c.want {
			t.Errorf("MaxConcurrentFiles(%d) with a limit of %d bytes = %d, want %d", c.cores, c.memory, got, c.want)
		}
	}
}
