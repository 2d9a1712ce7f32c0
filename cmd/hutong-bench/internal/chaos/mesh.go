package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"time"
)

// ErrNoRight is returned where this process may not make what a kind of fault needs: network namespaces and TUN devices,
// or a small file system. That takes root on Linux.
var ErrNoRight = errors.New("this process may not do that")

// A mesh is the network between the nodes. Each node lives in a network namespace of its own, in which there is a
// loopback device, over which its clients reach it, and one TUN device; this process carries the packets from one to
// another, and drops or delays them as the links say. The kernel needs no traffic shaper for that, and nothing outlives
// the process: the namespaces have no names.
type mesh struct {
	hosts []*host
	links [][]*link // by where a packet comes from and where it goes
	ended sync.WaitGroup
}

// A host is one namespace.
type host struct {
	place   int      // in the mesh
	space   *os.File // the namespace
	tun     *os.File // the packets that leave it and come into it
	address net.IP
}

// A link is one direction between two hosts.
type link struct {
	mu      sync.Mutex
	harm    harm
	hit     int       // packets that were dropped or delayed since harm was set
	free    time.Time // when the last packet that harm.rate holds up has left
	delayed chan packet
}

// A harm is what a link does to packets. The zero value is none.
type harm struct {
	cut   bool
	loss  float64 // part of the packets that is lost
	delay time.Duration
	rate  int // bits a second that pass; 0: no bound
}

type packet struct {
	due  time.Time
	data []byte
}

const (
	meshPrefix = "10.77.0."
	// meshMTU is Ethernet's.
	meshMTU = 1500
	// waitingPackets bounds what a slow link holds; what comes beyond that is lost, as on any line.
	waitingPackets = 4096
)

// newMesh makes a mesh of n hosts. The error wraps ErrNoRight where the system does not let it.
func newMesh(n int) (*mesh, error) {
	m := &mesh{}
	for i := range n {
		h, err := newHost(net.ParseIP(fmt.Sprint(meshPrefix, i+1)).To4())
		if err != nil {
			return nil, errors.Join(err, m.close())
		}
		h.place = i
		m.hosts = append(m.hosts, h)
	}
	for range n {
		row := make([]*link, n)
		for j := range row {
			row[j] = &link{delayed: make(chan packet, waitingPackets)}
		}
		m.links = append(m.links, row)
	}
	for i := range m.hosts {
		m.ended.Go(func() { m.carry(i) })
		for j := range m.hosts {
			go m.deliverLate(i, j)
		}
	}
	return m, nil
}

// carry takes the packets that host i sends to where they go, until the device is closed.
func (m *mesh) carry(i int) {
	defer func() {
		for _, l := range m.links[i] {
			close(l.delayed)
		}
	}()
	buffer := make([]byte, meshMTU+64)
	for {
		n, err := m.hosts[i].tun.Read(buffer)
		if err != nil {
			return
		}
		to := destination(buffer[:n])
		if to < 0 || to >= len(m.hosts) || to == i {
			continue
		}
		switch l := m.links[i][to]; l.pass() {
		case 0:
			_, _ = m.hosts[to].tun.Write(buffer[:n]) // a full queue loses it, as networks do
		case -1:
		default:
			select {
			case l.delayed <- packet{l.due(n, time.Now()), append([]byte(nil), buffer[:n]...)}:
			default:
			}
		}
	}
}

// deliverLate delivers what the link from i to j delays.
func (m *mesh) deliverLate(i, j int) {
	for p := range m.links[i][j].delayed {
		time.Sleep(time.Until(p.due))
		_, _ = m.hosts[j].tun.Write(p.data)
	}
}

// destination returns the number of the host that an IPv4 packet goes to, or -1.
func destination(p []byte) int {
	if len(p) < 20 || p[0]>>4 != 4 {
		return -1
	}
	return int(p[19]) - 1
}

// pass says what happens to a packet: 0 it passes, -1 it is lost, 1 it is late.
func (l *link) pass() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.harm.cut, l.harm.loss > 0 && rand.Float64() < l.harm.loss:
		l.hit++
		return -1
	case l.harm.delay > 0, l.harm.rate > 0:
		l.hit++
		return 1
	}
	return 0
}

// due returns when a packet of n bytes that is sent now arrives.
func (l *link) due(n int, now time.Time) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.harm.rate > 0 {
		if l.free.Before(now) {
			l.free = now
		}
		l.free = l.free.Add(time.Duration(n) * 8 * time.Second / time.Duration(l.harm.rate))
		now = l.free
	}
	return now.Add(l.harm.delay)
}

// set gives the link a harm and returns how many packets the harm before it hit.
func (l *link) set(h harm) (hit int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hit = l.hit
	l.harm, l.hit = h, 0
	return hit
}

// dial makes a connection from within the namespace, as a client beside the node would.
func (h *host) dial(ctx context.Context, network, address string) (c net.Conn, err error) {
	var d net.Dialer
	inside := h.within(func() error {
		c, err = d.DialContext(ctx, network, address)
		return nil
	})
	return c, errors.Join(inside, err)
}

// close ends the traffic and gives everything back.
func (m *mesh) close() error {
	var errs []error
	for _, h := range m.hosts {
		errs = append(errs, h.tun.Close())
	}
	m.ended.Wait()
	for _, h := range m.hosts {
		errs = append(errs, h.space.Close())
	}
	return errors.Join(errs...)
}
