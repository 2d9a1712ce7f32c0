package connector

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
)

// A comparison compares the whole table with the tenants' copies. It runs concurrently with the polls.
type comparison struct {
	cancel          func()
	isFirst         bool
	done            chan struct{} // closed when the fields below are set; slow tenants may still be working
	err             error         // a failure that concerns the whole table
	isOnlyWayToRead bool          // the source does not support incremental reads
	hasFirstLoad    bool
	standby         source.StandbyState
	trustList       trust.Digest // the latest that any tenant had seen when the table was read

	startedAt, tableReadAt time.Time
	finishedAt             time.Time // when the last tenant had compared its rows, not counting the slow ones
}

func (c *comparison) duration() time.Duration { return c.finishedAt.Sub(c.startedAt) }

// A participant is what a tenant knew when it joined a comparison, before the table was read.
type participant struct {
	tenant           *tenant
	authority        *authorityInfo
	pass             uint64    // any later pass is that of a poll during the comparison
	orphansConfirmed bool      // as in syncState
	startsLoading    bool      // this is its first attempt at its first load since the connector started
	cursor           time.Time // zero unless the tenant was taking part in polls
}

// startComparison starts a comparison in the background. No other may be running.
func (c *Connector) startComparison(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	run := &comparison{
		cancel:    cancel,
		isFirst:   c.lastComparison == nil,
		done:      make(chan struct{}),
		startedAt: time.Now(),
	}
	c.runningComparison = run
	c.goroutines.Go(func() {
		defer cancel()
		c.compare(ctx, run)
	})
}

// compare reads all logs, and then the whole table. Each tenant compares its rows, stores the differences,
// and sends its changes and its heartbeat. It closes run.done, and returns when all tenants have finished.
func (c *Connector) compare(ctx context.Context, run *comparison) {
	participants, err := c.gatherParticipants(ctx)
	run.tableReadAt = time.Now()
	run.finishedAt = run.tableReadAt
	run.trustList = c.latestTrustList()
	if len(participants) == 0 {
		run.err = err
		if err == nil {
			run.err = c.commonFailure()
		}

		close(run.done)
		return
	}

	s := c.readTable(ctx, time.Time{})
	if c.isStore() && s.err == nil {
		c.recordTable(s, participants)
	}

	// The snapshot is as large as the table, so it must not wait for the tenants to send their changes.
	var readers sync.WaitGroup
	readers.Add(len(participants))
	c.goroutines.Go(func() {
		readers.Wait()
		s.close()
	})

	sortParticipants(participants, s)
	var lastFinishedAt atomic.Pointer[time.Time]
	done := dispatch(c, c.pools.comparisons, participants, func(j *job, p participant) {
		t := p.tenant
		defer t.isComparing.Store(false)

		if p.startsLoading && s.err == nil {
			j.startFirstLoad(t)
		} else if s.hasPathsFor(t) {
			j.moveTo(c.pools.fileComparisons)
		}

		result, err := t.compareTable(ctx, s, p)
		readers.Done()
		lastFinishedAt.Store(new(time.Now()))

		j.lock(t)
		defer t.unlock()

		t.finishComparison(ctx, j, p, result, err)
	})

	// The next comparison must not wait for the slow tenants, because everybody's heartbeat needs it.
	c.await(done, c.maxWaitForTenants())
	run.finishedAt = *cmp.Or(lastFinishedAt.Load(), new(time.Now()))
	run.hasFirstLoad = slices.ContainsFunc(participants, func(p participant) bool { return p.startsLoading })
	run.isOnlyWayToRead = !s.SupportsIncremental
	run.standby = s.Standby
	run.err = s.err
	close(run.done)

	<-done
	if run.isFirst && c.skipsBusyTenants {
		c.reportPassDone()
	}
}

// maxWaitForTenants returns how long each step of a comparison waits for slow tenants.
func (c *Connector) maxWaitForTenants() time.Duration {
	return c.capByHeartbeatInterval(time.Minute, 16)
}

