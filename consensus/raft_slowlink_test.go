//go:build integration

package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
)

// A slowNetwork carries Raft's traffic in memory over the real transport. All connections of a node
// share one link of limited bandwidth.
type slowNetwork struct {
	rate int // bytes a second

	mu    sync.Mutex
	ports map[raft.ServerAddress]*slowPort
}

type slowPort struct {
	network *slowNetwork
	address raft.ServerAddress
	uplink  chan struct{} // held by the sender
	arrived chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

// newTransport returns a transport for the node at the given address, replacing any earlier one.
func (l *slowNetwork) newTransport(at string) raft.Transport {
	p := &slowPort{
		network: l,
		address: raft.ServerAddress(at),
		uplink:  make(chan struct{}, 1),
		arrived: make(chan net.Conn),
		closed:  make(chan struct{}),
	}
	l.mu.Lock()
	l.ports[p.address] = p
	l.mu.Unlock()
	return transport.NewRaftTransport(transport.NewPort(p), nil, slog.New(slog.DiscardHandler))
}

func (p *slowPort) Accept() (net.Conn, error) {
	select {
	case conn := <-p.arrived:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *slowPort) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *slowPort) Addr() net.Addr { return &net.UnixAddr{Name: string(p.address)} }

func (p *slowPort) Dial(ctx context.Context, to raft.ServerAddress) (net.Conn, error) {
	p.network.mu.Lock()
	far := p.network.ports[to]
	p.network.mu.Unlock()
	if far == nil {
		return nil, errors.New("nobody is at " + string(to))
	}

	a, b := net.Pipe()
	select {
	case far.arrived <- &slowConn{b, far, p}:
		return &slowConn{a, p, far}, nil
	case <-far.closed:
		return nil, errors.New("nobody listens at " + string(to))
	case <-ctx.Done():
		return nil, errors.New("nobody answers at " + string(to))
	}
}

// slowConn is one end of a connection. It ends with either node.
type slowConn struct {
	net.Conn
	near, far *slowPort
}

// packetBytes is how much a connection sends before another has its turn.
const packetBytes = 16 << 10

func (c *slowConn) Write(b []byte) (sent int, err error) {
	for err == nil && sent < len(b) {
		piece := b[sent:min(len(b), sent+packetBytes)]
		select {
		case c.near.uplink <- struct{}{}:
		case <-c.near.closed:
			return sent, net.ErrClosed
		case <-c.far.closed:
			return sent, net.ErrClosed
		}

		time.Sleep(time.Duration(len(piece)) * time.Second / time.Duration(c.near.network.rate))
		<-c.near.uplink
		var n int
		n, err = c.Conn.Write(piece)
		sent += n
	}

	return sent, err
}

func (c *slowConn) Read(b []byte) (int, error) {
	stop := make(chan struct{})
	defer close(stop)

	go func() {
		select {
		case <-c.near.closed:
		case <-c.far.closed:
		case <-stop:
			return
		}

		c.Conn.Close()
	}()

	return c.Conn.Read(b)
}

// startClusterOverSlowLinks starts three nodes with links of 10 Mbit/s.
func startClusterOverSlowLinks(t *testing.T) *cluster {
	l := &slowNetwork{rate: 10_000_000 / 8, ports: map[raft.ServerAddress]*slowPort{}}
	return startCluster(t, 3, func(cfg *Config) { cfg.Transport = l.newTransport(cfg.NodeID) })
}

// startRevoking appends revocations until stop is called, which returns their number and the longest
// latency.
func (c *cluster) startRevoking() (stop func() (int, time.Duration)) {
	ctx, cancel := context.WithCancel(c.t.Context())
	done := make(chan struct{})
	n := 0
	longest := time.Duration(0)
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			start := time.Now()
			signed := c.world.Provinces[local].SignBatch(uint64(n+1), consensustest.Revocation(fmt.Sprint("r", n)))
			if _, err := c.nodes[0].AppendBatch(context.WithoutCancel(ctx), signed); err != nil {
				c.t.Errorf("revocation %d over a slow line = %v", n+1, err)
				return
			}

			n++
			longest = max(longest, time.Since(start))
			time.Sleep(100 * time.Millisecond)
		}
	}()

	return func() (int, time.Duration) {
		cancel()
		<-done
		return n, longest
	}
}

// A node catches up without an election, during writes, although its backlog takes much longer than
// one request timeout.
func TestNodeCatchesUpOverASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startClusterOverSlowLinks(t)
		c.publishInitialLists()
		c.waitForReplication()
		lagging := c.follower()
		c.stop(lagging)
		leader := c.leader()
		const (
			entries = 24
			size    = 1 << 20
		)
		for range entries {
			_, err := leader.leader.Proposer.Propose(t.Context(), &state.CommandFragment{
				Count: 2,
				Data:  bytes.Repeat([]byte{7}, size),
			})
			if err != nil {
				t.Fatal(err)
			}
		}

		targetIndex := leader.View().AppliedIndex
		term := leader.replica.Raft().CurrentTerm()
		start := time.Now()
		c.start(lagging)
		if err := lagging.WaitApplied(t.Context(), targetIndex); err != nil {
			t.Fatal(err)
		}

		took := time.Since(start)
		transferTime := time.Duration(entries*size) * time.Second / (10_000_000 / 8)
		if took > 2*transferTime {
			t.Errorf("catching up with %d MiB over 10 Mbit/s took %s, want at most %s, twice what the link needs",
				entries*size>>20, took, 2*transferTime)
		}

		if got := leader.replica.Raft().CurrentTerm(); got != term {
			t.Errorf("the term went from %d to %d meanwhile, want one leader", term, got)
		}
	})
}

// A command of nearly the maximum size crosses slow links without causing an election or delaying a
// concurrent revocation by more than three seconds. Its content is junk, so the outcome Stale shows
// that it reached the state machine.
func TestLargestCommandOverSlowLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startClusterOverSlowLinks(t)
		c.publishInitialLists()
		c.waitForReplication()
		leader := c.leader()
		term := leader.replica.Raft().CurrentTerm()
		stop := c.startRevoking()
		large := &state.RecordEquivocation{Province: foreign, HeadA: make([]byte, state.MaxCommandBytes-100)}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()

		reply, err := leader.leader.Proposer.Propose(ctx, large)
		if err != nil || reply.Outcome != state.Stale {
			t.Errorf("propose(%d MiB) = %+v, %v, want it judged by the state", len(large.HeadA)>>20, reply, err)
		}

		n, longest := stop()
		if n < 20 {
			t.Errorf("number of concurrent revocations = %d, want at least 20", n)
		}

		if longest > 3*time.Second {
			t.Errorf("longest latency of a revocation = %v, want at most %v", longest, 3*time.Second)
		}

		if got := leader.replica.Raft().CurrentTerm(); got != term {
			t.Errorf("the term went from %d to %d meanwhile, want one leader", term, got)
		}

		c.assertStatesEqual()
	})
}
