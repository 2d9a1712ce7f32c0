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

// A faultKind is a kind of failure. Every injected fault is also reverted.
type faultKind string

const (
	faultKill     faultKind = "kill"     // SIGKILL and restart
	faultStop     faultKind = "stop"     // SIGTERM and restart
	faultFreeze   faultKind = "freeze"   // SIGSTOP and SIGCONT
	faultBlackout faultKind = "blackout" // SIGKILL and restart of all nodes

	faultCut        faultKind = "cut"     // one node is isolated
	faultSplit      faultKind = "split"   // two nodes cannot reach each other; the third reaches both
	faultOneWay     faultKind = "one-way" // a node's links are cut in one direction
	faultSlowLink   faultKind = "slow"    // a node's links delay packets by 200 ms
	faultLossyLink  faultKind = "lossy"   // all links drop 5% of the packets
	faultNarrowLink faultKind = "narrow"  // a node's links are limited to 10 Mbit/s

	faultClockJump faultKind = "jump" // a node's clock is wrong by minutes or hours
	// An attacker with a node's certificate sends false handshakes, requests and responses.
	faultLie      faultKind = "lie"
	faultDataLoss faultKind = "loss" // all nodes lose their data and are restored from a backup at other addresses
	faultFullDisk faultKind = "full" // a node's disk fills up, so the node exits; it restarts after space is freed

	faultSlowDisk faultKind = "slow-disk" // each sync of a node is delayed
)

const (
	progressTimeout = 10 * raftHeartbeat // longest wait for an acknowledged write between two faults
	frozenReadCount = 4                  // reads queued at a frozen node
)

// faultStats records the injected faults and how the nodes recovered.
type faultStats struct {
	backgroundTasks sync.WaitGroup // reads at frozen nodes, and observers of restarted nodes
	firstFaultAt    atomic.Int64   // math.MaxInt64 until the first fault

	mu               sync.Mutex
	report           *Report
	staleRestartErrs []error // restarted nodes that were ready with fewer batches than they had shown
}

// An injector injects one family of faults, one at a time. Its methods fail if a fault did not take
// effect or a node mishandled it.
type injector struct {
	*cluster
	history                        *history
	faultStats                     *faultStats
	rng                            *rand.Rand
	maxPauseMillis, maxFaultMillis int // longest pause between faults and longest duration of a fault
}

// injectRepeatedly calls inject until ctx is done. Before each call, it pauses for minMillis to
// maxMillis milliseconds and waits for an acknowledged write. Without that wait, a cluster on a
// busy machine would never accept a write. The wait is bounded, because another injector may block
// progress.
func (t *injector) injectRepeatedly(
	ctx context.Context,
	minMillis, maxMillis int,
	inject func(*injector, context.Context) error,
) error {
	var receiptCount int64
	for sleepRandom(ctx, t.rng, minMillis, maxMillis) {
		poll(
			ctx,
			10*time.Millisecond,
			progressTimeout,
			func() bool { return t.history.receiptCount.Load() > receiptCount },
		)
		receiptCount = t.history.receiptCount.Load()
		if ctx.Err() != nil {
			break
		}

		if err := inject(t, ctx); err != nil {
			return err
		}
	}

	return nil
}

// pickVictim returns the leader half of the time, if there is one, and otherwise a random node.
func (t *injector) pickVictim(ctx context.Context) (n *node, isLeader bool) {
	leader := t.findLeader(ctx)
	if leader != nil && t.rng.IntN(2) == 0 {
		return leader, true
	}

	n = t.nodes[t.rng.IntN(clusterSize)]
	return n, n == leader
}

func (t *injector) recordFault(kind faultKind, onLeader bool) {
	t.faultStats.firstFaultAt.CompareAndSwap(math.MaxInt64, int64(t.history.now()))
	t.faultStats.mu.Lock()
	defer t.faultStats.mu.Unlock()

	t.faultStats.report.FaultsByKind[string(kind)]++
	if onLeader {
		t.faultStats.report.LeaderFaults++
	}
}

