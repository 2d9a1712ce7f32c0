package consensus

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/transport"
)

// A muteNetwork has peers that accept connections and read, but never respond or connect. It is its own listener.
type muteNetwork struct {
	asked, closed chan struct{}
	ask, close    sync.Once
}

func (n *muteNetwork) Dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	go func() {
		if _, err := far.Read(make([]byte, 1)); err == nil {
			n.ask.Do(func() { close(n.asked) })
		}
		io.Copy(io.Discard, far)
	}()
	return near, nil
}

func (n *muteNetwork) Listen(string) (net.Listener, error) { return n, nil }

func (n *muteNetwork) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

func (n *muteNetwork) Accept() (net.Conn, error) {
	<-n.closed
	return nil, net.ErrClosed
}

func (n *muteNetwork) Close() error {
	n.close.Do(func() { close(n.closed) })
	return nil
}

// Close does not wait for the response of a frozen or stopping node.
func TestCloseDoesNotWaitForPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mute := &muteNetwork{asked: make(chan struct{}), closed: make(chan struct{})}
		cfg := onDisk(t, consensustest.New(), "data")
		cfg.FS, cfg.Logs, cfg.Network, cfg.Bind = vfs.NewMem(), raft.NewInmemStore(), mute, mute.Addr().String()
		cfg.Members = []Member{{ID: cfg.NodeID, Address: cfg.Bind}, {ID: "mute", Address: "127.0.0.1:2"}}
		r, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		select {
		case <-mute.asked: // for its vote
		case <-time.After(time.Minute):
			t.Error("the other node was not asked for its vote")
		}
		begin := time.Now()
		if err := r.Close(); err != nil {
			t.Errorf("Close() = %v", err)
		}
		if took := time.Since(begin); took >= transport.StepTimeout*3/4 {
			t.Errorf("Close() waited %s for an answer", took)
		}
		time.Sleep(time.Minute) // Raft's own goroutines end by their timeouts
	})
}
