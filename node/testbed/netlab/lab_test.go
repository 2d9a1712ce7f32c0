//go:build integration

package netlab

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// A cut link blocks data, and the data arrives once the link is restored.
func TestCutLinkHoldsDataUntilRestored(t *testing.T) {
	m, err := New(2)
	if errors.Is(err, ErrUnavailable) {
		tier.SkipOrFail(t, "root on Linux: "+err.Error())
	}

	if err != nil {
		t.Fatal(err)
	}

	defer func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	}()

	var l net.Listener
	listen := func() error {
		l, err = net.Listen("tcp", IP(2)+":7000")
		return err
	}
	if err := m.Host(2).Do(listen); err != nil {
		t.Fatal(err)
	}

	defer l.Close()

	c, err := m.Host(1).Dial(t.Context(), "tcp", IP(2)+":7000")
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

	m.SetLink(1, 2, Link{Cut: true})
	if err := send(c, s, 300*time.Millisecond); err == nil {
		t.Error("sending over a cut link = nil, want timed out waiting for a response")
	}

	if hit := m.SetLink(1, 2, Link{Delay: 100 * time.Millisecond}); hit == 0 {
		t.Error("the cut hit 0 packets, want some")
	}

	s.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := io.ReadFull(s, make([]byte, 1)); err != nil {
		t.Errorf("reading after the link was healed = %v, want what was sent before", err)
	}

	if hit := m.SetLink(1, 2, Link{}); hit == 0 {
		t.Error("the delay hit 0 packets, want some")
	}
}
