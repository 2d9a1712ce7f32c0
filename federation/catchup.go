package federation

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

const (
	// workers is how many subtrees of one log are asked for at a time.
	workers = 4
	// stageBytes is how many bytes of leaves go to the registry in one call, which stages them in smaller pieces and
	// verifies one while another is being applied; lastBytes is how many the update that adopts the head may have.
	stageBytes = 8 << 20
	lastBytes  = 2 << 20
	// leastFill is what an answer that is smaller than asked for must carry: a source must not dole out single leaves.
	minFill = wire.LeavesBytes / 4
	// maxStrikes is how often in a row a source may fail for reasons of the way, and strikePause the time in between.
	maxFailures = 3
	retryDelay  = 500 * time.Millisecond
)

// A catchUp brings the leaves of one log that lie between what the registry has and what a head pins. Workers fetch
// subtrees from several sources at once and check each against the pinned root; what has come without a gap is staged
// in log order, and the last of it is returned for the update that adopts the head.
type catchUp struct {
	fetcher *fetcher
	update  registry.Update // with the head and the list; leaves are filled in
	log     national.LogState
	held    registry.LogInfo // how far the registry is, staged leaves included; the root is zero where it is not known
	until   uint64           // index after the last leaf to fetch
	// shift: the leaves are of an older generation, in which each stands at an index so much higher; all are staged.
	shift uint64
	plan  *plan
	track *tracker
	other atomic.Bool // what is held is of another log than the one that the head pins
	group sync.WaitGroup

	mu      sync.Mutex
	working int              // workers that have not given up
	twice   map[peer.ID]bool // sources that are asked for two subtrees at a time, or were
	last    error            // why the last source was given up
	failed  int              // sources that were
}

// errOtherLog says that what is held, staged leaves included, is not the beginning of the log that a head pins.
var errOtherLog = errors.New("what is held is of another log")

// run fetches from the sources, the best first, and returns the update with the last leaves, for adoption. When no
// source had what is missing the error is an errFetch; what came without a gap is staged by then.
func (c *catchUp) run(ctx context.Context, sources []peer.ID) (registry.Update, error) {
	c.plan, c.twice = newPlan(c.held.Size, c.until, c.fetcher.slots), make(map[peer.ID]bool)
	c.track = &tracker{progress: CatchUp{Have: c.held.Size + c.shift, Of: c.until + c.shift, Began: time.Now()}}
	c.fetcher.report.catchingUp(c.update.Province, c.track)
	defer c.fetcher.report.catchingUp(c.update.Province, nil)
	fetching, cancel := context.WithCancel(ctx)
	queue := make(chan peer.ID, len(sources))
	for _, id := range sources {
		queue <- id
	}
	close(queue)
	for range min(workers, len(sources)) {
		c.begin(func() {
			for id := range queue {
				c.work(fetching, id)
			}
		})
	}
	exhausted := make(chan struct{})
	go func() {
		c.group.Wait()
		close(exhausted)
	}()
	update, err := c.stage(ctx, exhausted)
	cancel()
	<-exhausted
	c.plan.abandon()
	switch {
	case c.other.Load():
		return update, errOtherLog
	case errors.Is(err, errGap):
		return update, &fetchError{what: "status log", province: c.update.Province, last: c.last, tried: c.failed}
	}
	return update, err
}

// begin starts a worker, unless there are as many as there may be.
func (c *catchUp) begin(work func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.working == workers {
		return
	}
	c.working++
	c.group.Go(func() {
		work()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.working--
	})
}

// alone reports whether only one worker is left.
func (c *catchUp) alone() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.working == 1
}

// proved notes that a source gave what was asked for. Where sources are few, it is asked for two subtrees at a time
// from then on.
func (c *catchUp) proved(ctx context.Context, id peer.ID) {
	c.mu.Lock()
	twice := c.twice[id]
	c.twice[id] = true
	c.mu.Unlock()
	if !twice {
		c.begin(func() { c.work(ctx, id) })
	}
}

// gaveUp notes why a source is not asked any more.
func (c *catchUp) gaveUp(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last, c.failed = err, c.failed+1
}

// work fetches from one source until nothing is left to do for it or it failed.
func (c *catchUp) work(ctx context.Context, id peer.ID) {
	failures := 0
	for {
		t, changed := c.plan.next(time.Now())
		if t == nil {
			if c.plan.done() || c.idle(ctx, changed) != nil {
				return
			}
			continue
		}
		short, err := c.fetch(ctx, id, t)
		if err == nil {
			failures = 0
			if short && !c.alone() {
				err := fmt.Errorf("asking %s for leaves from %d on: it doles them out: %w", id, t.from, ErrNotHeld)
				c.fetcher.report.blame(id, c.update.Province, err)
				c.gaveUp(err)
				return
			}
			c.proved(ctx, id)
			continue
		}
		c.plan.failed(t)
		if ctx.Err() != nil {
			return
		}
		c.fetcher.report.blame(id, c.update.Province, err)
		_, refused := trust.AsRefusal(err)
		if failures++; refused || errors.Is(err, ErrNotHeld) || failures == maxFailures {
			c.gaveUp(err)
			return
		}
		if pause(ctx, retryDelay) != nil {
			return
		}
	}
}

