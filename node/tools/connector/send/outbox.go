package send

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/report"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An item is a row whose events wait in an outbox.
type item struct {
	decision   rules.Decision
	row        *rules.Row
	licenceID  string // lets the node check that a file moves to a higher version; usually empty
	isHeld     bool   // the event is a hold mark, and the row stays pending
	isObsolete bool   // the row is forgotten afterwards

	isIncomplete  bool // some events must wait for a heartbeat interval, so the row stays pending
	isFromBacklog bool // the row is reconciled already, and the event is its listing
}

func (it *item) staysPending() bool { return it.isHeld || it.isIncomplete }

// An outbox sends the events of one round in batches. The events of one row share a batch.
type outbox struct {
	*Sender
	authority     *remote.Authority
	view          *state.View
	writes        *state.Batch
	addLine       report.LineFunc // needed only for a dry run
	givesUpIfBusy bool            // see remote.Batch
	receipt       Receipt

	// The next batch.
	items          []item
	events         []statuslog.Event
	itemIndexes    []int // for each event, the index of its item
	estimatedBytes int   // an upper bound on the size of the request
	versionCount   int   // an upper bound on the versions that the node must look up
}

func (s *Sender) newOutbox(authority *remote.Authority, v *state.View) *outbox {
	return &outbox{
		Sender:    s,
		authority: authority,
		view:      v,
		writes:    s.cfg.Store.NewBatch(),
		receipt:   Receipt{LastBatchNumber: s.cfg.Store.Number},
	}
}

// The terms of outbox.estimatedBytes.
const (
	eventBytes      = 220 // an event without its texts and its references
	referenceBytes  = 80  // its references to a licence and to an event that it corrects
	identifierBytes = 20  // what an item's licenceID needs beyond its own length
)

const (
	// reserveBytes is kept free in a batch, because hasRoomFor does not estimate the size of the next item.
	reserveBytes = 16 << 10
	// maxVersionLookups bounds outbox.versionCount.
	maxVersionLookups = statuslog.MaxEvents
)

// hasRoomFor reports whether the events of an item fit into the next batch.
func (o *outbox) hasRoomFor(it *item) bool {
	return len(o.events)+len(it.decision.Events) <= statuslog.MaxEvents &&
		o.versionCount+it.row.Version < maxVersionLookups &&
		o.estimatedBytes < statuslog.MaxBatchBytes-reserveBytes
}

// enqueue adds the events of an item to the next batch. If that is full, it is sent first. The result of an item
// without events is stored at once.
func (o *outbox) enqueue(ctx context.Context, it *item) error {
	if it.decision.Events == nil {
		return o.storeResult(ctx, it)
	}

	if !o.hasRoomFor(it) {
		if err := o.flush(ctx); err != nil {
			return err
		}
	}

	// A file needs a second officer to move to a different licence, unless the node can see that this is only a
	// higher version. The node then looks up each lower one.
	isFileOfHigherVersion := it.row.Version > 1 && it.row.LicenceSubjects != nil
	if o.authority.SecondOfficer && isFileOfHigherVersion {
		it.licenceID = o.view.RelinkIdentifier(it.row)
		o.estimatedBytes += identifierBytes + len(it.licenceID)
		o.versionCount += it.row.Version
	}

	o.items = append(o.items, *it)
	for _, e := range it.decision.Events {
		e.SourceStatusCode = rules.StatusCodeForLog(e.SourceStatusCode, o.cfg.SourceName)
		o.events = append(o.events, e)
		o.itemIndexes = append(o.itemIndexes, len(o.items)-1)
		o.estimatedBytes += eventBytes + 2*(len(e.Reason)+len(e.SourceStatusCode))
		if e.Licence != nil || e.Corrects != nil {
			o.estimatedBytes += referenceBytes
		}
	}

	return nil
}

// flush sends the queued events as the next batch, and then stores the results of their items. A dry run adds the
// events to the report instead of sending them.
func (o *outbox) flush(ctx context.Context) error {
	if o.view.Err() != nil {
		return o.view.Err() // a history may be incomplete
	}

	if len(o.items) == 0 {
		return nil
	}

	if o.cfg.IsDryRun {
		o.reportDryRunEvents()
	} else if err := o.appendBatch(ctx); err != nil {
		return err
	}

	o.sentCount += len(o.events)
	for i := range o.items {
		if err := o.storeResult(ctx, &o.items[i]); err != nil {
			return err
		}
	}

	o.items = o.items[:0]
	o.itemIndexes = o.itemIndexes[:0]
	o.events = make([]statuslog.Event, 0, len(o.events)) // a Signer may keep the old slice
	o.estimatedBytes = 0
	o.versionCount = 0
	return nil
}

