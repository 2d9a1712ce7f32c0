package keyserver

import (
	"fmt"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// HardenProcess disables core dumps of this process, and prevents debuggers without root privileges
// from attaching to it.
func HardenProcess() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) }

// lockDir locks dir exclusively until unlockDir. Two key servers on one usage log would forget each
// other's high-water marks.
func lockDir(dir string) (*os.File, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}

	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("another key server is using %s; stop it first: %w", dir, err)
	}

	return f, nil
}

// unlockDir releases the lock immediately and closes f. Closing alone is not enough: a child
// process has a copy of f from its fork to its exec, and a lock lasts until the last copy is closed
// (flock(2)).
func unlockDir(f *os.File) {
	_ = unix.Flock(int(f.Fd()), unix.LOCK_UN)
	_ = f.Close()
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

// restrictSocketMode sets the mode of a socket before it is bound, so that no unauthorised user can
// connect in between.
func restrictSocketMode(_, _ string, c syscall.RawConn) error {
	var chmodErr error
	err := c.Control(func(fd uintptr) { chmodErr = unix.Fchmod(int(fd), socketMode) })
	if err != nil {
		return err
	}

	return chmodErr
}
