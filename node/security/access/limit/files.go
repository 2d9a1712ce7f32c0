package limit

import (
	"math"
)

const (
	// maxFileMemory is the size in bytes to which one file may decompress, such as an OFD file or a
	// PNG with 16 bits per channel.
	maxFileMemory = 128 << 20
	maxFiles      = 16
)

// MaxConcurrentFiles returns how many untrusted files may be judged at once on the given number of
// cores: one per core, and at least one. Together the files may use 2 GiB, or a quarter of
// GOMEMLIMIT if that is less.
func MaxConcurrentFiles(cores int) int {
	return max(1, min(cores, maxFiles, MemoryBudget(math.MaxInt, 4)/maxFileMemory))
}
