package chaos

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/localnet"
)

// A fault is a kind of failure. Every injected fault is also reverted.
type fault string

const (
	kill     fault = "kill"     // SIGKILL and restart
	stop     fault = "stop"     // SIGTERM and restart
	freeze   fault = "freeze"   // SIGSTOP and SIGCONT
	blackout fault = "blackout" // SIGKILL and restart of all nodes

	cut    fault = "cut"     // one node is isolated
	split  fault = "split"   // two nodes cannot reach each other; the third reaches both
	oneWay fault = "one-way" // a node's links are cut in one direction
	slow   fault = "slow"    // a node's links delay packets by 200 ms
	lossy  fault = "lossy"   // all links drop 5% of the packets
	narrow fault = "narrow"  // a node's links are limited to 10 Mbit/s

	jump fault = "jump" // a node's clock is wrong by minutes or hours
	lie  fault = "lie"  // an attacker with a node's certificate sends false handshakes, requests and responses
	loss fault = "loss" // all nodes lose their data and are restored from a backup at other addresses
	full fault = "full" // a node's disk fills up, so the node exits; it restarts after space is freed

	slowSync fault = "slow-disk" // each sync of a node is delayed
)

const (
	progressWait = 10 * raftHeartbeat // longest wait for an acknowledged write between two faults
	frozenReads  = 4                  // queued at a frozen node
)

// faultStats records the injected faults and how the nodes recovered.
type faultStats struct {
	pending sync.WaitGroup // reads at frozen nodes, and observers of restarted nodes
	first   atomic.Int64   // time of the first fault; math.MaxInt64 before it

	mu     sync.Mutex
	report *Report
	stale  []error // restarted nodes that were ready with less than they had shown
}

// An injector injects one family of faults, one at a time. Its methods fail if a fault did not take
// effect or a node mishandled it.
type injector struct {
	*cluster
	history     *history
	faultStats  *faultStats
	rng         *rand.Rand
	pause, last int // longest pause between faults and longest duration of a fault, in milliseconds
}

// repeat calls inject until ctx is done. Before each call, it pauses for least to most milliseconds
// and waits for an acknowledged write. Without that, a cluster on a busy machine would never accept
// one. The wait is bounded, because another injector may block progress.
func (t *injector) repeat(ctx context.Context, least, most int, inject func(*injector, context.Context) error) error {
	var receipts int64
	for sleep(ctx, t.rng, least, most) {
		poll(ctx, 10*time.Millisecond, progressWait, func() bool { return t.history.receipts.Load() > receipts })
		receipts = t.history.receipts.Load()
		if ctx.Err() != nil {
			break
		}

		if err := inject(t, ctx); err != nil {
			return err
		}
	}

	return nil
}

// victim returns the leader half of the time, if there is one, and otherwise a random node.
func (t *injector) victim(ctx context.Context) (n *node, leads bool) {
	leader := t.leader(ctx)
	if leader != nil && t.rng.IntN(2) == 0 {
		return leader, true
	}

	n = t.nodes[t.rng.IntN(nodes)]
	return n, n == leader
}

func (t *injector) count(kind fault, onLeader bool) {
	t.faultStats.first.CompareAndSwap(math.MaxInt64, int64(t.history.now()))
	t.faultStats.mu.Lock()
	defer t.faultStats.mu.Unlock()

	t.faultStats.report.Faults[string(kind)]++
	if onLeader {
		t.faultStats.report.OnLeader++
	}
}

