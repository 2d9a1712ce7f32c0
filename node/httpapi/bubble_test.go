package httpapi

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"
)

// pipes is an in-memory listener for synctest bubbles.
type pipes struct {
	conns chan net.Conn
	done  chan struct{}
}

type pipe struct {
	net.Conn
	from net.IP
}

func (p pipe) RemoteAddr() net.Addr { return &net.TCPAddr{IP: p.from, Port: 1} }

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		if _, ok := c.(*pipe); ok {
			return c, nil
		}
		return &pipe{c, net.IPv4(127, 0, 0, 1)}, nil
	case <-p.done:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	select {
	case <-p.done:
	default:
		close(p.done)
	}
	return nil
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }

// dialInBubble connects to a new server that stops with the bubble. Time is fake, so a busy machine cannot cause timeouts.
func dialInBubble(t *testing.T, w *world) net.Conn {
	t.Helper()
	s := New(Config{
		Node: "sample", Reader: w.Registry, Lists: w.Registry, StatusLog: w.Registry, Tokens: w.tokens,
		Gate: everybody(t), Logger: slog.New(slog.DiscardHandler), Clock: time.Now,
	})
	l := &pipes{conns: make(chan net.Conn), done: make(chan struct{})}
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(l) }()
	here, there := net.Pipe()
	l.conns <- there
	t.Cleanup(func() {
		_ = here.Close()
		if err := errors.Join(s.Shutdown(context.Background()), <-ended); err != nil {
			t.Errorf("ending the server: %v", err)
		}
	})
	return here
}
