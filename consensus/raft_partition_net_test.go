//go:build integration

package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/transport"
)

// A partitionNetwork carries Raft traffic and calls. Each direction of each link can be blocked.
type partitionNetwork struct {
	cluster *cluster

	mu      sync.Mutex
	nodes   map[string]*Registry
	blocked map[[2]string]bool // from, to
}

// startPartitionableCluster starts a cluster of n nodes whose links can be cut.
func startPartitionableCluster(t *testing.T, n int, configure func(*Config)) *partitionNetwork {
	network := &partitionNetwork{nodes: map[string]*Registry{}, blocked: map[[2]string]bool{}}
	network.cluster = startCluster(t, n, func(cfg *Config) {
		allowMemberChanges(cfg)
		cfg.Link = partitionLink{network, cfg.NodeID}
		if configure != nil {
			configure(cfg)
		}
	})

	for _, m := range network.cluster.nodes {
		network.addNode(m)
	}

	return network
}

// addNode makes a started node reachable and records its heads.
func (network *partitionNetwork) addNode(m *node) {
	network.mu.Lock()
	defer network.mu.Unlock()

	network.nodes[m.id] = m.Registry
	network.cluster.recordHeads(m)
}

// partitionLink carries one node's calls.
type partitionLink struct {
	network *partitionNetwork
	from    string
}

// Call implements transport.Link. A delivered request is executed even if its response is lost.
func (l partitionLink) Call(ctx context.Context, to, kind string, request []byte) ([]byte, error) {
	r, reachable := l.network.route(l.from, to)
	if !reachable {
		return nil, fmt.Errorf("%w: there is no route to %s", transport.ErrNotReached, to)
	}

	answer, err := r.replica.Endpoint().Handlers().Serve(ctx, l.from, kind, request)
	if _, back := l.network.route(to, l.from); !back {
		return nil, errors.New("no way back from " + to)
	}

	return answer, err
}

func (network *partitionNetwork) route(from, to string) (*Registry, bool) {
	network.mu.Lock()
	defer network.mu.Unlock()

	r := network.nodes[to]
	return r, r != nil && !network.blocked[[2]string{from, to}]
}

// block drops the requests of from to to. Its responses still arrive.
func (network *partitionNetwork) block(from, to *node) {
	network.mu.Lock()
	network.blocked[[2]string{from.id, to.id}] = true
	network.mu.Unlock()
	from.transport.Disconnect(to.transport.LocalAddr())
}

// isolate blocks all links of a node.
func (network *partitionNetwork) isolate(m *node) {
	for _, o := range network.cluster.nodes {
		if o != m && o.Registry != nil {
			network.block(m, o)
			network.block(o, m)
		}
	}
}

// heal removes all blocks.
func (network *partitionNetwork) heal() {
	network.mu.Lock()
	clear(network.blocked)
	network.mu.Unlock()
	for _, m := range network.cluster.nodes {
		if m.Registry != nil {
			network.cluster.reconnect(m)
		}
	}
}

// A workload writes batches through the nodes in turn and reads concurrently. Every linearizable
// read must show all batches that were acknowledged before it began.
type workload struct {
	network *partitionNetwork
	ctx     context.Context
	stop    context.CancelFunc
	workers sync.WaitGroup

	acked               atomic.Uint64 // batches
	reads, refusedReads atomic.Int64  // linearizable reads, and those that were refused

	mu         sync.Mutex
	staleReads []string
}

func (network *partitionNetwork) startWorkload() *workload {
	l := &workload{network: network}
	l.ctx, l.stop = context.WithCancel(context.Background())
	network.cluster.t.Cleanup(func() {
		l.stop()
		l.workers.Wait()
	})

	l.workers.Go(l.writeBatches)
	for _, m := range network.cluster.nodes {
		l.startReader(m)
	}

	return l
}

// stopAndVerify stops the workload. It checks that no read was stale and that there was enough
// activity.
func (l *workload) stopAndVerify() {
	l.network.cluster.t.Helper()
	l.stop()
	l.workers.Wait()
	for _, s := range l.staleReads {
		l.network.cluster.t.Error(s)
	}

	if got := l.acked.Load(); got < 10 {
		l.network.cluster.t.Errorf("too little activity: acknowledged batches = %d, want at least 10", got)
	}

	if got := l.reads.Load(); got < 100 {
		l.network.cluster.t.Errorf("too little activity: successful reads = %d, want at least 100", got)
	}

	if l.refusedReads.Load() == 0 {
		l.network.cluster.t.Error("too little activity: refused reads = 0, want more")
	}
}

// writeBatches retries a batch through another node while its outcome is unknown.
func (l *workload) writeBatches() {
	p := l.network.cluster.world.Provinces[local]
	turn := uint64(0)
	for number := uint64(1); l.ctx.Err() == nil; number++ {
		signed := p.SignBatch(number, consensustest.Revocation(fmt.Sprint(number)))
		for l.ctx.Err() == nil {
			turn++
			r, reachable := l.network.route("", fmt.Sprint("n", turn%8))
			if !reachable {
				continue
			}

			attemptCtx, cancel := context.WithTimeout(l.ctx, time.Second)
			_, err := r.AppendBatch(attemptCtx, signed)
			cancel()
			if err == nil {
				l.acked.Store(number)
				break
			}

			time.Sleep(20 * time.Millisecond)
		}

		time.Sleep(30 * time.Millisecond)
	}
}

// startReader reads on a node until the workload ends or the node is closed.
func (l *workload) startReader(m *node) {
	r := m.Registry
	id := m.id
	l.workers.Go(func() {
		for l.ctx.Err() == nil && r.replica.Supervisor().CheckRunning() == nil {
			ackedBefore := l.acked.Load()
			attemptCtx, done := context.WithTimeout(l.ctx, time.Second)
			err := r.Linearize(attemptCtx)
			done()
			if err != nil {
				l.refusedReads.Add(1)
			} else if size := localLogSize(r); size < ackedBefore {
				l.mu.Lock()
				l.staleReads = append(
					l.staleReads,
					fmt.Sprintf("%s shows %d batches after Linearize(), %d had been acknowledged before",
						id, size, ackedBefore),
				)
				l.mu.Unlock()
			} else {
				l.reads.Add(1)
			}

			time.Sleep(15 * time.Millisecond)
		}
	})
}

// removeNode stops a node permanently.
func (network *partitionNetwork) removeNode(m *node) {
	network.mu.Lock()
	delete(network.nodes, m.id)
	network.mu.Unlock()
	network.cluster.stop(m)
}
