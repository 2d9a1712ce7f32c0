package authority

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/compare"
	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
)

// A Comparison is one authority's part in a comparison of the whole table. Its methods must be called in the
// order Begin, Compare, Finish, or not at all.
type Comparison struct {
	Authority *Authority
	// StartsLoading is set if this is the authority's first attempt at its first load since the connector started.
	StartsLoading bool

	// What the authority knew when it joined, before the table was read.
	info   *remote.Authority
	basis  compare.Basis
	cursor time.Time // zero unless the authority was taking part in polls

	// The results of Compare.
	share       snapshot.Share
	signs       limit.Signs
	differences *compare.Differences
	err         error
}

// Join reads the authority's log, and then sends its Comparison to joined, which must have room. It sends nothing
// if that fails, or if the authority has not finished an earlier comparison.
func (a *Authority) Join(ctx context.Context, j *workers.Job, joined chan<- *Comparison) {
	wasComparing := a.isComparing.Swap(true)
	if wasComparing {
		return
	}

	a.post(j, func(j *workers.Job) {
		c := a.prepareForComparison(ctx, j)

		// If the authority joins too late, nobody takes c or would ever clear the flag. Whoever does take c sets
		// the flag again, with Begin.
		a.isComparing.Store(false)
		if c != nil {
			joined <- c
		}
	})
}

// prepareForComparison reads the log. It returns nil if the authority cannot take part.
func (a *Authority) prepareForComparison(ctx context.Context, j *workers.Job) *Comparison {
	a.agenda.requestsComparison = false
	a.agenda.awaitsComparison = true
	if err := a.readLog(ctx, j); err != nil {
		if ctx.Err() == nil {
			a.finishAttempt(err)
		}

		return nil
	}

	return a.newComparison()
}

// newComparison records what the authority knows before the table is read. Polls may change that while the comparison
// runs.
func (a *Authority) newComparison() *Comparison {
	c := &Comparison{
		Authority:     a,
		StartsLoading: a.isLoading() && !a.attempts.hasSent && a.attempts.err == nil,
		info:          a.info,
		basis: compare.Basis{
			Pass:             a.store.Pass,
			OrphansConfirmed: a.store.OrphansConfirmed,
			IsFirstLoad:      a.store.IsFirstLoad(),
			IsDryRun:         a.shared.IsDryRun,
		},
	}
	if a.table.canPoll() && !a.attempts.hasDroppedOut {
		c.cursor = a.table.cursor
	}

	return c
}

// IsComparing reports whether a comparison is waiting for the authority or working on it.
func (a *Authority) IsComparing() bool { return a.isComparing.Load() }

// Begin keeps the authority out of later comparisons until Finish has ended.
func (c *Comparison) Begin() { c.Authority.isComparing.Store(true) }

// Kind returns the workers on which Compare and Finish should start.
func (c *Comparison) Kind(share snapshot.Share) workers.Kind {
	switch {
	case c.StartsLoading && share.Err == nil:
		return firstLoadKind(share.RowCount)
	case share.HasPaths:
		return workers.FileComparisons
	}

	return workers.Comparisons
}

// Compare finds the rows that differ from the authority's store. It runs beside the authority's steps, so its
// polls go on meanwhile. Afterwards, the snapshot may be closed.
func (c *Comparison) Compare(ctx context.Context, share snapshot.Share, signs limit.Signs) {
	c.share = share
	c.signs = signs
	if share.Err != nil {
		c.err = share.Err
		return
	}

	a := c.Authority
	cfg := compare.Config{Parse: a.parseConfig(c.info), Share: share, Basis: c.basis, OnAudit: a.shared.OnAudit}
	cfg.Parse.OnParsed = a.shared.OnParsed
	c.differences, c.err = compare.Table(ctx, cfg)
}

// Finish stores the differences. The authority then sends its changes and its heartbeat, unless a poll must
// come first.
func (c *Comparison) Finish(ctx context.Context, j *workers.Job) {
	a := c.Authority
	a.post(j, func(j *workers.Job) {
		a.finishComparison(ctx, j, c)
		if c.differences != nil {
			c.differences.Rows.Close()
		}

		c.differences = nil // c lives as long as the slowest authority needs

		a.publishStatus() // an authority that is no longer comparing must not seem to need a comparison
		a.isComparing.Store(false)
	})
}

// finishComparison is the step that Finish posts.
func (a *Authority) finishComparison(ctx context.Context, j *workers.Job, c *Comparison) {
	switch {
	case ctx.Err() != nil, a.isDisconnected.Load(): // a first load may have waited for hours
		return
	case c.err != nil:
		a.failComparison(c.err)
		return
	case c.share.ID < a.table.minComparisonID, a.info == nil:
		// The comparison was discarded while it ran, or pushHeartbeat has met a conflict and dropped a.info.
		a.finishAttempt(remote.ErrLogChanged)
		return
	}

	a.table.shareSize = c.share.RowCount
	if c.differences.Rows.Len() > maxShortJobRows {
		j.MoveTo(a.longWorkKind())
	}

	if err := a.storeComparison(ctx, c); err != nil {
		a.finishAttempt(err)
		return
	}

	a.agenda.awaitsComparison = false
	a.attempts.hasDroppedOut = false
	if !a.table.canSend() { // the log or a poll is newer than this snapshot, so the next poll sends
		a.agenda.isDue = true
		return
	}

	a.finishAttempt(a.sendChanges(ctx, j))
}

// storeComparison makes the result of a comparison the basis of what the authority sends.
func (a *Authority) storeComparison(ctx context.Context, c *Comparison) error {
	read := c.differences.Read
	a.table.comparison = nil // until the whole result is stored
	if a.store.IsFirstLoad() {
		if err := read.CheckStatusWords(); err != nil {
			a.summarizeRefusedLoad(read.Census)
			return err
		}
	}

	prevPass := a.store.Pass
	err := compare.StoreDifferences(ctx, a.store, c.differences, a.folder.RecordDropped)
	hasStoredRows := a.store.Pass != prevPass
	if hasStoredRows || a.hold != nil { // during a hold, the expiry date of a held row may have passed
		a.agenda.needsReconcile = true
	}

	if err != nil {
		return err
	}

	a.recordEmptiness(read.Counts.Rows == 0)
	a.sender.RestartBacklog(c.differences.BacklogCount > 0)
	a.turns.err = nil
	a.agenda.needsSummary = true
	a.table.recordComparison(c)
	return nil
}

// recordEmptiness records that the table has become empty, or has rows again. Becoming empty counts as a pass even if
// no row changes, so that the mass-change limit can hold it.
func (a *Authority) recordEmptiness(isEmpty bool) {
	switch wasEmpty := a.store.EmptiedPass != 0; {
	case isEmpty == wasEmpty:
		return
	case isEmpty:
		a.store.Pass++
		a.store.EmptiedPass = a.store.Pass
	default:
		a.store.EmptiedPass = 0
	}

	a.agenda.needsReconcile = true
}

// failComparison stops the heartbeat. An authority that takes part in polls still sends its adverse changes.
func (a *Authority) failComparison(err error) {
	if errors.Is(err, source.ErrIncomplete) {
		a.discardComparisons()
	}

	if !a.table.canPoll() {
		a.finishAttempt(err)
		return
	}

	if a.table.comparisonErr == nil && !remote.IsTransient(err) {
		a.log.Error("cannot compare the whole table, so no issuer heartbeat is sent", "error", err)
	}

	a.table.comparisonErr = err
}
