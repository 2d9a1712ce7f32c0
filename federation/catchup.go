package federation

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	// workers bounds the concurrent subtree requests for one log.
	workers = 4
	// stageBytes bounds the leaves of one StageLeaves call, which the registry splits and
	// pipelines. lastBytes bounds the leaves of the update that accepts the head.
	stageBytes = 8 << 20
	lastBytes  = 2 << 20
	// minFill is the minimum size of a partial response. It stops a source from sending single leaves.
	minFill = wire.LeavesBytes / 4
	// A source is dropped after maxFailures consecutive network errors, retryDelay apart.
	maxFailures = 3
	retryDelay  = 500 * time.Millisecond
)

// A catchUp fetches the leaves between the registry's log and the log that a head pins. Workers
// fetch subtrees from several sources and verify each against the pinned root. Contiguous leaves
// are staged in log order, and the last ones go into the update that accepts the head.
type catchUp struct {
	fetcher *fetcher
	update  registry.Update // has the head and the list, if any, but no leaves
	log     national.LogState
	held    registry.LogInfo // including staged leaves; the root is zero if unknown
	plan    *plan
	track   *tracker
	other   atomic.Bool // the held leaves are not a prefix of the pinned log
	group   sync.WaitGroup

	mu      sync.Mutex
	working int              // running workers
	twice   map[peer.ID]bool // sources for which a second worker was requested
	last    error            // why the last source was dropped
	failed  int              // dropped sources
}

// errOtherLog is returned when the held and staged leaves are not a prefix of the log that a head pins.
var errOtherLog = errors.New("the held leaves belong to another log")

// run fetches from the sources in order and returns the update with the last leaves. If no source
// has the missing leaves, it stages the contiguous ones and returns a *fetchError.
func (c *catchUp) run(ctx context.Context, sources []peer.ID) (registry.Update, error) {
	c.plan = newPlan(c.held.Size, c.log.Size, c.fetcher.slots)
	c.twice = make(map[peer.ID]bool)
	c.track = &tracker{progress: CatchUp{Have: c.held.Size, Of: c.log.Size, Began: time.Now()}}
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

// begin starts a worker unless the limit is reached.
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

// proved records a valid response. If a worker is free, the source gets a second one.
func (c *catchUp) proved(ctx context.Context, id peer.ID) {
	c.mu.Lock()
	twice := c.twice[id]
	c.twice[id] = true
	c.mu.Unlock()
	if !twice {
		c.begin(func() { c.work(ctx, id) })
	}
}

// gaveUp records why a source was dropped.
func (c *catchUp) gaveUp(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.last = err
	c.failed = c.failed + 1
}

// work fetches from one source until the plan is done or the source is dropped.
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
				err := fmt.Errorf("asking %s for leaves from %d on: the response is too small: %w",
					id, t.from, ErrNotHeld)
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
		failures++
		if refused || errors.Is(err, ErrNotHeld) || failures == maxFailures {
			c.gaveUp(err)
			return
		}

		if delay.Sleep(ctx, retryDelay) != nil {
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

// fetch requests the leaves of a task from one source and adds them to the plan. A refusal means
// that the source sent invalid data. short reports a partial response below minFill.
func (c *catchUp) fetch(ctx context.Context, id peer.ID, t *task) (short bool, err error) {
	request := &wire.LogRequest{
		Province: c.update.Province,
		Size:     c.log.Size,
		Level:    uint64(t.level),
		Index:    t.from >> t.level,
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

	s := &statuslog.Subtree{
		Level:  uint(reply.Level),
		Index:  t.from >> reply.Level,
		Leaves: reply.Leaves,
		Path:   reply.Path,
	}
	before, err := s.Verify(c.log.Size, c.log.Root)
	if err != nil {
		return false, err
	}

	if s.Start() == c.held.Size && s.Start() > 0 && !c.held.Root.IsZero() && before.Root() != c.held.Root {
		c.other.Store(true)
		c.plan.stop()
		return false, nil
	}

	if c.plan.arrived(t, s, bytes) {
		c.track.received(id, len(reply.Leaves))
	}

	return s.Level < t.level && bytes < minFill, nil
}

// errGap is returned when leaves are missing and no source is left.
var errGap = errors.New("leaves are missing")

// stage passes runs of leaves to the registry while the workers fetch more. It returns the update
// with the last run.
func (c *catchUp) stage(ctx context.Context, exhausted <-chan struct{}) (registry.Update, error) {
	run := leafRun{from: c.held.Size}
	for {
		changed := c.plan.take(&run, stageBytes)
		switch {
		case c.other.Load():
			return c.update, errOtherLog
		case run.end() == c.log.Size && run.bytes <= lastBytes:
			last := c.update
			last.FirstLeafIndex = run.from
			last.Leaves = run.leaves
			return last, nil
		case run.bytes >= wire.LeavesBytes || run.end() == c.log.Size:
			if err := c.stageRun(ctx, run.take(stageBytes)); err != nil {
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
			c.plan.take(&run, stageBytes)
			if run.end() > before {
				continue // the last worker's last subtree
			}
		}

		// Stage the verified leaves, so that the next attempt need not fetch them.
		if len(run.leaves) > 0 {
			if err := c.stageRun(context.WithoutCancel(ctx), run.take(stageBytes)); err != nil {
				return c.update, err
			}
		}

		if ctx.Err() != nil {
			return c.update, ctx.Err()
		}

		return c.update, errGap
	}
}

// Staging one run is retried stageRetries times, after pauses that double. The cluster may briefly
// have no leader.
const (
	stageRetries  = 4
	stageRetry    = 250 * time.Millisecond
	stageRetryMax = 2 * time.Second
)

func (c *catchUp) stageRun(ctx context.Context, run leafRun) error {
	piece := c.update
	piece.FirstLeafIndex = run.from
	piece.Leaves = run.leaves
	pauses := delay.Backoff(stageRetry, stageRetryMax)
	for attempt := 0; ; attempt++ {
		err := c.fetcher.registry.StageLeaves(ctx, piece)
		if err == nil {
			c.track.staged(run.end())
			return nil
		}

		if refusalCode(err) != "" ||
			attempt == stageRetries ||
			delay.Sleep(c.fetcher.net.Context(), pauses.NextBackOff()) != nil {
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
