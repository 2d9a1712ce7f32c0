package chaos

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// thisSpace names the network namespace of the calling thread.
const thisSpace = "/proc/thread-self/ns/net"

// newHost makes a namespace with a loopback device and a TUN device that has the address.
func newHost(address net.IP) (h *host, err error) {
	h = &host{address: address}
	err = elsewhere(func() error { return unix.Unshare(unix.CLONE_NEWNET) }, func() error {
		if h.space, err = os.Open(thisSpace); err != nil {
			return err
		}
		h.tun, err = openTUN(address)
		return err
	})
	if err != nil {
		err = fmt.Errorf("making a network namespace: %w: %w", ErrNoRight, err)
	}
	return h, err
}

// within calls f on a thread that is in the namespace: sockets and processes that f makes belong to it.
func (h *host) within(f func() error) error {
	return elsewhere(func() error { return unix.Setns(int(h.space.Fd()), unix.CLONE_NEWNET) }, f)
}

// elsewhere calls f on a thread that enter has moved into another network namespace, and moves it back.
func elsewhere(enter, f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open(thisSpace)
	if err != nil {
		return err
	}
	defer home.Close()
	if err := enter(); err != nil {
		return err
	}
	err = f()
	if back := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); back != nil {
		panic(fmt.Sprintf("returning from a network namespace: %v", back)) // this thread must not serve other goroutines
	}
	return err
}

// openTUN makes a TUN device and gives it the address, in the namespace of the calling thread.
func openTUN(address net.IP) (_ *os.File, err error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("opening /dev/net/tun: %w", err)
	}
	device, err := unix.NewIfreq("mesh")
	if err == nil {
		device.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, device)
	}
	if err == nil {
		err = errors.Join(configure("lo", nil), configure("mesh", address))
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "mesh"), nil // after TUNSETIFF, so that the poller can wait for it
}

// configure gives a device an address in a /24, where there is one, and sets it up.
func configure(name string, address net.IP) error {
	s, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(s)
	set := func(request uint, fill func(*unix.Ifreq) error) error {
		r, err := unix.NewIfreq(name)
		if err == nil {
			err = fill(r)
		}
		if err == nil {
			err = unix.IoctlIfreq(s, request, r)
		}
		return err
	}
	if address != nil {
		err = errors.Join(
			set(unix.SIOCSIFADDR, func(r *unix.Ifreq) error { return r.SetInet4Addr(address) }),
			set(unix.SIOCSIFNETMASK, func(r *unix.Ifreq) error { return r.SetInet4Addr([]byte{255, 255, 255, 0}) }),
			set(unix.SIOCSIFMTU, func(r *unix.Ifreq) error { r.SetUint32(meshMTU); return nil }),
		)
	}
	up := func(r *unix.Ifreq) error { r.SetUint16(unix.IFF_UP | unix.IFF_RUNNING); return nil }
	if err = errors.Join(err, set(unix.SIOCSIFFLAGS, up)); err != nil {
		return fmt.Errorf("configuring %s: %w", name, err)
	}
	return nil
}

// mountSmall mounts a file system of size bytes at dir, which exists.
func mountSmall(dir string, size int64) error {
	if err := unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, fmt.Sprintf("size=%d,mode=0700", size)); err != nil {
		return fmt.Errorf("mounting a small file system: %w: %w", ErrNoRight, err)
	}
	return nil
}

// unmount takes it away again; what still lies open in it goes with its last user.
func unmount(dir string) error { return unix.Unmount(dir, unix.MNT_DETACH) }