// appendBatch sends the queued events under the next number, and adds them to the receipt.
func (o *outbox) appendBatch(ctx context.Context) error {
	number := o.receipt.LastBatchNumber + 1
	err := o.cfg.Session.Append(ctx, &remote.Batch{
		Number:        number,
		Events:        o.events,
		Request:       func() api.Events { return o.newEventsRequest(number) },
		GivesUpIfBusy: o.givesUpIfBusy,
	})
	if err != nil {
		return err
	}

	o.receipt.LastBatchNumber = number
	o.receipt.EventCount += len(o.events)
	return nil
}

// newEventsRequest returns the next batch in the form that the operator signs.
func (o *outbox) newEventsRequest(number uint64) api.Events {
	events := make([]api.Event, len(o.events))
	for i := range o.events {
		events[i] = o.newRequestEvent(&o.events[i], &o.items[o.itemIndexes[i]])
	}

	return api.Events{Authority: o.authority.Authority, Number: number, Events: events}
}

// newRequestEvent converts one event of an item. If the authority has a second officer, the node checks that no file
// escapes a revocation by moving to a different licence, so the result has what that check needs.
func (o *outbox) newRequestEvent(e *statuslog.Event, it *item) api.Event {
	event := api.EventFromLog(e)

	// From a file's digest, the node can find the file's earlier affirmations under every subject key.
	hasSeveralKeys := len(o.view.SubjectKeys) > 1
	if o.authority.SecondOfficer && hasSeveralKeys && e.Kind == statuslog.KindAffirmation {
		event.Subject = nil
		event.File = it.row.RangeDigest
	}

	// From the licence's identifier, it can see that the file only moves to a higher version.
	linksToRowsLicence := e.Licence != nil && slices.Contains(it.row.LicenceSubjects, *e.Licence)
	if linksToRowsLicence {
		event.Identifier = it.licenceID
	}

	return event
}

// reportDryRunEvents counts the queued events by status, and adds them to the report. A valid row whose expiry date
// has passed is shown as expired, so that the totals match the authority's own.
func (o *outbox) reportDryRunEvents() {
	if o.sentByStatus == nil {
		o.sentByStatus = map[string]int{}
	}

	now := trust.TimeOf(time.Now())
	for i := range o.items {
		row := o.items[i].row
		for _, e := range o.items[i].decision.Events {
			status := e.Status
			expiresAt := cmp.Or(e.Expires, row.ExpiresAt)
			if status == statuslog.StatusValid && !expiresAt.IsZero() && expiresAt < now {
				status = statuslog.StatusExpired
			}

			o.addLine(&rules.Row{Name: row.Name, Status: status}, 0)
			o.sentByStatus[status.String()]++
		}
	}
}

// storeResult records that the events of an item, if any, are in the log. An item from the backlog only leaves the
// backlog. Any other row stays pending, or else is reconciled or forgotten, and its line in the report is updated.
func (o *outbox) storeResult(ctx context.Context, it *item) error {
	r := it.row
	w := o.writes
	if it.isFromBacklog {
		w.Delete(state.TableBacklog, r.Key)
		return w.CommitIfLarge()
	}

	if it.isHeld || it.decision.AgreesOnAdverse(r) {
		r.LastAgreedBatch = o.receipt.LastBatchNumber
	}

	if it.staysPending() {
		w.SetRow(state.TablePending, r)
		return w.CommitIfLarge()
	}

	w.Delete(state.TablePending, r.Key)
	if it.isObsolete {
		w.Delete(state.TableReconciled, r.Key)
	} else {
		w.SetRow(state.TableReconciled, r)
	}

	if it.decision.Problem != 0 {
		w.SetRow(state.TableProblems, &rules.Row{
			Key:              r.Key,
			Name:             r.Name,
			Status:           r.Status,
			Flaw:             it.decision.Problem,
			FirstSeenPass:    r.FirstSeenPass,
			SpellingChecksum: r.SpellingChecksum,
			HasBadEffective:  r.HasBadEffective,
			HasBadChanged:    r.HasBadChanged,
			HasBadExpires:    r.HasBadExpires,
			HasEmptyName:     r.HasEmptyName,
			HasLinkedFile:    r.HasLinkedFile,
		})
	} else if o.view.LookupRow(state.TableProblems, r.Key) != nil {
		w.Delete(state.TableProblems, r.Key)
	}

	if err := errors.Join(o.view.Err(), ctx.Err()); err != nil {
		return err
	}

	return w.CommitIfLarge()
}
