package netlab

import (
	"fmt"
	"os"
	"syscall"
	"unsafe"
)

// openTUN makes a TUN device, which goes when the file is closed.
func openTUN(name string) (*os.File, error) {
	fd, err := syscall.Open("/dev/net/tun", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("opening /dev/net/tun: %w", err)
	}
	const (
		setInterface = 0x400454ca // TUNSETIFF of linux/if_tun.h
		tun          = 0x0001     // IFF_TUN
		bare         = 0x1000     // IFF_NO_PI: packets and nothing before them
	)
	request := struct {
		name  [16]byte
		flags uint16
		_     [22]byte
	}{flags: tun | bare}
	copy(request.name[:15], name)
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), setInterface, uintptr(unsafe.Pointer(&request))); errno != 0 {
		_ = syscall.Close(fd)
		return nil, fmt.Errorf("making the device %s: %w", name, errno)
	}
	if err := syscall.SetNonblock(fd, true); err != nil { // so that Close ends a Read
		_ = syscall.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}
