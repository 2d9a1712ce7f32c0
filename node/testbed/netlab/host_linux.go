package netlab

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"
)

// threadNamespace is the network namespace of the calling thread.
const threadNamespace = "/proc/thread-self/ns/net"

func (h *Host) create() error {
	err := inNamespace(func() error { return unix.Unshare(unix.CLONE_NEWNET) }, func() (err error) {
		if h.namespace, err = os.Open(threadNamespace); err != nil {
			return err
		}

		h.tun, err = openTUN(net.ParseIP(IP(h.Number)).To4())
		return err
	})
	if err != nil {
		return fmt.Errorf("creating a network namespace: %w: %w", ErrUnavailable, err)
	}

	return nil
}

// Do calls fn on a thread inside the host. Sockets and processes that fn creates belong to the host.
func (h *Host) Do(fn func() error) error {
	if h == nil {
		return fn()
	}

	return inNamespace(func() error { return unix.Setns(int(h.namespace.Fd()), unix.CLONE_NEWNET) }, fn)
}

// MountSmallDisk creates dir and mounts a file system of size bytes on it. unmount is idempotent,
// and open files stay usable after it.
func MountSmallDisk(dir string, size int64) (unmount func() error, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	err = unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, fmt.Sprintf("size=%d,mode=0700", size))
	if err != nil {
		return nil, fmt.Errorf("mounting a small file system: %w: %w", ErrUnavailable, err)
	}

	return sync.OnceValue(func() error { return unix.Unmount(dir, unix.MNT_DETACH) }), nil
}

// inNamespace moves the thread into another network namespace with enter, calls f, and moves the
// thread back.
func inNamespace(enter, f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	originalNamespace, err := os.Open(threadNamespace)
	if err != nil {
		return err
	}
	defer originalNamespace.Close()

	if err := enter(); err != nil {
		return err
	}

	err = f()
	if restoreErr := unix.Setns(int(originalNamespace.Fd()), unix.CLONE_NEWNET); restoreErr != nil {
		// The thread must not run other goroutines.
		panic(fmt.Sprintf("returning from a network namespace: %v", restoreErr))
	}

	return err
}

// openTUN creates a TUN device with the given address in the namespace of the calling thread.
func openTUN(address net.IP) (_ *os.File, err error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("opening /dev/net/tun: %w", err)
	}

	device, err := unix.NewIfreq("lab")
	if err == nil {
		device.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, device)
	}

	if err == nil {
		err = errors.Join(configureDevice("lo", nil), configureDevice("lab", address))
	}

	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}

	return os.NewFile(uintptr(fd), "lab"), nil // after TUNSETIFF, so that the poller can wait for it
}

// configureDevice brings a device up. If address is not nil, it first assigns it as a /24.
func configureDevice(name string, address net.IP) error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)

	ioctl := func(request uint, fill func(*unix.Ifreq) error) error {
		r, err := unix.NewIfreq(name)
		if err != nil {
			return err
		}

		if err := fill(r); err != nil {
			return err
		}

		return unix.IoctlIfreq(socket, request, r)
	}

	type step struct {
		request uint
		fill    func(*unix.Ifreq) error
	}

	var steps []step
	if address != nil {
		steps = []step{
			{unix.SIOCSIFADDR, func(r *unix.Ifreq) error { return r.SetInet4Addr(address) }},
			{unix.SIOCSIFNETMASK, func(r *unix.Ifreq) error { return r.SetInet4Addr([]byte{255, 255, 255, 0}) }},
			{unix.SIOCSIFMTU, func(r *unix.Ifreq) error {
				r.SetUint32(mtu)
				return nil
			}},
		}
	}

	steps = append(steps, step{unix.SIOCSIFFLAGS, func(r *unix.Ifreq) error {
		r.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
		return nil
	}})

	for _, s := range steps {
		if err := ioctl(s.request, s.fill); err != nil {
			return fmt.Errorf("configuring %s: %w", name, err)
		}
	}

	return nil
}
