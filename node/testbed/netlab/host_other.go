//go:build !linux

package netlab

func (h *Host) create() error { return ErrUnavailable }

// Do calls fn. Only the nil Host exists on this system.
func (h *Host) Do(fn func() error) error { return fn() }

// MountSmallDisk returns ErrUnavailable.
func MountSmallDisk(string, int64) (unmount func() error, err error) { return nil, ErrUnavailable }
