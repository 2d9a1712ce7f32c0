package connector

import (
	"cmp"
	"context"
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
func (o *outbox) leavesWronglyValid(it *item, now trust.Time) bool {
	e := &it.event
	current := new(o.view.historyOf(e.Kind, e.Subject)).state().ApplyExpiry(now)
	isFirstAffirmation := e.Kind == statuslog.KindAffirmation && current.Entry == nil
	if it.hasInterimStatus || isFirstAffirmation || current.Status != statuslog.StatusValid {
		return false
	}

	heartbeatOverdueAt := now + trust.Time(o.authority.Interval)
	expiresSooner := ended(e.Expires, heartbeatOverdueAt) && e.Expires < cmp.Or(current.Expires, statuslog.NoExpiry)
	addsLink := e.Licence != nil // until then, the licence's status does not reach the file
	return e.Status != statuslog.StatusValid || expiresSooner || addsLink
}

// sendInterimStatuses gives the status "other" to each valid licence whose final status needs
// approval, which makes that one licence indeterminate. It must be called before the items are
// proposed, because a later event would make the proposal outdated.
//
// These events count towards the daily allowance. If the node refuses them for that reason, the
// licences stay valid, and the heartbeat is withheld instead.
func (o *outbox) sendInterimStatuses(ctx context.Context, items []item) error {
	now := trust.TimeOf(time.Now())
	code := codeInLog(sourceStatusCode(Unapproved.String()), o.cfg.Name)

	var interimItems []item
	var coveredItems []*item
	for i := range items {
		it := &items[i]
		if !it.event.Status.IsFinal() || !o.leavesWronglyValid(it, now) {
			continue
		}

		h := o.view.historyOf(it.event.Kind, it.event.Subject)
		e, problem := eventFor(&row{key: it.row.key, status: statuslog.StatusOther, word: code}, h, h.state(), now)
		if problem != HistoryFull {
			interimItems = append(interimItems, item{event: *e, row: it.row})
			coveredItems = append(coveredItems, it)
		}
	}

	if len(interimItems) == 0 || o.view.err != nil {
		return o.view.err
	}

	err := o.append(ctx, interimItems)
	if hasCode(err, state.ApprovalRequired) {
		return nil
	} else if err != nil {
		return err
	}

	for _, it := range coveredItems {
		it.hasInterimStatus = true
		it.row.batch = o.number // so that a corrected row may lift the status; see mayReplace
	}

	return nil
}
