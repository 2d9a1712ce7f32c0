package consensus

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/transport"
)

// A silentNetwork has peers that read, but never respond or connect. It is its own listener.
type silentNetwork struct {
	dialHangs  bool        // the peers do not even accept connections
	raftDialed atomic.Bool // Raft has dialed; a membership check allows less time
	closed     chan struct{}
	closeOnce  sync.Once
}

func (n *silentNetwork) Dial(ctx context.Context, _ string) (net.Conn, error) {
	if deadline, _ := ctx.Deadline(); time.Until(deadline) == transport.StepTimeout {
		n.raftDialed.Store(true)
	}

	if n.dialHangs {
		<-ctx.Done()
		return nil, ctx.Err()
	}

	near, far := net.Pipe()
	go io.Copy(io.Discard, far)
	return near, nil
}

func (n *silentNetwork) Listen(string) (net.Listener, error) { return n, nil }

func (n *silentNetwork) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

func (n *silentNetwork) Accept() (net.Conn, error) {
	<-n.closed
	return nil, net.ErrClosed
}

func (n *silentNetwork) Close() error {
	n.closeOnce.Do(func() { close(n.closed) })
	return nil
}

// Close does not wait for a node that is frozen or cut off, however far Raft's connection to it has
// got.
func TestCloseDoesNotWaitForPeers(t *testing.T) {
	for _, peer := range []struct {
		stage              string
		dialHangs, usesTLS bool
	}{
		{stage: "connecting", dialHangs: true},
		{stage: "TLS handshake", usesTLS: true},
		{stage: "connected"},
	} {
		t.Run(peer.stage, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := &silentNetwork{dialHangs: peer.dialHangs, closed: make(chan struct{})}
				cfg := newDiskConfig(t, consensustest.NewWorld(), "data")
				cfg.FS = vfs.NewMem()
				cfg.LogStore = raft.NewInmemStore()
				cfg.Network = network
				cfg.BindAddr = network.Addr().String()
				cfg.Members = []Member{{ID: cfg.NodeID, Address: cfg.BindAddr}, {ID: "mute", Address: "127.0.0.1:2"}}
				if peer.usesTLS {
					cfg.TLS = consensustest.NewCA().Issue(transport.NodeURI(cfg.LocalProvince, cfg.NodeID), nil)
				}

				// Raft dials only from a node that was admitted.
				if err := cfg.CheckAndSetDefaults(); err != nil {
					t.Fatal(err)
				}

				err := consensustest.Must(replica.ClaimDataDir(cfg)).
					UpdateIdentity(func(id *datadir.Identity) { id.Admitted = true })
				if err != nil {
					t.Fatal(err)
				}

				r := consensustest.Must(Open(cfg))
				time.Sleep(time.Minute)
				if !network.raftDialed.Load() {
					t.Error("the other node was not asked for its vote")
				}

				start := time.Now()
				if err := r.Close(); err != nil {
					t.Errorf("Close() = %v", err)
				}

				if took := time.Since(start); took >= transport.StepTimeout/2 {
					t.Errorf("Close() waited %s for an answer", took)
				}

				time.Sleep(time.Minute) // Raft's own goroutines end by their timeouts
			})
		})
	}
}