// idle waits until there may be something to fetch.
func (c *catchUp) idle(ctx context.Context, changed <-chan struct{}) error {
	select {
	case <-changed:
	case <-time.After(hedgeAfter / 4): // a task may be due for a second source
	case <-ctx.Done():
	}
	return ctx.Err()
}

// fetch asks one source for the leaves of an errand and hands them to the plan. A refusal is the source's lie. stingy:
// the source gave less than was asked for, and less than an answer holds.
func (c *catchUp) fetch(ctx context.Context, id peer.ID, t *task) (short bool, err error) {
	request := &wire.LogRequest{
		Province: c.update.Province, Generation: c.log.Generation, Size: c.log.Size,
		Level: uint64(t.level), Index: t.from >> t.level,
	}
	var reply wire.LogResponse
	if err := c.fetcher.net.Request(ctx, id, wire.LogProtocol, request, &reply); err != nil {
		return false, err
	}
	bytes := sizeOf(reply.Leaves)
	c.fetcher.report.fetched("log", bytes)
	switch {
	case len(reply.Leaves) == 0:
		return false, fmt.Errorf("asking %s for leaves from %d on: %w", id, t.from, ErrNotHeld)
	case reply.Level > uint64(t.level):
		return false, trust.Refuse(trust.Malformed, "subtree of level %d, want at most %d", reply.Level, t.level)
	}
	s := &statuslog.Subtree{Level: uint(reply.Level), Index: t.from >> reply.Level, Leaves: reply.Leaves, Path: reply.Path}
	before, err := s.Verify(c.log.Size, c.log.Root)
	if err != nil {
		return false, err
	}
	if c.shift == 0 && s.Start() == c.held.Size && s.Start() > 0 && !c.held.Root.IsZero() && before.Root() != c.held.Root {
		c.other.Store(true)
		c.plan.stop()
		return false, nil
	}
	if c.plan.arrived(t, s, bytes) {
		c.track.received(id, len(reply.Leaves))
	}
	return s.Level < t.level && bytes < minFill, nil
}

// errGap says that no source is left and leaves are missing.
var errGap = errors.New("leaves are missing")

// stage hands what came to the registry, run after run, and returns the update with the last run. While one run is
// being staged the next one is gathered.
func (c *catchUp) stage(ctx context.Context, exhausted <-chan struct{}) (registry.Update, error) {
	run := leafRun{from: c.held.Size}
	for {
		changed := c.plan.take(&run, stageBytes)
		switch {
		case c.other.Load():
			return c.update, errOtherLog
		case c.shift > 0 && run.end() == c.until && len(run.leaves) == 0: // all of it is staged
			return c.update, nil
		case c.shift == 0 && run.end() == c.until && run.bytes <= lastBytes:
			last := c.update
			last.From, last.Leaves = run.from, run.leaves
			return last, nil
		case run.bytes >= wire.LeavesBytes || run.end() == c.until:
			if err := c.stageRun(ctx, run.cut(stageBytes)); err != nil {
				return c.update, err
			}
			continue
		}
		select {
		case <-changed:
			continue
		case <-ctx.Done():
		case <-exhausted:
			before := run.end()
			if c.plan.take(&run, stageBytes); run.end() > before {
				continue // the last worker's last subtree
			}
		}
		// What is verified is not to be fetched again.
		if len(run.leaves) > 0 {
			if err := c.stageRun(context.WithoutCancel(ctx), run.cut(stageBytes)); err != nil {
				return c.update, err
			}
		}
		if ctx.Err() != nil {
			return c.update, ctx.Err()
		}
		return c.update, errGap
	}
}

// Between two attempts to stage one run; the registry may be without a leader for a while.
var stageBackoff = []time.Duration{250 * time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second}

func (c *catchUp) stageRun(ctx context.Context, run leafRun) error {
	piece := c.update
	piece.From, piece.Leaves = run.from+c.shift, run.leaves
	for attempt := 0; ; attempt++ {
		err := c.fetcher.registry.StageLeaves(ctx, piece)
		if err == nil {
			c.track.staged(run.end() + c.shift)
			return nil
		}
		if refusalCode(err) != "" || attempt == len(stageBackoff) || pause(c.fetcher.net.Context(), stageBackoff[attempt]) != nil {
			return stagingFailed(c.update.Province, err)
		}
	}
}

// errStaging wraps an error of Registry.StageLeaves.
var errStaging = errors.New("staging leaves")

func stagingFailed(code trust.Province, err error) error {
	return fmt.Errorf("%w of %s: %w", errStaging, code, err)
}

func sizeOf(items [][]byte) int {
	size := 0
	for _, item := range items {
		size += len(item)
	}
	return size
}