// gatherParticipants reads the profiles and the logs. It returns the tenants that have read their logs in
// time.
func (c *Connector) gatherParticipants(ctx context.Context) (participants []participant, _ error) {
	if err := c.refreshMembers(ctx); err != nil {
		return nil, err
	}

	tenants := c.members.Load().tenants
	ready := make(chan participant, len(tenants))
	c.await(dispatch(c, c.pools.comparisons, tenants, func(j *job, t *tenant) {
		if t.isComparing.Swap(true) {
			return // it is still busy with an earlier comparison
		}

		j.lock(t)
		defer t.unlock()

		p, ok := t.prepareForComparison(ctx, j)
		t.isComparing.Store(false)
		if ok {
			ready <- p
		}
	}), c.maxWaitForTenants())

	for range len(ready) {
		participants = append(participants, <-ready)
	}

	for _, p := range participants {
		p.tenant.isComparing.Store(true)
	}

	return participants, nil
}

// recordTable keeps what a snapshot of a store's whole table says about the table as such.
func (c *Connector) recordTable(s *snapshot, participants []participant) {
	c.tableBudget.inspect(s)
	c.tableCounts.Store(&tableCounts{rows: s.rowCount, strays: s.strays})
	for _, t := range s.tenants {
		t.routedRows.Store(int64(s.rowCountOf(t)))
	}

	rowCount := 0
	for _, p := range participants {
		rowCount += s.rowCountOf(p.tenant)
	}

	c.loadProgress.start(rowCount)
}

// sortParticipants puts the authorities that depend on a heartbeat first, the largest first so that the
// workers finish together. The first loads follow, the smallest first so that most authorities are served soon.
func sortParticipants(participants []participant, s *snapshot) {
	rank := func(p participant) int {
		if p.startsLoading {
			return s.rowCountOf(p.tenant) + 1
		}

		return -s.rowCountOf(p.tenant)
	}

	slices.SortFunc(participants, func(a, b participant) int { return cmp.Compare(rank(a), rank(b)) })
}

// prepareForComparison reads the log. It reports false if the tenant cannot take part.
func (t *tenant) prepareForComparison(ctx context.Context, j *job) (_ participant, ok bool) {
	t.requestsComparison = false
	t.awaitsComparison = true
	if err := t.readLog(ctx, j); err != nil {
		if ctx.Err() == nil {
			t.finishAttempt(err)
		}

		return participant{}, false
	}

	p := participant{
		tenant:           t,
		authority:        t.authority,
		pass:             t.store.Pass,
		orphansConfirmed: t.store.OrphansConfirmed,
		startsLoading:    t.isLoading() && !t.hasSent && t.err == nil,
	}
	if t.canPoll() && !t.hasDroppedOut {
		p.cursor = t.nextReadSince
	}

	return p, true
}

// finishComparison takes the results of compareTable. It stores the rows, and sends the changes unless a
// poll must come first.
func (t *tenant) finishComparison(ctx context.Context, j *job, p participant, result *readResult, err error) {
	if err == nil {
		defer result.rows.close()
	}

	switch {
	case ctx.Err() != nil, t.isRemoved(): // a first load may have waited for hours
		return
	case err != nil:
		t.failComparison(err)
		return
	case result.snapshotID < t.minComparisonSnapshot, t.authority == nil: // see pushHeartbeat
		t.finishAttempt(errLogChanged)
		return
	}

	if result.rows.rowCount > maxShortJobRows {
		j.startLongWork(t)
	}

	if err := t.applyComparison(ctx, result); err != nil {
		t.finishAttempt(err)
		return
	}

	// The rows are older than those of the polls since the comparison started, and may have replaced them.
	// So those polls must be repeated.
	t.nextReadSince = earlierTime(p.cursor, nextReadSince(result.AsOf, result.latestChangeAt))
	t.storedSnapshotID = result.snapshotID
	t.awaitsComparison = false
	t.hasDroppedOut = false
	if !t.canSend() {
		t.isDue = true
		return
	}

	t.finishAttempt(t.sendChanges(ctx, j))
}

// failComparison stops the heartbeat. A tenant that takes part in polls still sends its adverse changes.
func (t *tenant) failComparison(err error) {
	if errors.Is(err, source.ErrIncomplete) {
		t.discardComparisons()
	}

	if !t.canPoll() {
		t.finishAttempt(err)
		return
	}

	if t.comparisonErr == nil && !isTransient(err) {
		t.log.Error(comparisonFailedMessage, "error", err)
	}

	t.comparisonErr = err
}

const comparisonFailedMessage = "cannot compare the whole table, so no issuer heartbeat is sent"

// collectComparison makes the running comparison the last one if it is done, and then returns it.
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
		c.warnAboutSlowComparison(run)
		c.warnAboutStandby(run.standby)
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