// signalNode kills, stops or freezes a process. It reverts the fault even if ctx is done in
// between.
func (t *injector) signalNode(ctx context.Context) error {
	if t.rng.IntN(25) == 0 {
		return t.blackOut(ctx)
	}

	n, isLeader := t.pickVictim(ctx)
	if !n.faultMu.TryLock() {
		return nil
	}

	defer n.faultMu.Unlock()

	kind := []faultKind{faultKill, faultKill, faultFreeze, faultFreeze, faultFreeze, faultStop}[t.rng.IntN(6)]
	terminate := n.Kill
	switch kind {
	case faultFreeze:
		return t.freezeNode(ctx, n, isLeader)
	case faultStop:
		// A process that is not serving yet may not handle SIGTERM yet.
		if err := n.waitServing(ctx); err != nil {
			return err
		}

		if ctx.Err() != nil {
			return nil // the run is over
		}

		terminate = n.Stop
	}

	if err := terminate(); err != nil {
		return fmt.Errorf("injecting a %s: %w", kind, err)
	}

	t.recordFault(kind, isLeader)
	sleepRandom(ctx, t.rng, 0, t.maxFaultMillis/2)
	return t.restartNode(ctx, n)
}

// freezeNode suspends a process for a while. It queues linearizable reads just before the process
// resumes. The node then finds them together with old responses from its peers, and may still
// consider itself the leader.
func (t *injector) freezeNode(ctx context.Context, n *node, isLeader bool) error {
	p := n.Process()
	err := p.Signal(syscall.SIGSTOP)
	defer p.Signal(syscall.SIGCONT)

	isSuspended := func() bool {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid))
		return bytes.Contains(stat, []byte(") T"))
	}
	if !poll(context.Background(), time.Millisecond, time.Second, isSuspended) {
		if exitErr := n.CheckAlive(); exitErr != nil {
			return exitErr
		}

		if err != nil {
			return err
		}

		return fmt.Errorf("%w: node %s did not freeze", ErrInconclusive, n.Name)
	}

	t.recordFault(faultFreeze, isLeader)
	sleepRandom(ctx, t.rng, 50, t.maxFaultMillis)
	for range frozenReadCount {
		r := t.history.beginRead(n, newHandle())
		r.isLinearizable = true
		t.faultStats.backgroundTasks.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
			defer cancel()
			if t.history.finishRead(ctx, n, &r, client.Linearizable()) != nil {
				t.history.failedReadCount.Add(1)
			}
		})
	}

	time.Sleep(5 * time.Millisecond) // lets the kernel queue the requests
	return nil
}

// blackOut waits for the other process faults to finish, and then kills and restarts all nodes.
func (t *injector) blackOut(ctx context.Context) error {
	for _, n := range t.nodes {
		n.faultMu.Lock()
		defer n.faultMu.Unlock()
	}

	if err := localnet.Parallel(t.nodes, (*node).Kill); err != nil {
		return err
	}

	t.recordFault(faultBlackout, false)
	return localnet.Parallel(t.nodes, func(n *node) error { return t.restartNode(ctx, n) })
}

// restartNode starts a node. In the background, it checks that the node has everything that it
// showed before by the time it is ready.
func (t *injector) restartNode(ctx context.Context, n *node) error {
	shownSize := n.maxShownSize.Load()
	if err := n.start(); err != nil {
		return err
	}

	boot := n.bootID()
	start := time.Now()
	t.faultStats.backgroundTasks.Go(func() {
		poll(
			ctx,
			2*time.Millisecond,
			math.MaxInt64,
			func() bool { return n.bootID() != boot || n.CheckReady(ctx) == nil },
		)
		elapsed := time.Since(start)
		provinceState, _, err := n.ProvinceState(ctx, localProvince)
		if err != nil || n.bootID() != boot {
			return
		}

		t.faultStats.mu.Lock()
		defer t.faultStats.mu.Unlock()

		if provinceState.Log.Size < shownSize {
			t.faultStats.staleRestartErrs = append(
				t.faultStats.staleRestartErrs,
				fmt.Errorf("node %s (start %d) was ready with %d batches, but had previously shown %d",
					n.Name, boot, provinceState.Log.Size, shownSize),
			)
		}

		t.faultStats.report.SlowestRestart = max(t.faultStats.report.SlowestRestart, elapsed)
	})

	return nil
}

// sleepRandom waits for minMillis to maxMillis milliseconds and reports whether ctx is still
// active.
func sleepRandom(ctx context.Context, rng *rand.Rand, minMillis, maxMillis int) bool {
	return delay.Sleep(ctx, time.Duration(minMillis+rng.IntN(maxMillis-minMillis))*time.Millisecond) == nil
}

// poll reports whether condition becomes true before timeout has passed and before ctx is done.
func poll(ctx context.Context, interval, timeout time.Duration, condition func() bool) bool {
	for start := time.Now(); !condition(); {
		if time.Since(start) > timeout || delay.Sleep(ctx, interval) != nil {
			return false
		}
	}

	return true
}
