package limit

import "runtime/debug"

const (
	fileMemory = 128 << 20 // bytes to which one file may decompress: an OFD, or a PNG of 16 bits a channel
	maxMemory  = 16 * fileMemory
)

// Files returns how many untrusted files may be judged at a time on that many cores: one on each, and at least one. Together they may
// take 2 GiB, or a quarter of GOMEMLIMIT if that is less.
func Files(cores int) int {
	memory := min(maxMemory, debug.SetMemoryLimit(-1)/4) // a negative value only reads the limit
	return max(1, min(cores, int(memory/fileMemory)))
}
