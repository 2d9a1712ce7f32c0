package keyserver

import (
	"fmt"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Harden forbids core dumps of this process, and debuggers without root.
func Harden() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) }

// lockDir takes exclusive use of dir until unlockDir. Two key servers on one usage log would forget
// each other's high-water marks.
func lockDir(dir string) (*os.File, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}

	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("another key server uses %s; stop it first: %w", dir, err)
	}

	return f, nil
}

// unlockDir ends the lock at once and closes f. Closing alone is not enough: a child process has a
// copy of f from its fork to its exec, and a lock lasts until the last copy is closed (flock(2)).
func unlockDir(f *os.File) {
	_ = unix.Flock(int(f.Fd()), unix.LOCK_UN)
	f.Close()
}

// peerUID returns the user at the other end of conn, or -1.
func peerUID(conn net.Conn) int {
	uid := -1
	if c, ok := conn.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) {
				if peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
					uid = int(peer.Uid)
				}
			})
		}
	}

	return uid
}

// restrict sets the mode of a socket before it gets its name, so that no stranger connects in between.
func restrict(_, _ string, c syscall.RawConn) error {
	var inner error
	err := c.Control(func(fd uintptr) { inner = unix.Fchmod(int(fd), socketMode) })
	if err != nil {
		return err
	}

	return inner
}
