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

// A network carries Raft traffic and calls. Each direction of each link can be blocked.
type network struct {
	c *cluster

	mu    sync.Mutex
	nodes map[string]*Registry
	cut   map[[2]string]bool // from, to
}

// startNetwork starts a cluster of n nodes whose links can be cut.
func startNetwork(t *testing.T, n int, edit func(*Config)) *network {
	w := &network{nodes: map[string]*Registry{}, cut: map[[2]string]bool{}}
	w.c = startCluster(t, n, func(cfg *Config) {
		founded(cfg)
		cfg.Link = line{w, cfg.NodeID}
		if edit != nil {
			edit(cfg)
		}
	})

	for _, m := range w.c.nodes {
		w.add(m)
	}

	return w
}

// add lets a node that was started be reached.
func (w *network) add(m *node) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.nodes[m.id] = m.Registry
	w.c.watch(m)
}

// line carries one node's calls.
type line struct {
	w    *network
	from string
}

// Call implements transport.Link. A delivered request is executed even if its response is lost.
func (l line) Call(ctx context.Context, to, kind string, request []byte) ([]byte, error) {
	r, there := l.w.way(l.from, to)
	if !there {
		return nil, fmt.Errorf("%w: there is no way to %s", transport.ErrNotReached, to)
	}

	answer, err := r.replica.Endpoint().Handlers().Serve(ctx, l.from, kind, request)
	if _, back := l.w.way(to, l.from); !back {
		return nil, errors.New("no way back from " + to)
	}

	return answer, err
}

func (w *network) way(from, to string) (*Registry, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	r := w.nodes[to]
	return r, r != nil && !w.cut[[2]string{from, to}]
}

// block drops the requests of from to to. Its responses still arrive.
func (w *network) block(from, to *node) {
	w.mu.Lock()
	w.cut[[2]string{from.id, to.id}] = true
	w.mu.Unlock()
	from.transport.Disconnect(to.transport.LocalAddr())
}

// isolate blocks all links of a node.
func (w *network) isolate(m *node) {
	for _, o := range w.c.nodes {
		if o != m && o.Registry != nil {
			w.block(m, o)
			w.block(o, m)
		}
	}
}

// heal removes all blocks.
func (w *network) heal() {
	w.mu.Lock()
	clear(w.cut)
	w.mu.Unlock()
	for _, m := range w.c.nodes {
		if m.Registry != nil {
			w.c.join(m)
		}
	}
}

// A workload writes batches through the nodes in turn and reads concurrently. Every linearizable
// read must show all batches that were acknowledged before it began.
type workload struct {
	w     *network
	ctx   context.Context
	stop  context.CancelFunc
	ended sync.WaitGroup

	acked       atomic.Uint64 // batches
	reads, none atomic.Int64  // linearizable reads, and those that were refused

	mu    sync.Mutex
	stale []string
}

func (w *network) work() *workload {
	l := &workload{w: w}
	l.ctx, l.stop = context.WithCancel(context.Background())
	w.c.t.Cleanup(func() {
		l.stop()
		l.ended.Wait()
	})

	l.ended.Go(l.write)
	for _, m := range w.c.nodes {
		l.read(m)
	}

	return l
}

// end waits for the last write and the last reads.
func (l *workload) end() {
	l.w.c.t.Helper()
	l.stop()
	l.ended.Wait()
	for _, s := range l.stale {
		l.w.c.t.Error(s)
	}

	if got := l.acked.Load(); got < 10 {
		l.w.c.t.Errorf("too little activity: acknowledged batches = %d, want at least 10", got)
	}

	if got := l.reads.Load(); got < 100 {
		l.w.c.t.Errorf("too little activity: successful reads = %d, want at least 100", got)
	}

	if l.none.Load() == 0 {
		l.w.c.t.Error("too little activity: refused reads = 0, want more")
	}
}

// write retries a batch through another node while its outcome is unknown.
func (l *workload) write() {
	p := l.w.c.world.Provinces[own]
	turn := uint64(0)
	for number := uint64(1); l.ctx.Err() == nil; number++ {
		signed := p.SignBatch(number, consensustest.Revocation(fmt.Sprint(number)))
		for l.ctx.Err() == nil {
			turn++
			r, there := l.w.way("", fmt.Sprint("n", turn%8))
			if !there {
				continue
			}

			within, cancel := context.WithTimeout(l.ctx, time.Second)
			_, err := r.AppendBatch(within, signed)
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

// read reads on a node until the workload ends or the node is closed.
func (l *workload) read(m *node) {
	r := m.Registry
	id := m.id
	l.ended.Go(func() {
		for l.ctx.Err() == nil && r.replica.Supervisor().CheckRunning() == nil {
			low := l.acked.Load()
			within, done := context.WithTimeout(l.ctx, time.Second)
			err := r.Linearize(within)
			done()
			if err != nil {
				l.none.Add(1)
			} else if size := sizeOf(r); size < low {
				l.mu.Lock()
				l.stale = append(
					l.stale,
					fmt.Sprintf("%s shows %d batches after Linearize(), %d had been acknowledged before",
						id, size, low),
				)
				l.mu.Unlock()
			} else {
				l.reads.Add(1)
			}

			time.Sleep(15 * time.Millisecond)
		}
	})
}

// drop stops a node permanently.
func (w *network) drop(m *node) {
	w.mu.Lock()
	delete(w.nodes, m.id)
	w.mu.Unlock()
	w.c.stop(m)
}
