package chaos

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

// TestMesh: what one host sends reaches the other, unless the link is cut in that direction, and again once it is healed.
func TestMesh(t *testing.T) {
	m, err := newMesh(2)
	if errors.Is(err, ErrNoRight) {
		t.Skipf("SKIPPED: a network of its own needs root on Linux: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := m.close(); err != nil {
			t.Error(err)
		}
	}()
	var l net.Listener
	if err := m.hosts[1].within(func() error {
		l, err = net.Listen("tcp", meshPrefix+"2:7000")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := m.hosts[0].dial(t.Context(), "tcp", meshPrefix+"2:7000")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	send := func(from, to net.Conn, within time.Duration) error {
		if _, err := from.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		to.SetReadDeadline(time.Now().Add(within))
		_, err := io.ReadFull(to, make([]byte, 1))
		return err
	}
	if err := errors.Join(send(c, s, 10*time.Second), send(s, c, 10*time.Second)); err != nil {
		t.Fatalf("sending over a whole link = %v", err)
	}
	m.links[0][1].set(harm{cut: true})
	if err := send(c, s, 300*time.Millisecond); err == nil {
		t.Error("sending over a cut link = nil, want no answer in time")
	}
	if hit := m.links[0][1].set(harm{delay: 100 * time.Millisecond}); hit == 0 {
		t.Error("the cut hit 0 packets, want some")
	}
	s.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := io.ReadFull(s, make([]byte, 1)); err != nil {
		t.Errorf("reading after the link was healed = %v, want what was sent before", err)
	}
	if hit := m.links[0][1].set(harm{}); hit == 0 {
		t.Error("the delay hit 0 packets, want some")
	}
}
