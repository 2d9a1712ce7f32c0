//go:build unix

package store

import "syscall"

// fileLimit returns how many files this process may open, or zero if that is unknown.
func fileLimit() uint64 {
	var limit syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) // zero after an error
	return uint64(limit.Cur)
}
