//go:build unix

package keydir

import "syscall"

// noFollow prevents root from creating a file through a symbolic link that the directory's owner
// has planted.
const noFollow = syscall.O_NOFOLLOW
