package chaos

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"

	nodeproc "github.com/hutong-project/hutong/cmd/internal/cluster"
	"github.com/hutong-project/hutong/node/client"
)

// A fault is something that is done to a node and undone.
type fault string

// stalled is how long a fault waits for a write that succeeds.
const stalled = 10 * heartbeat

// frozenReads is how many reads a frozen node finds when it goes on.
const frozenReads = 4

const (
	kill     fault = "kill"     // SIGKILL, and started again
	stop     fault = "stop"     // SIGTERM, and started again
	freeze   fault = "freeze"   // SIGSTOP, and continued
	blackout fault = "blackout" // SIGKILL of all nodes at once, and all started again

	cut    fault = "cut"     // nothing passes between one node and the others, and is let through again
	split  fault = "split"   // nothing passes between two nodes; the third reaches both
	oneWay fault = "one-way" // one node hears the others and is not heard, or the other way round
	slow   fault = "slow"    // what one node sends and is sent takes 200 ms longer
	lossy  fault = "lossy"   // every link loses 5 % of the packets
	narrow fault = "narrow"  // what one node sends and is sent goes over lines of 10 Mbit/s

	jump fault = "jump" // the clock of one node is put forward or back by minutes or hours, and put right again

	lie fault = "lie" // somebody with the certificate of one node greets, hands over and answers falsely in its name

	loss fault = "loss" // all nodes lose their data and are restored from a backup, at other addresses

	full fault = "full" // the disk is filled, so that the node ends by itself; room is made, and it is started again
)

// A tally is what was done to the nodes, and how they bore it.
type tally struct {
	mu       sync.Mutex
	fired    map[fault]int
	leaders  int             // faults that hit the leader
	asking   sync.WaitGroup  // reads that were sent to frozen nodes
	packets  int             // that faults of the network hit
	first    time.Duration   // when the first fault fired; 0: none yet
	recovery []time.Duration // from the start of a process until it was ready
	rejoined []error         // nodes that said they were ready and had forgotten what they had shown
}

// A tormentor does things to nodes until its context ends.
type tormentor struct {
	*cluster
	*history
	*tally
	pace
	rng   *rand.Rand
	taken int64 // writes when the last fault began
}

// A pace says how long a tormentor waits between two faults and how long it lets one last, both at most, in
// milliseconds.
type pace struct{ pause, last int }

// torment goes on until ctx ends. An error means that a fault did not fire, or that a node did not bear it.
func (t *tormentor) torment(ctx context.Context) error {
	for t.next(ctx, t.pause/8, t.pause) {
		if t.rng.IntN(25) == 0 {
			if err := t.blackOut(ctx); err != nil {
				return err
			}
			continue
		}
		n, leads := t.victim(ctx)
		if !n.turn.TryLock() {
			continue // somebody else is at it
		}
		kind := []fault{kill, kill, freeze, freeze, freeze, stop}[t.rng.IntN(6)]
		err := t.inflict(ctx, kind, n)
		n.turn.Unlock()
		if err != nil {
			return fmt.Errorf("%s of node %s: %w", kind, n.id, err)
		}
		if leads {
			t.tally.mu.Lock()
			t.leaders++
			t.tally.mu.Unlock()
		}
	}
	return nil
}

// victim is the leader in half of the cases, where there is one.
func (t *tormentor) victim(ctx context.Context) (n *node, leads bool) {
	leader := t.leader(ctx)
	if leader != nil && t.rng.IntN(2) == 0 {
		return leader, true
	}
	n = t.nodes[t.rng.IntN(len(t.nodes))]
	return n, n == leader
}

// inflict does one thing to a node and undoes it, also when ctx ends meanwhile.
func (t *tormentor) inflict(ctx context.Context, kind fault, n *node) error {
	switch kind {
	case freeze:
		return t.freeze(ctx, n)
	case stop:
		// A process that does not serve yet may not yet catch the signal either.
		if err := t.world.Until(ctx, "it to serve", startWithin, func(ctx context.Context) error {
			_, err := n.client.Node(ctx)
			return errors.Join(err, n.process.Ended())
		}); err != nil {
			return t.unless(ctx, err)
		}
		if err := ended(n); err != nil {
			return err
		}
	default:
		if err := killed(n); err != nil {
			return err
		}
	}
	t.count(kind)
	t.wait(ctx, 0, t.last/2)
	return t.revive(ctx, n)
}

