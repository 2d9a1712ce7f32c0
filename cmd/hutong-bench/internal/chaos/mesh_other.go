//go:build !linux

package chaos

import "net"

func newHost(net.IP) (*host, error)       { return nil, ErrNoRight }
func (h *host) within(func() error) error { return ErrNoRight }
func mountSmall(string, int64) error      { return ErrNoRight }
func unmount(string) error                { return ErrNoRight }
