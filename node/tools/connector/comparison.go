package connector

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/authority"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
	"github.com/hutong-project/hutong/trust"
)

// A comparison compares the whole table with the authorities' copies. It runs concurrently with the polls.
type comparison struct {
	cancel func()
	done   chan struct{} // closed when the fields below are set; slow authorities may still be working

	err             error // a failure that concerns the whole table
	isOnlyWayToRead bool  // the source does not support incremental reads
	waitedForLoads  bool  // some authorities may have waited while others sent their first loads
	standby         source.StandbyState
	trustList       trust.Digest // the latest that any authority had seen when the table was read

	startedAt, tableReadAt time.Time
	finishedAt             time.Time // when the last authority had compared its rows, not counting the slow ones
}

func (c *comparison) duration() time.Duration { return c.finishedAt.Sub(c.startedAt) }

// startComparison starts a comparison in the background. No other may be running. The channel is closed when even
// the slow authorities have finished.
func (c *Connector) startComparison(ctx context.Context, wait waitFunc) <-chan struct{} {
	ctx, cancel := context.WithCancel(ctx)
	run := &comparison{cancel: cancel, done: make(chan struct{}), startedAt: time.Now()}
	c.runningComparison = run

	finished := make(chan struct{})
	c.goroutines.Go(func() {
		defer close(finished)
		defer cancel()

		jobs := c.pools.NewGroup()
		c.compare(ctx, run, jobs, wait)
		close(run.done)
		jobs.Wait()
	})

	return finished
}

// compare reads all logs, and then the whole table. Each authority compares its rows in one of the jobs, stores the
// differences, and sends its changes and its heartbeat. compare sets the results in run.
func (c *Connector) compare(ctx context.Context, run *comparison, jobs *workers.Group, wait waitFunc) {
	parts, err := c.gatherParts(ctx, wait)
	run.tableReadAt = time.Now()
	run.finishedAt = run.tableReadAt
	run.trustList = c.shared.Node.LatestTrustList()
	if err != nil {
		run.err = err
		return
	}

	if len(parts) == 0 {
		run.err = c.table.members().commonFailure()
		return
	}

	s, signs := c.table.read(ctx, time.Time{})
	run.err = s.Err
	run.standby = s.Standby
	run.isOnlyWayToRead = !s.SupportsIncremental
	startsLoading := func(part *authority.Comparison) bool { return part.StartsLoading }
	run.waitedForLoads = c.table.isShared() && slices.ContainsFunc(parts, startsLoading)

	// The snapshot is as large as the table, so it must not wait for the authorities to send their changes.
	var readers sync.WaitGroup
	readers.Add(len(parts))
	c.goroutines.Go(func() {
		readers.Wait()
		s.Close()
	})

	var lastComparedAt atomic.Pointer[time.Time]
	c.startParts(jobs, parts, s, func(j *workers.Job, part *authority.Comparison, share snapshot.Share) {
		part.Compare(ctx, share, signs)
		readers.Done()
		lastComparedAt.Store(new(time.Now()))
		part.Finish(ctx, j)
	})

	// The next comparison must not wait for the slow authorities, because everybody's heartbeat needs it.
	wait(c.whenDone(jobs), c.maxWaitForAuthorities())
	run.finishedAt = *cmp.Or(lastComparedAt.Load(), new(time.Now()))
}

// maxWaitForAuthorities returns how long each step of a comparison waits for slow authorities: a minute, or a
// sixteenth of the shortest heartbeat interval if that is less.
func (c *Connector) maxWaitForAuthorities() time.Duration {
	return c.capByHeartbeatInterval(time.Minute, 16)
}

// gatherParts reads the profiles and the logs. It returns the parts of the authorities that have read their logs
// in time.
func (c *Connector) gatherParts(ctx context.Context, wait waitFunc) (parts []*authority.Comparison, _ error) {
	if err := c.table.refresh(ctx); err != nil {
		return nil, err
	}

	authorities := c.table.members().authorities
	joined := make(chan *authority.Comparison, len(authorities))
	jobs := c.pools.NewGroup()
	for _, a := range authorities {
		jobs.Start(workers.Comparisons, func(j *workers.Job) { a.Join(ctx, j, joined) })
	}

	wait(c.whenDone(jobs), c.maxWaitForAuthorities())
	for range len(joined) { // an authority that joins later misses this comparison
		part := <-joined
		part.Begin()
		parts = append(parts, part)
	}

	return parts, nil
}

// startParts starts a job for each part, on the workers that it needs. It returns when the routine parts have
// started. The others may wait for hours.
func (c *Connector) startParts(
	jobs *workers.Group,
	parts []*authority.Comparison,
	s *snapshot.Snapshot,
	work func(*workers.Job, *authority.Comparison, snapshot.Share),
) {
	sortParts(parts, s)
	rowCount := 0
	worksByKind := map[workers.Kind][]func(*workers.Job){}
	for _, part := range parts {
		share := s.ShareOf(part.Authority.Code())
		rowCount += share.RowCount
		kind := part.Kind(share)
		worksByKind[kind] = append(worksByKind[kind], func(j *workers.Job) { work(j, part, share) })
	}

	if s.Err == nil {
		c.progress.startLoad(rowCount)
	}

	for kind, works := range worksByKind {
		if kind != workers.Comparisons {
			jobs.Enqueue(kind, works)
		}
	}

	for _, work := range worksByKind[workers.Comparisons] {
		jobs.Start(workers.Comparisons, work)
	}
}

// sortParts puts the authorities that depend on a heartbeat first, the largest first so that the
// workers finish together. The first loads follow, the smallest first so that most authorities are served soon.
func sortParts(parts []*authority.Comparison, s *snapshot.Snapshot) {
	// The lowest rank comes first. Those of the first loads are positive, and the others are not.
	rank := func(part *authority.Comparison) int {
		rowCount := s.ShareOf(part.Authority.Code()).RowCount
		if part.StartsLoading {
			return rowCount + 1
		}

		return -rowCount
	}

	slices.SortFunc(parts, func(a, b *authority.Comparison) int { return cmp.Compare(rank(a), rank(b)) })
}

// collectComparison makes the running comparison the last one if it is done, and then returns it. Otherwise it
// returns nil without waiting.
func (c *Connector) collectComparison() *comparison {
	run := c.runningComparison
	if run == nil {
		return nil
	}

	select {
	case <-run.done:
	default:
		return nil
	}

	c.runningComparison = nil
	c.lastComparison = run
	if run.err == nil {
		c.warnings.checkComparison(run, c.table.members().shortestHeartbeatInterval())
		c.warnings.checkStandby(run.standby)
	}

	return run
}

// cancelComparison stops the running comparison, if there is one.
func (c *Connector) cancelComparison() {
	if run := c.runningComparison; run != nil {
		run.cancel()
		<-run.done
		c.runningComparison = nil
	}
}