// unless returns err, or nil when it comes from the end of ctx.
func (t *tormentor) unless(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// killed kills the node's process and makes sure that this is what ended it.
func killed(n *node) error {
	if err := n.process.Ended(); err != nil {
		return err
	}
	n.down = true
	n.process.Kill()
	if status, ok := n.process.Exit().Sys().(syscall.WaitStatus); !ok || !status.Signaled() || status.Signal() != syscall.SIGKILL {
		return fmt.Errorf("it ended with %s: %w", n.process.Exit(), ErrVoid)
	}
	return nil
}

// ended stops the node's process in order, which must succeed.
func ended(n *node) error {
	if err := n.process.Ended(); err != nil {
		return err
	}
	n.down = true
	ctx, cancel := context.WithTimeout(context.Background(), nodeproc.StopWithin)
	defer cancel()
	n.process.Stop(ctx)
	if exit := n.process.Exit(); !exit.Success() {
		return fmt.Errorf("it did not end in order: %s", exit)
	}
	return nil
}

// freeze stops the process for a while and makes sure that the system did.
func (t *tormentor) freeze(ctx context.Context, n *node) error {
	if err := n.process.Pause(); err != nil {
		return err
	}
	defer n.process.Continue()
	until := time.Now().Add(time.Second)
	for {
		if err := n.process.Ended(); err != nil {
			return err
		}
		stopped, err := n.stopped()
		if err != nil {
			return err
		}
		if stopped {
			break
		}
		if time.Now().After(until) {
			return fmt.Errorf("the process runs on: %w", ErrVoid)
		}
		time.Sleep(time.Millisecond)
	}
	t.count(freeze)
	t.wait(ctx, 50, t.last)
	t.askFrozen(n)
	return nil
}

// askFrozen sends linearizable reads to a frozen node, which will find them when it goes on, beside answers from other
// nodes that are as old as the freeze: it may believe that it still leads. They are waited for at the end.
func (t *tormentor) askFrozen(n *node) {
	for i := range frozenReads {
		r := read{client: 100 + i, node: n.number, handle: newHandle(), linear: true, life: n.now(), call: t.history.now()}
		t.asking.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), callWithin)
			defer cancel()
			if err := n.status(ctx, &r, client.Linearizable()); err != nil || r.life != n.now() {
				t.miss()
				return
			}
			r.ret = t.history.now()
			t.saw(r)
		})
	}
	time.Sleep(5 * time.Millisecond) // the kernel takes them
}

// blackOut kills all nodes at once. Nodes that somebody else is at are waited for.
func (t *tormentor) blackOut(ctx context.Context) error {
	for _, n := range t.nodes {
		n.turn.Lock()
		defer n.turn.Unlock()
	}
	for _, n := range t.nodes {
		if err := killed(n); err != nil {
			return err
		}
	}
	t.count(blackout)
	for _, n := range t.nodes {
		if err := t.revive(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// revive starts the node again, and looks that it does not say it is ready before it shows what it had shown.
func (t *tormentor) revive(ctx context.Context, n *node) error {
	most := n.most.Load()
	if err := n.begin(t.runs); err != nil {
		return err
	}
	go t.watch(ctx, n, n.now(), most)
	return nil
}

func (t *tormentor) watch(ctx context.Context, n *node, l life, most uint64) {
	begun := time.Now()
	for ctx.Err() == nil && n.now() == l {
		if n.ready(ctx) != nil {
			time.Sleep(2 * time.Millisecond)
			continue
		}
		took := time.Since(begun)
		_, log, err := n.log(ctx)
		if err != nil || n.now() != l {
			return
		}
		t.tally.mu.Lock()
		defer t.tally.mu.Unlock()
		if log.Size < most {
			t.rejoined = append(t.rejoined, fmt.Errorf("node %s, life %d, said it was ready with %d batches; it had shown %d", n.id, l, log.Size, most))
		}
		t.recovery = append(t.recovery, took)
		return
	}
}

// begun returns when the first fault fired; before, a time that is still to come.
func (t *tally) begun() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.first == 0 {
		return math.MaxInt64
	}
	return t.first
}

func (t *tormentor) count(kind fault) {
	t.tally.mu.Lock()
	defer t.tally.mu.Unlock()
	t.fired[kind]++
	if t.first == 0 {
		t.first = t.history.now()
	}
}

// next waits for the time of the next fault: for a while, and until the cluster took a write since the last one. On a machine that is busy
// with other things it would else take none at all, and show nothing. It waits for that only so long: some faults end when others go on.
func (t *tormentor) next(ctx context.Context, least, most int) bool {
	if !t.wait(ctx, least, most) {
		return false
	}
	for begun := time.Now(); t.receipts.Load() == t.taken && time.Since(begun) < stalled; {
		if !t.wait(ctx, 5, 20) {
			return false
		}
	}
	t.taken = t.receipts.Load()
	return true
}

// wait waits between least and most milliseconds and reports whether ctx goes on.
func (t *tormentor) wait(ctx context.Context, least, most int) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(time.Duration(least+t.rng.IntN(most-least)) * time.Millisecond):
		return true
	}
}