// warnAboutSlowComparison warns once if a heartbeat may not last for two comparisons and the pause between
// them.
func (c *Connector) warnAboutSlowComparison(run *comparison) {
	if c.isStore() && run.hasFirstLoad {
		return // its time includes the sending of those loads
	}

	duration := run.finishedAt.Sub(run.tableReadAt)
	isSlow := c.capByHeartbeatInterval(duration, 4) < duration
	if isSlow && !c.comparisonIsSlow {
		c.cfg.Log.Warn("the table is too large for the heartbeat interval, so the heartbeat may become overdue; set an interval of at least four times the duration of a comparison",
			"comparison", duration.Round(time.Millisecond), "interval", c.shortestHeartbeatInterval())
	}

	c.comparisonIsSlow = isSlow
}

// warnAboutStandby logs a change in what is known about the age of the table.
func (c *Connector) warnAboutStandby(state source.StandbyState) {
	if state == c.standby {
		return
	}

	c.standby = state
	switch state {
	case source.StandbyBehind, source.StandbyOfUnknownAge:
		c.cfg.Log.Warn("the database is a standby that is not following its primary live, so its rows are only as recent as the last transaction that it has replayed; repair its replication, or read the primary; a standby that is fed from an archive works only while the primary commits something in every heartbeat interval")
	case source.StandbyUndetectable:
		c.cfg.Log.Warn("the database does not say whether it is a standby, so its rows count as current; if it is one, monitor its replication")
	}
}

// isComparisonDue reports whether the next comparison should start.
func (c *Connector) isComparisonDue(hasPollFailed bool) bool {
	switch last := c.lastComparison; {
	case c.runningComparison != nil:
		return false
	case last == nil, last.trustList != c.latestTrustList():
		return true
	case hasPollFailed: // the source is probably down, so a comparison would only burden the nodes
		return time.Since(last.finishedAt) >= c.maxComparisonDelay()
	default:
		return time.Since(last.finishedAt) >= c.comparisonDelay()
	}
}

func (c *Connector) maxComparisonDelay() time.Duration {
	return c.capByHeartbeatInterval(c.cfg.CompareInterval, 4)
}

// comparisonDelay returns the time between the last comparison and the next. It lets comparisons take a
// hundredth of the time, or up to a fifth while some authority is waiting for one. A heartbeat interval may
// require more frequent comparisons, because each issuer heartbeat needs one.
func (c *Connector) comparisonDelay() time.Duration {
	last := c.lastComparison
	maxDelay := c.maxComparisonDelay()
	if last.err != nil { // every heartbeat is at stake, so only the nodes get a rest
		return min(4*last.tableReadAt.Sub(last.startedAt), maxDelay)
	}

	if last.isOnlyWayToRead { // a revocation has no other way to arrive
		return min(last.duration(), maxDelay)
	}

	delay := min(max(100*last.duration(), 10*c.cfg.PollInterval), maxDelay)
	if urgency := c.comparisonUrgency(); urgency > 0 {
		delay = time.Duration(min(float64(delay), float64(4*last.duration())/urgency))
	}

	// The heartbeat of an authority that has missed a comparison must last for three, and for two pauses.
	if interval := c.shortestHeartbeatInterval(); interval != 0 && c.anyTenantNeedsOneComparison() {
		delay = min(delay, interval/2-2*last.duration())
	}

	return delay
}

func (c *Connector) anyTenantNeedsOneComparison() bool {
	return slices.ContainsFunc(c.members.Load().tenants, func(t *tenant) bool {
		return !t.isComparing.Load() && t.status.Load().needsOneComparison
	})
}

// comparisonUrgency returns a number from 0, if nobody is waiting for a comparison, to 1.
//
// A held or failing authority may stay so for weeks. It counts only with its share of the rows, or else
// one tiny authority would keep the database busy. An authority that needs just one comparison counts fully.
func (c *Connector) comparisonUrgency() float64 {
	m := c.members.Load()
	isUnidentified := func(p Profile) bool { return isTransient(p.Err) }
	if slices.ContainsFunc(m.unusableProfiles, isUnidentified) || c.anyTenantNeedsOneComparison() {
		return 1
	}

	var waitingRows, totalRows int64
	for _, t := range m.tenants {
		weight := t.routedRows.Load() + 1 // an authority without rows counts too
		totalRows += weight
		if !t.isComparing.Load() && t.status.Load().awaitsRepair {
			waitingRows += weight
		}
	}

	return float64(waitingRows) / float64(max(totalRows, 1))
}
