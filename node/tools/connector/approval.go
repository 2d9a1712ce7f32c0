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

	// A file with an adverse status keeps it until these terms are approved; see wouldReinstateTooEarly.
	affirmsAdverseTerms := e.Kind == statuslog.KindAffirmation && o.hasAdverseTerms(item.row, e, now)
	if affirmsAdverseTerms && new(o.view.rowHistory(item.row)).foldState().Status != statuslog.StatusValid {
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
		// A renewal whose date was mistyped at first waits like any other, with the old date in force.
		isCorrectedRenewal := standsForAdverseTerms(logState.Entry) && e.Expires > logState.StatedExpiry()
		return logState.StatedExpiry() == e.Expires || isCorrectedRenewal
	}

	hasRoomForDate := statuslog.HistoryLength(history) < statuslog.MaxHistory-2
	return hasRoomForDate && interval > 0 && e.Expires > now+interval+24*3600
}

// wouldReinstateTooEarly reports whether statusEvent reinstates a file, while an affirmation that
// needs approval has adverse terms. The file would be valid until the approval. Either event may be nil.
func (o *outbox) wouldReinstateTooEarly(r *row, statusEvent, affirmation *statuslog.Event, now trust.Time) bool {
	if o.proposalStatusByID == nil || statusEvent == nil || affirmation == nil {
		return false
	}

	reinstatesFile := statusEvent.Kind == statuslog.KindFile && statusEvent.Status == statuslog.StatusValid
	return reinstatesFile && o.hasAdverseTerms(r, affirmation, now) && o.needsApproval(affirmation)
}

// needsApproval reports whether e needs a second officer even within the daily allowance.
func (o *outbox) needsApproval(e *statuslog.Event) bool {
	return state.NeedsApproval(*e, o.view.historyOf(e.Kind, e.Subject).entries, len(o.authority.subjectKeys))
}

// hasAdverseTerms reports whether e, an event of r, has the status valid but would not leave its
// subject valid: the expiry date has passed, or e links a file to a licence that is not valid.
func (o *outbox) hasAdverseTerms(r *row, e *statuslog.Event, now trust.Time) bool {
	switch {
	case e.Status != statuslog.StatusValid:
		return false
	case hasExpired(r.expiresAt, now):
		return true
	case e.Licence == nil:
		return false
	}

	licenceState := new(o.view.historyOf(statuslog.KindCredential, *e.Licence)).foldState()
	return licenceState.ApplyExpiry(now).Status != statuslog.StatusValid
}

// needsInterimStatus reports whether a licence is valid only because the item awaits approval.
func (o *outbox) needsInterimStatus(item *outboxItem, now trust.Time) bool {
	endsValidity := item.event.Status.IsFinal() || o.hasAdverseTerms(item.row, &item.event, now)
	return endsValidity && o.leavesWronglyValid(item, now)
}

// unapprovedTermsCode is the source status of an interim status that stands for adverse terms.
const unapprovedTermsCode = "unapproved-terms"

// standsForAdverseTerms reports whether e, which may be nil, is an interim status for adverse terms.
func standsForAdverseTerms(e *statuslog.Entry) bool {
	return e != nil && e.SourceStatusCode == connectorStatusCode(unapprovedTermsCode)
}

// newInterimEvent returns the interim status for the item, or nil if the history has no room for it.
func (o *outbox) newInterimEvent(item *outboxItem, now trust.Time) *statuslog.Event {
	interimRow := row{key: item.row.key, status: statuslog.StatusOther}
	code := ProblemUnapproved.String()
	if !item.event.Status.IsFinal() {
		code = unapprovedTermsCode
		interimRow.effectiveAt = item.event.Effective // a later status would outlast the approved event
	}

	interimRow.sourceStatus = statusCodeForLog(connectorStatusCode(code), o.cfg.SourceName)
	h := o.view.rowHistory(item.row)
	e, problem := newStatusEvent(&interimRow, h, h.foldState(), now)
	if problem == ProblemHistoryFull {
		return nil
	}

	return e
}

// sendInterimStatuses gives the status "other" to each valid licence whose final status or adverse
// terms need approval, which makes that one licence indeterminate. It must be called before the items
// are proposed, because a later event would make the proposal outdated.
//
// These events count towards the daily allowance. If the node refuses them for that reason, the
// licences stay valid, and the heartbeat is withheld instead.
func (o *outbox) sendInterimStatuses(ctx context.Context, items []outboxItem) error {
	now := trust.TimeOf(time.Now())

	var interimItems []outboxItem
	var coveredItems []*outboxItem
	for i := range items {
		item := &items[i]
		if !o.needsInterimStatus(item, now) {
			continue
		}

		if e := o.newInterimEvent(item, now); e != nil {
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
		o.isInterimRefused = true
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

// needsLateInterimStatus reports whether an item that is already proposed should get an interim status
// now. Its terms may have become adverse meanwhile, or its licence may be valid again after an interim
// status, or after an adverse status that made an interim status unnecessary.
//
// A late interim status can make the proposal outdated, so the final statuses and first expiry dates of
// a load that exceeded the allowance get none.
func (o *outbox) needsLateInterimStatus(item *outboxItem) bool {
	if o.isInterimRefused || !o.needsInterimStatus(item, trust.TimeOf(time.Now())) {
		return false
	}

	if !item.event.Status.IsFinal() && o.needsApproval(&item.event) {
		return true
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

// maxInterimBatch keeps a batch of late interim statuses far below the limits of a batch.
const maxInterimBatch = 100

// flushInterimQueue sends late interim statuses. It proposes nothing, because an earlier proposal holds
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
