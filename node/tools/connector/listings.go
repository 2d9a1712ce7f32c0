package connector

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Listing a large table takes hours, and neither a revocation nor a heartbeat may wait for that. So a row
// whose listing may wait (see rules.View.MayWait) counts as reconciled, and its key goes to tableBacklog. The
// listings are sent in turns, in the pauses between two passes.
//
// The backlog is only a hint. A turn decides about each row again, and each comparison adds the rows that
// are missing from the backlog. A crash or a race can therefore neither lose nor repeat a listing.

// A backlog is what a tenant knows about its tableBacklog.
type backlog struct {
	hasRows     bool
	cursor      rules.RowKey // the keys below it have been removed, and a turn need not step over their tombstones
	lastTurnAt  time.Time
	minSnapshot uint64 // the first that began after the last turn
	err         error  // why no listings are sent until the next comparison, or nil
}

// restart is called when a comparison has ended, which may have added keys anywhere.
func (b *backlog) restart(hasNewRows bool) {
	b.hasRows = b.hasRows || hasNewRows
	b.cursor = rules.RowKey{}
	b.err = nil
}

// A backlogWriter adds the unchanged rows that a comparison finds unlisted, as after a restore of the cluster.
// They do not become pending, or else the heartbeat would wait until they had all been stored again.
type backlogWriter struct {
	store    *store
	view     *storeView
	isDryRun bool
	batch    *pebble.Batch // nil while it is empty
	hasRows  bool
}

func (t *tenant) newBacklogWriter(v *storeView) *backlogWriter {
	return &backlogWriter{store: t.store, view: v, isDryRun: t.cfg.DryRun}
}

// accepts reports whether the decision d about the stored row r belongs in the backlog.
func (w *backlogWriter) accepts(r *rules.Row, d *rules.Decision, now trust.Time) bool {
	return !w.isDryRun && w.view.MayWait(r, d, now) && w.view.Pending(r.Key) == nil
}

func (w *backlogWriter) add(key rules.RowKey) error {
	w.hasRows = true
	isPresent := false
	w.view.forEachValue(tableBacklog, key, func(_, _ []byte) { isPresent = true })
	if isPresent {
		return nil
	}

	if w.batch == nil {
		w.batch = w.store.db.NewBatch()
	}

	_ = w.batch.Set(appendKey(nil, w.store.prefix, tableBacklog, key[:]), nil, nil) // writes to a batch cannot fail
	if w.batch.Len() < maxBatchBytes {
		return nil
	}

	return w.flush()
}

func (w *backlogWriter) flush() error {
	batch := w.batch
	if batch == nil {
		return nil
	}

	w.batch = nil
	return batch.Commit(pebble.NoSync)
}

// defersListings reports whether the listings of the pending rows go to the backlog. A few are sent at once, so
// that a new licence does not wait for a load.
func (t *tenant) defersListings(v *storeView) bool {
	return !t.cfg.DryRun && (!t.canVouch() || v.countRows(tablePending, maxRoutineRows+1) > maxRoutineRows)
}

// deferListing moves the listing of item to the backlog.
func (o *outbox) deferListing(item *outboxItem) {
	item.decision.Events = nil
	o.writes.set(tableBacklog, item.row.Key[:], nil)
	o.backlog.hasRows = true
	if item.row.Key.Less(o.backlog.cursor) {
		o.backlog.cursor = item.row.Key
	}
}

// hasListingsToSend reports whether the tenant has a backlog, and no trouble that a turn would have to wait for.
func (t *tenant) hasListingsToSend() bool {
	return t.backlog.hasRows && t.hasSent && t.failure() == nil && t.maySendHeartbeat()
}

// mayTakeTurn reports whether listings would delay nothing else now.
//
// A turn reads its batches back from the log, after which the tenant needs a newer read of the table to send
// its changes; see canSend. So each turn must be followed by a poll, and without polls, no turn may overlap a
// comparison. A turn does not itself need canSend, which never holds if every poll has something to send.
func (t *tenant) mayTakeTurn() bool {
	switch {
	case !t.hasListingsToSend(), t.awaitsRows, t.isDue:
		return false
	case t.canPoll():
		return t.storedSnapshotID >= t.backlog.minSnapshot
	}

	return !t.awaitsComparison
}

func (c *Connector) hasListingsToSend() bool {
	return c.anyTenant(func(s *tenantStatus) bool { return s.hasListingsToSend })
}

// sendListings gives turns to the tenants that have a backlog, for about the given duration. Those that have
// waited longest go first. It returns early if they have no more to send.
func (c *Connector) sendListings(ctx context.Context, duration time.Duration) {
	deadline := time.Now().Add(duration)
	timer := time.NewTimer(duration)
	defer timer.Stop()

	var turns sync.WaitGroup
	for _, t := range c.tenantsWithListings() {
		if !acquireBefore(ctx, c.pools.listers, timer.C) {
			break
		}

		turns.Go(func() {
			defer func() { <-c.pools.listers }()
			if t.tryLock() {
				defer t.unlock()
				t.takeTurn(ctx, deadline)
			}
		})
	}

	// The last batch usually ends a little late. If it hangs, the other tenants' polls go ahead.
	c.await(c.notifyWhenDone(&turns), time.Until(deadline)+duration/2)
}

