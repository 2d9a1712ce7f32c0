// Package send turns an authority's pending rows into batches of events, sends them, and stores the rows as
// reconciled. It sends a large number of listings separately, from the backlog.
//
// Each batch states its sequence number, and the log refuses any number but the next. A batch that was computed
// from an outdated log is thus rejected, and neither a crash nor a second connector loses or duplicates an event.
package send

import (
	"context"
	"maps"

	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/report"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Config holds the dependencies of a Sender.
type Config struct {
	Store      *state.Store
	Session    *remote.Session
	SourceName string
	// IsDryRun makes the Sender add each event to the report instead of sending it.
	IsDryRun bool
}

// A Sender sends the events of one authority. Only the owner of its store may use it.
type Sender struct {
	cfg          Config
	sentCount    int
	sentByStatus map[string]int // nil unless a dry run has listed an event

	hasBacklog    bool
	backlogCursor rules.RowKey // the keys below it have been removed, and a turn need not step over their tombstones
}

// New returns a Sender that has sent nothing.
func New(cfg Config) *Sender { return &Sender{cfg: cfg} }

// SentCount returns the number of events that have been sent.
func (s *Sender) SentCount() int { return s.sentCount }

// SentByStatus returns the number of a dry run's events with each status.
func (s *Sender) SentByStatus() map[string]int { return maps.Clone(s.sentByStatus) }

// MaxRoutineRows is the number of rows that every authority may send at once without filling a slow link for long.
const MaxRoutineRows = 100

// A Round is what Pending needs to know. The copy of the log must have been read before the pending rows.
type Round struct {
	Authority *remote.Authority
	View      *state.View // the one that the limits have been checked against
	Now       trust.Time
	Hold      *limit.Hold // the mass change, or nil
	// CanVouch is set if licences may be made valid. Otherwise only restrictions are sent.
	CanVouch bool
	AddLine  report.LineFunc // receives the held rows, and the events of a dry run
	OnRow    func()          // is called for each pending row
}

// A Receipt describes the batches that the log has accepted.
type Receipt struct {
	EventCount      int
	LastBatchNumber uint64
}

// Pending sends the events of each pending row, or else reports the row as held and marks its licence. A row
// whose events are in the log becomes reconciled.
func (s *Sender) Pending(ctx context.Context, round *Round) (Receipt, error) {
	v := round.View
	o := s.newOutbox(round.Authority, v)
	o.addLine = round.AddLine

	var rowCount, remainingCount int
	defersListings := s.defersListings(round)
	for r := range v.Rows(state.TablePending) {
		round.OnRow()
		rowCount++
		it := o.prepareItem(r, round, defersListings)
		if it.staysPending() {
			remainingCount++
			if it.decision.Events == nil { // there is nothing to send or to store
				continue
			}
		}

		if err := o.enqueue(ctx, &it); err != nil {
			return o.receipt, err
		}
	}

	if err := o.flush(ctx); err != nil {
		return o.receipt, err
	}

	// Each later pass would step over the tombstones of the deleted rows. One range deletion covers them all.
	const maxTombstones = statuslog.MaxEvents
	if rowCount > maxTombstones && remainingCount == 0 {
		o.writes.Clear(state.TablePending)
	}

	if o.writes.IsEmpty() {
		return o.receipt, nil
	}

	return o.receipt, o.writes.Commit(false)
}

// prepareItem returns the item of a pending row, with only the events that may be sent now.
func (o *outbox) prepareItem(r *rules.Row, round *Round, defersListings bool) item {
	it := o.newItem(r, round)
	switch {
	case it.isHeld:
		o.holdItem(&it, round)
	case defersListings && round.View.MayWait(r, &it.decision, round.Now):
		o.deferListing(&it)
	case !round.CanVouch: // only what restricts a licence is sent, and the row stays pending for the rest
		restrictions := round.View.Restrictions(r, &it.decision, round.Now)
		it.isIncomplete = len(restrictions) < len(it.decision.Events)
		it.decision.Events = restrictions
	}

	return it
}

// newItem decides which events a pending row needs, and whether it must wait for a person. Orphans wait for a
// confirmation of their own, and any other row for that of its mass change.
func (s *Sender) newItem(r *rules.Row, round *Round) item {
	it := item{row: r, decision: round.View.Decide(r, round.Now), isObsolete: r.IsObsolete(round.Now)}
	if r.IsOrphan {
		it.isHeld = !s.cfg.Store.OrphansConfirmed
	} else {
		it.isHeld = s.cfg.Store.Holds(r, it.decision.Effect)
	}

	return it
}

// holdItem reports a held row, and drops its events. If the row would end a licence that passes now, it sends a
// hold mark in their place, unless the limits allow none.
func (s *Sender) holdItem(it *item, round *Round) {
	r := it.row
	isPlainListing := it.decision.Problem == 0 && it.decision.Effect == (rules.Effect{})
	if !isPlainListing { // a person has nothing to check in such a row
		round.AddLine(r, rules.ChooseProblem(it.decision.Problem, rules.ProblemUnconfirmed))
	}

	it.decision.Events = nil
	if mark := it.decision.NewHoldMark(r, round.Now); mark != nil && limit.MayMark(s.cfg.Store, r, round.Hold) {
		it.decision.Events = round.View.WithCopies(r, *mark)
	}
}
