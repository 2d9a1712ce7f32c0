package limit

import (
	"math"
)

const (
	fileMemory = 128 << 20 // bytes to which one file may decompress: an OFD, or a PNG of 16 bits a channel
	maxFiles   = 16
)

// Files returns how many untrusted files may be judged at a time on that many cores: one on each,
// and at least one. Together they may take 2 GiB, or a quarter of GOMEMLIMIT if that is less.
func Files(cores int) int {
	return max(1, min(cores, maxFiles, Memory(math.MaxInt, 4)/fileMemory))
}
