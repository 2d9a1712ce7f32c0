//go:build integration

package members

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
)

// A silent untrusted client gets a bounded number of connections and does not evict those of other
// addresses.
func TestSilentClientsAreBounded(t *testing.T) {
	address := freeports.Address()
	port := consensustest.Must(transport.Listen(transport.Config{BindAddr: address}))
	defer port.Close()

	layer := streamLayer{port, &Network{}}
	connect := func(from string) net.Conn {
		t.Helper()
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		conn := consensustest.Must(d.Dial("tcp", address))
		t.Cleanup(func() { conn.Close() })
		accepted := consensustest.Must(layer.Accept())
		t.Cleanup(func() { accepted.Close() })
		return conn
	}

	node := connect("127.0.0.1")
	var strangers []net.Conn
	for range maxPendingConnsPerIP + 1 {
		strangers = append(strangers, connect("127.0.0.2"))
	}

	if open := len(layer.network.pendingConns.conns); open != maxPendingConnsPerIP+1 {
		t.Errorf("connections that wait for a greeting = %d, want %d", open, maxPendingConnsPerIP+1)
	}

	if _, err := strangers[0].Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("reading from the stranger's first connection = %v, want that it was closed", err)
	}

	for _, c := range []net.Conn{node, strangers[1]} {
		_ = c.SetReadDeadline(time.Now())
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("reading from the connection of %s = %v, want that it is open", c.LocalAddr(), err)
		}
	}
}

// The total is bounded too. Authenticated and closed connections free their slots.
func TestPendingConnsAreBounded(t *testing.T) {
	var pending pendingConns
	conns := make([]*net.TCPConn, maxPendingConns)
	for i := range conns {
		conns[i] = &net.TCPConn{}
		if evicted := pending.insert(pendingConn{conns[i], string(rune('a' + i%8))}); evicted != nil {
			t.Fatalf("connection %d of %d took another one's place", i, maxPendingConns)
		}
	}

	if evicted := pending.insert(pendingConn{&net.TCPConn{}, "z"}); evicted != conns[0] {
		t.Errorf("one more took the place of %v, want that of the first", evicted)
	}

	pending.remove(conns[5])
	if evicted := pending.insert(pendingConn{&net.TCPConn{}, "z"}); evicted != nil {
		t.Errorf("after one had greeted the next took the place of %v, want a free one", evicted)
	}
}