func (c *Connector) tenantsWithListings() []*tenant {
	lastTurns := map[*tenant]time.Time{}
	var tenants []*tenant
	for _, t := range c.members.Load().tenants {
		if status := t.status.Load(); status.hasListingsToSend {
			lastTurns[t] = status.lastListingTurn
			tenants = append(tenants, t)
		}
	}

	slices.SortStableFunc(tenants, func(a, b *tenant) int { return lastTurns[a].Compare(lastTurns[b]) })
	return tenants
}

// acquireBefore takes a worker of pool. It reports false if timeout fires first, or ctx is done.
func acquireBefore(ctx context.Context, pool workerPool, timeout <-chan time.Time) bool {
	select {
	case pool <- struct{}{}:
		return true
	case <-timeout:
		return false
	case <-ctx.Done():
		return false
	}
}

// takeTurn sends listings until the deadline, and at least one batch. A service tries again in the next pause if
// the node is busy or unreachable.
func (t *tenant) takeTurn(ctx context.Context, deadline time.Time) {
	if !t.mayTakeTurn() {
		return
	}

	t.backlog.lastTurnAt = time.Now()
	err := t.sendBacklog(ctx, deadline)
	t.backlog.minSnapshot = t.connector.nextSnapshotID()
	if ctx.Err() != nil || (t.connector.isService && isTransient(err)) {
		return
	}

	if err != nil && t.connector.isStore() {
		t.log.Error(failureMessage, "error", err)
	}

	t.backlog.err = err
}

func (t *tenant) sendBacklog(ctx context.Context, deadline time.Time) error {
	// A connector that has been replaced must not list rows which its successor may not have.
	profile, err := t.fetchAuthorityProfile(ctx)
	if err != nil {
		return err
	}

	if profile.HighestSourceInstance(t.cfg.SourceName) > t.store.Instance {
		t.needsReconcile = true // registerSource then holds the tenant
		t.isDue = true
		return nil
	}

	for lostRaces := 0; ; {
		switch err := t.sendListingBatch(ctx); {
		case err == nil:
			lostRaces = 0
		case !errors.Is(err, errLogChanged):
			return err
		case lostRaces == maxAttempts:
			return fmt.Errorf("%v", err) // another pass would not help
		default: // another writer has taken the batch's number
			lostRaces++
		}

		if _, err := t.refreshLogCopy(ctx); err != nil {
			return err
		}

		if !t.hasListingsToSend() || !time.Now().Before(deadline) {
			return nil
		}
	}
}

// sendListingBatch removes at most one batch of keys from the backlog, and sends the listings that they still need.
func (t *tenant) sendListingBatch(ctx context.Context) (err error) {
	now := trust.TimeOf(time.Now())
	o := t.newOutbox()
	o.givesUpIfBusy = t.connector.isService
	v := o.view
	defer func() { err = errors.Join(err, v.close()) }()

	var nextKey *rules.RowKey
	keyCount := 0
	for key := range v.backlogKeys(t.backlog.cursor) {
		item := outboxItem{row: &rules.Row{Key: key}, isFromBacklog: true}
		if r := v.Reconciled(key); r != nil && v.Pending(key) == nil { // a pending row returns by itself
			if d := v.decide(r, now); v.OnlyLists(r, &d) {
				item.row = r
				item.decision = d
			}
		}

		if keyCount == statuslog.MaxEvents || !o.hasRoomFor(&item) {
			nextKey = &key
			break
		}

		keyCount++
		if err := o.enqueue(ctx, &item); err != nil {
			return err
		}
	}

	if err := o.flush(ctx); err != nil {
		return err
	}

	if err := o.writes.commit(false); err != nil {
		return err
	}

	t.backlog.hasRows = nextKey != nil
	if nextKey != nil {
		t.backlog.cursor = *nextKey
	}

	t.connector.reportListings(o.sentCount)
	return nil
}

// backlogKeys yields the keys of tableBacklog in order, starting at first.
func (v *storeView) backlogKeys(first rules.RowKey) func(yield func(rules.RowKey) bool) {
	return func(yield func(rules.RowKey) bool) {
		it := v.newIterator(tableBacklog)
		for it.SeekGE(appendKey(nil, v.prefix, tableBacklog, first[:])); it.Valid(); it.Next() {
			if !yield(rules.RowKey(it.Key()[len(v.prefix)+1:])) {
				break
			}
		}

		v.recordError(it.Close())
	}
}
