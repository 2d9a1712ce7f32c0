package send

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Listing a large table takes hours, and neither a revocation nor a heartbeat may wait for that. So a row
// whose listing may wait (see rules.View.MayWait) counts as reconciled, and its key goes to the backlog.
//
// The backlog is only a hint. Listings decides about each row again, and each comparison adds the rows that
// are missing from the backlog. A crash or a race can therefore neither lose nor repeat a listing.

// HasBacklog reports whether some rows may still need their listing.
func (s *Sender) HasBacklog() bool { return s.hasBacklog }

// RestartBacklog must be called when a comparison has ended, which may have added keys anywhere.
func (s *Sender) RestartBacklog(hasNewRows bool) {
	s.hasBacklog = s.hasBacklog || hasNewRows
	s.backlogCursor = rules.RowKey{}
}

// defersListings reports whether the listings of the pending rows go to the backlog. A few are sent at once, so
// that a new licence does not wait for a load.
func (s *Sender) defersListings(round *Round) bool {
	if s.cfg.IsDryRun {
		return false
	}

	if !round.CanVouch { // no listing may be sent now
		return true
	}

	return round.View.CountRows(state.TablePending, MaxRoutineRows+1) > MaxRoutineRows
}

// deferListing moves the listing of an item to the backlog.
func (o *outbox) deferListing(it *item) {
	it.decision.Events = nil
	o.writes.AddToBacklog(it.row.Key)
	o.hasBacklog = true
	if it.row.Key.Less(o.backlogCursor) {
		o.backlogCursor = it.row.Key
	}
}

// Listings removes at most one batch of keys from the backlog, and sends the listings that they still need. It
// returns the number of events that it has sent. See remote.Batch for givesUpIfBusy.
func (s *Sender) Listings(ctx context.Context, authority *remote.Authority, givesUpIfBusy bool) (_ int, err error) {
	now := trust.TimeOf(time.Now())
	v := s.cfg.Store.NewView()
	defer func() { err = errors.Join(err, v.Close()) }()

	o := s.newOutbox(authority, v)
	o.givesUpIfBusy = givesUpIfBusy

	var nextKey *rules.RowKey // the first key that is left in the backlog, or nil
	keyCount := 0
	for key := range v.BacklogKeys(s.backlogCursor) {
		it := newBacklogItem(v, key, now)
		if keyCount == statuslog.MaxEvents || !o.hasRoomFor(&it) {
			nextKey = &key
			break
		}

		keyCount++
		if err := o.enqueue(ctx, &it); err != nil {
			return 0, err
		}
	}

	if err := o.flush(ctx); err != nil {
		return 0, err
	}

	if err := o.writes.Commit(false); err != nil {
		return 0, err
	}

	s.hasBacklog = nextKey != nil
	if nextKey != nil {
		s.backlogCursor = *nextKey
	}

	return o.receipt.EventCount, nil
}

// newBacklogItem decides about a key of the backlog. The item has no event unless the row still needs its listing.
func newBacklogItem(v *state.View, key rules.RowKey, now trust.Time) item {
	if r, d := v.AwaitedListing(key, now); r != nil {
		return item{row: r, decision: d, isFromBacklog: true}
	}

	return item{row: &rules.Row{Key: key}, isFromBacklog: true}
}
