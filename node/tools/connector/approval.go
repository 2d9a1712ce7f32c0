package connector

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A province may require a second officer to approve final statuses, changes of an expiry date, and
// all changes beyond a daily allowance. Approval can take days, and withholding the heartbeat for
// that long would make all of the authority's licences indeterminate. So the connector withholds the
// heartbeat only while a waiting change could leave a licence wrongly valid.

// leavesWronglyValid reports whether a licence could wrongly pass under the next heartbeat as long
// as the item is not in the log. That is never true of a first affirmation, a renewal or a
// reinstatement.
func (o *outbox) leavesWronglyValid(item *outboxItem, now trust.Time) bool {
	e := &item.event
	logState := new(o.view.historyOf(e.Kind, e.Subject)).foldState().ApplyExpiry(now)
	isFirstAffirmation := e.Kind == statuslog.KindAffirmation && logState.Entry == nil
	if item.hasInterimStatus || isFirstAffirmation || logState.Status != statuslog.StatusValid {
		return false
	}

	heartbeatOverdueAt := now + trust.Time(o.authority.Interval)
	expiresSooner := hasExpired(e.Expires, heartbeatOverdueAt) &&
		e.Expires < cmp.Or(logState.Expires, statuslog.NoExpiry)
	addsLink := e.Licence != nil // until then, the licence's status does not reach the file
	return e.Status != statuslog.StatusValid || expiresSooner || addsLink
}

// canOmitExpiry reports whether e reinstates a licence, and can do so without its expiry date, which
// would need approval. That is so if history already has the date, or if it has none and a later
// comparison must write the date in time for a heartbeat. interval is the heartbeat interval, or 0.
func canOmitExpiry(e *statuslog.Event, history []statuslog.Entry, interval, now trust.Time) bool {
	if e.Kind != statuslog.KindCredential || e.Status != statuslog.StatusValid || e.Expires.IsZero() {
		return false
	}

	logState := statuslog.Fold(history, math.MaxInt64)
	isReinstatement := logState.Entry != nil && logState.Status != statuslog.StatusValid
	if !isReinstatement || slices.ContainsFunc(history, func(entry statuslog.Entry) bool { return entry.Void }) {
		return false
	}

	if logState.ExpiryEntry != nil {
		return logState.StatedExpiry() == e.Expires
	}

	hasRoomForDate := statuslog.HistoryLength(history) < statuslog.MaxHistory-2
	return hasRoomForDate && interval > 0 && e.Expires > now+interval+24*3600
}

// wouldReinstateTooEarly reports whether statusEvent reinstates a file, while an affirmation that
// needs approval makes the file expire or links it to a licence that is not valid. The file would be
// valid until the approval. Either event may be nil.
func (o *outbox) wouldReinstateTooEarly(r *row, statusEvent, affirmation *statuslog.Event, now trust.Time) bool {
	if o.proposalStatusByID == nil || statusEvent == nil || affirmation == nil {
		return false
	}

	reinstatesFile := statusEvent.Kind == statuslog.KindFile && statusEvent.Status == statuslog.StatusValid
	if !reinstatesFile {
		return false
	}

	if !hasExpired(r.expiresAt, now) && !o.linksToAdverseLicence(affirmation, now) {
		return false
	}

	history := o.view.historyOf(affirmation.Kind, affirmation.Subject).entries
	return state.NeedsApproval(*affirmation, history, len(o.authority.subjectKeys))
}

// linksToAdverseLicence reports whether an affirmation links its file to a licence that is not valid.
func (o *outbox) linksToAdverseLicence(affirmation *statuslog.Event, now trust.Time) bool {
	if affirmation.Licence == nil {
		return false
	}

	logState := new(o.view.historyOf(statuslog.KindCredential, *affirmation.Licence)).foldState()
	return logState.ApplyExpiry(now).Status != statuslog.StatusValid
}

// sendInterimStatuses gives the status "other" to each valid licence whose final status needs
// approval, which makes that one licence indeterminate. It must be called before the items are
// proposed, because a later event would make the proposal outdated.
//
// These events count towards the daily allowance. If the node refuses them for that reason, the
// licences stay valid, and the heartbeat is withheld instead.
func (o *outbox) sendInterimStatuses(ctx context.Context, items []outboxItem) error {
	now := trust.TimeOf(time.Now())
	code := statusCodeForLog(connectorStatusCode(ProblemUnapproved.String()), o.cfg.SourceName)

	var interimItems []outboxItem
	var coveredItems []*outboxItem
	for i := range items {
		item := &items[i]
		if !item.event.Status.IsFinal() || !o.leavesWronglyValid(item, now) {
			continue
		}

		h := o.view.historyOf(item.event.Kind, item.event.Subject)
		e, problem := newStatusEvent(
			&row{key: item.row.key, status: statuslog.StatusOther, sourceStatus: code},
			h,
			h.foldState(),
			now,
		)
		if problem != ProblemHistoryFull {
			interimItems = append(interimItems, outboxItem{event: *e, row: item.row})
			coveredItems = append(coveredItems, item)
		}
	}

	if o.view.err != nil {
		return o.view.err
	}

	if len(interimItems) == 0 {
		return nil
	}

	err := o.appendBatch(ctx, interimItems)
	if hasProblemCode(err, state.ApprovalRequired) {
		return nil
	} else if err != nil {
		return err
	}

	for _, item := range coveredItems {
		item.hasInterimStatus = true
		// So that a corrected row may lift the status; see replacementProblem.
		item.row.lastAgreedBatch = o.lastBatchNumber
	}

	return nil
}

// hasLostInterimStatus reports whether the item is a final status, and its licence is valid again
// after an interim status, or after an adverse status that made an interim status unnecessary. Unless
// the licence now gets an interim status, the heartbeat has to be withheld.
func (o *outbox) hasLostInterimStatus(item *outboxItem) bool {
	if !item.event.Status.IsFinal() || !o.leavesWronglyValid(item, trust.TimeOf(time.Now())) {
		return false
	}

	h := o.view.historyOf(item.event.Kind, item.event.Subject)
	return slices.ContainsFunc(h.entries, func(e statuslog.Entry) bool { return e.Status != statuslog.StatusValid })
}

func (o *outbox) enqueueInterimStatus(ctx context.Context, item outboxItem) error {
	o.interimQueue.items = append(o.interimQueue.items, item)
	if len(o.interimQueue.items) < maxInterimBatch {
		return nil
	}

	return o.flushInterimQueue(ctx)
}

// maxInterimBatch keeps a batch of repeated interim statuses far below the limits of a batch.
const maxInterimBatch = 100

// flushInterimQueue repeats interim statuses. It proposes nothing, because an earlier proposal holds
// each item back.
func (o *outbox) flushInterimQueue(ctx context.Context) error {
	items := o.interimQueue.items
	o.interimQueue.items = nil

	if err := o.sendInterimStatuses(ctx, items); err != nil {
		return err
	}

	for i := range items {
		if err := o.onItemDone(&items[i], o.proposalProblem(&items[i])); err != nil {
			return err
		}
	}

	return nil
}
