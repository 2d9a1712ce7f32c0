// Package netlab gives test processes a bad network and small disks, because loopback has no delay
// or loss and so hides faults that a link between provinces would show. Each process runs in a
// Linux network namespace, and a test can slow, degrade or cut the links between them.
//
// Each namespace has a loopback device and one TUN device. This process forwards the packets
// between the TUN devices, so it needs neither netem, which many kernels lack, nor a firewall. The
// namespaces are anonymous and disappear with their processes. The package requires root.
package netlab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
)

// ErrUnavailable is returned when this process may not create namespaces, TUN devices or mounts.
var ErrUnavailable = errors.New("root on Linux is required")

const mtu = 1500 // as in Ethernet

// A Lab is a set of hosts on the network 10.77.0.0/24. Hosts are numbered from 1.
type Lab struct {
	hosts   []*Host
	wire    *wire
	readers sync.WaitGroup
}

// A Host is a network namespace. The nil Host is the namespace of this process.
type Host struct {
	Number    int
	namespace *os.File
	tun       *os.File
}

// IP returns the address of the host with the given number.
func IP(host int) string { return fmt.Sprint("10.77.0.", host) }

// New creates n hosts joined by perfect links. The caller must call Close.
func New(n int) (*Lab, error) {
	l := &Lab{}
	l.wire = newWire(func(to int, data []byte) { _, _ = l.Host(to).tun.Write(data) }) // a full device drops packets
	for i := 1; i <= n; i++ {
		h := &Host{Number: i}
		if err := h.create(); err != nil {
			return nil, errors.Join(err, l.Close())
		}

		l.hosts = append(l.hosts, h)
	}

	for _, h := range l.hosts {
		l.readers.Go(func() { l.forwardPackets(h) })
	}

	return l, nil
}

// Host returns the host with the given number.
func (l *Lab) Host(number int) *Host { return l.hosts[number-1] }

// forwardPackets passes the IPv4 packets that h sends to other hosts to the wire, until the device
// is closed.
func (l *Lab) forwardPackets(h *Host) {
	buf := make([]byte, mtu)
	for {
		n, err := h.tun.Read(buf)
		if err != nil {
			return
		}

		if to := int(buf[19]); n >= 20 && buf[0]>>4 == 4 && to >= 1 && to <= len(l.hosts) && to != h.Number {
			l.wire.send(h.Number, to, buf[:n])
		}
	}
}

// SetLink changes one direction of a link. It returns the number of packets that the previous
// setting dropped or delayed.
func (l *Lab) SetLink(from, to int, link Link) (affectedPackets int) {
	return l.wire.setLink(from, to, link)
}

// SetBothDirections changes both directions between two hosts.
func (l *Lab) SetBothDirections(a, b int, link Link) {
	l.SetLink(a, b, link)
	l.SetLink(b, a, link)
}

// SetAllLinks changes every link and returns the number of packets that the previous settings
// dropped or delayed.
func (l *Lab) SetAllLinks(link Link) (affectedPackets int) {
	for a := range l.hosts {
		for b := range a {
			affectedPackets += l.SetLink(a+1, b+1, link) + l.SetLink(b+1, a+1, link)
		}
	}

	return affectedPackets
}

// Close releases the devices and namespaces. Stop the processes in them first.
func (l *Lab) Close() (err error) {
	for _, h := range l.hosts {
		err = errors.Join(err, h.tun.Close(), h.namespace.Close())
	}

	l.readers.Wait()
	l.wire.close()
	return err
}

// Dial opens a connection from inside the host.
func (h *Host) Dial(ctx context.Context, network, address string) (c net.Conn, err error) {
	err = h.Do(func() error {
		c, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})

	return c, err
}