// signal kills, stops or freezes a process. It reverts the fault even if ctx is done in between.
func (t *injector) signal(ctx context.Context) error {
	if t.rng.IntN(25) == 0 {
		return t.blackOut(ctx)
	}

	n, leads := t.victim(ctx)
	if !n.busy.TryLock() {
		return nil
	}

	defer n.busy.Unlock()

	kind := []fault{kill, kill, freeze, freeze, freeze, stop}[t.rng.IntN(6)]
	terminate := n.Kill
	switch kind {
	case freeze:
		return t.freeze(ctx, n, leads)
	case stop:
		// A process that is not serving yet may not handle SIGTERM yet.
		if err := n.waitServing(ctx); err != nil || ctx.Err() != nil {
			return err
		}

		terminate = n.Stop
	}

	if err := terminate(); err != nil {
		return fmt.Errorf("injecting a %s: %w", kind, err)
	}

	t.count(kind, leads)
	sleep(ctx, t.rng, 0, t.last/2)
	return t.restart(ctx, n)
}

// freeze suspends a process for a while. It queues linearizable reads just before the process
// resumes. The node then finds them together with old responses from its peers, and may still
// consider itself the leader.
func (t *injector) freeze(ctx context.Context, n *node, leads bool) error {
	p := n.Process()
	err := p.Signal(syscall.SIGSTOP)
	defer p.Signal(syscall.SIGCONT)

	suspended := func() bool {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid))
		return bytes.Contains(stat, []byte(") T"))
	}
	if !poll(context.Background(), time.Millisecond, time.Second, suspended) {
		if exitErr := n.CheckAlive(); exitErr != nil {
			return exitErr
		}

		if err != nil {
			return err
		}

		return fmt.Errorf("%w: node %s did not freeze", ErrVoid, n.Name)
	}

	t.count(freeze, leads)
	sleep(ctx, t.rng, 50, t.last)
	for range frozenReads {
		r := t.history.beginRead(n, newHandle())
		r.linear = true
		t.faultStats.pending.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), callWithin)
			defer cancel()
			if t.history.finishRead(ctx, n, &r, client.Linearizable()) != nil {
				t.history.missed.Add(1)
			}
		})
	}

	time.Sleep(5 * time.Millisecond) // lets the kernel queue the requests
	return nil
}

// blackOut waits for the other process faults to finish, and then kills and restarts all nodes.
func (t *injector) blackOut(ctx context.Context) error {
	for _, n := range t.nodes {
		n.busy.Lock()
		defer n.busy.Unlock()
	}

	if err := localnet.Parallel(t.nodes, (*node).Kill); err != nil {
		return err
	}

	t.count(blackout, false)
	return localnet.Parallel(t.nodes, func(n *node) error { return t.restart(ctx, n) })
}

// restart starts a node. In the background, it checks that the node has everything that it showed
// before by the time it is ready.
func (t *injector) restart(ctx context.Context, n *node) error {
	shown := n.shown.Load()
	if err := n.start(); err != nil {
		return err
	}

	boot := n.boot()
	start := time.Now()
	t.faultStats.pending.Go(func() {
		poll(ctx, 2*time.Millisecond, math.MaxInt64, func() bool { return n.boot() != boot || n.CheckReady(ctx) == nil })
		took := time.Since(start)
		p, _, err := n.ProvinceState(ctx, code)
		if err != nil || n.boot() != boot {
			return
		}

		t.faultStats.mu.Lock()
		defer t.faultStats.mu.Unlock()

		if p.Log.Size < shown {
			t.faultStats.stale = append(
				t.faultStats.stale,
				fmt.Errorf("node %s, start %d, was ready with %d batches; it had shown %d",
					n.Name, boot, p.Log.Size, shown),
			)
		}

		t.faultStats.report.Recovered = max(t.faultStats.report.Recovered, took)
	})

	return nil
}

// sleep waits for least to most milliseconds and reports whether ctx is still active.
func sleep(ctx context.Context, rng *rand.Rand, least, most int) bool {
	return delay.Sleep(ctx, time.Duration(least+rng.IntN(most-least))*time.Millisecond) == nil
}

// poll reports whether condition becomes true before within has passed and before ctx is done.
func poll(ctx context.Context, interval, within time.Duration, condition func() bool) bool {
	for start := time.Now(); !condition(); {
		if time.Since(start) > within || delay.Sleep(ctx, interval) != nil {
			return false
		}
	}

	return true
}
