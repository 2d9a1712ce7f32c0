package registry

import (
	"math"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Log is a province's complete status log, open for one request. It is the only way to read a
// status: see View.OpenLog. It is safe for concurrent use, and usable for as long as its
// StatusReader is.
type Log struct {
	Province *Province
	Standing Standing
	// Now is the time at which to fold the events. It includes every committed event, even if this
	// node's clock lags.
	Now trust.Time

	view   *View
	store  StatusReader
	budget *budget.Budget
}

// OpenLog opens a province's status log in store, which must belong to v. Each read is charged to
// workBudget, which may be nil. Refusals are those of CheckLogComplete.
func (v *View) OpenLog(
	store StatusReader,
	province trust.Province,
	now trust.Time,
	workBudget *budget.Budget,
) (Log, error) {
	if err := v.CheckLogComplete(province, now); err != nil {
		return Log{}, err
	}

	return Log{
		Province: v.Provinces[province],
		Standing: v.Standing(province, now),
		Now:      max(now, v.LatestCommandTime),
		view:     v,
		store:    store,
		budget:   workBudget,
	}, nil
}

// CheckLogComplete returns nil if this node has a province's complete log, up to the head that it
// shows. A complete log may still be old: see Log.Standing and Log.HeartbeatState. Refusals:
// UnknownProvince, and NotReady with the reason.
func (v *View) CheckLogComplete(province trust.Province, now trust.Time) error {
	_, p, err := v.Member(province)
	if err != nil {
		return err
	}

	cause := v.missingDataCause(p)
	if cause == PartNone && (!p.IsLocal || p.List == nil) { // a cluster needs no head to know its own log
		if age := p.dataAge(v.National.Policy, now); age.Freshness == Unavailable {
			cause = age.Part
		}
	}

	if cause != PartNone {
		return trust.Refuse(trust.NotReady, "this node does not have the complete status log of %s: %s",
			province, cause)
	}

	return nil
}

// CheckCanVouch returns nil if the node may sign or export what v shows. Refusal: NotReady, with
// the reason.
func (v *View) CheckCanVouch() error {
	if cause := v.missingDataCause(nil); cause != PartNone {
		return trust.Refuse(trust.NotReady, "this node cannot vouch for its registry: %s", cause)
	}

	return nil
}

// CheckNationalListFresh returns nil if v's national list may be used to judge a receipt at now. A
// newer list may have dropped the key as stolen, or suspended the province. Refusal: NotReady, with
// the reason.
func (v *View) CheckNationalListFresh(now trust.Time) error {
	if err := v.CheckCanVouch(); err != nil {
		return err
	}

	if age := v.NationalAge(now); age.Freshness != Fresh {
		return trust.Refuse(trust.NotReady, "the national list is not fresh, so it may not be the newest")
	}

	return nil
}

// missingDataCause returns the reason why this node may be missing data of a province that it once
// had or knows to exist, or PartNone. A nil province stands for all provinces.
func (v *View) missingDataCause(province *Province) EvidencePart {
	switch {
	case v.UnsupportedFormatVersion() > 0:
		return PartFormat
	case v.SplitReason != "":
		return PartClusterSplit
	case v.IsCatchingUp:
		return PartCatchingUp
	case v.Recovery != nil && !v.isRefetched(province):
		return PartRecovering
	case province == nil:
		return PartNone
	case province.BelowMinHead:
		return PartRecovering
	case province.HasDiverged:
		return PartDiverged
	}

	return PartNone
}

// isRefetched reports whether p is a remote province whose head was signed after the recovery
// began. Such a head pins everything that was lost here.
func (v *View) isRefetched(p *Province) bool {
	return p != nil &&
		!p.IsLocal &&
		p.Head != nil &&
		p.Head.Issued > v.Recovery.StartedAt+trust.Time(v.National.Policy.Skew)
}

// Events returns the events about the subjects of one credential or certificate, in log order. An
// empty authority selects all authorities. After an error the status is unknown; the error may wrap
// budget.ErrExhausted. The caller must not modify the result.
func (l *Log) Events(
	authority string,
	kind statuslog.Kind,
	subjects ...trust.Subject,
) (events []statuslog.Entry, _ error) {
	for _, subject := range subjects {
		if err := l.budget.Charge(1, budget.CostPerLookup); err != nil {
			return nil, err
		}

		entries, err := l.store.Events(l.Province.Code, authority, kind, subject)
		if err != nil {
			return nil, err
		}

		if err := l.budget.Charge(len(entries), budget.CostPerLookup); err != nil {
			return nil, err
		}

		switch {
		case len(events) == 0:
			events = entries
		case len(entries) > 0:
			events = slices.Concat(events, entries)
			statuslog.SortEntries(events)
		}
	}

	return events, nil
}

// State returns the state that one authority's entries give one subject at the time asOf. It folds
// the entries with statuslog.Fold and applies their expiry times with statuslog.State.ApplyExpiry.
// An affirmation that names a licence takes on the licence's state, unless that state is valid or
// less severe than its own. A void link leaves an otherwise valid affirmation in doubt.
func (l *Log) State(entries []statuslog.Entry, asOf trust.Time) (statuslog.State, error) {
	state := statuslog.Fold(entries, asOf)
	if state.Status != statuslog.StatusValid || state.Entry.Kind != statuslog.KindAffirmation {
		return state.ApplyExpiry(asOf), nil
	}

	// A link says what the file has always been, so the latest one applies to earlier times too.
	latestState := statuslog.Fold(entries, math.MaxInt64)
	state.Licence = latestState.Licence
	state.VoidLinkEntry = latestState.VoidLinkEntry
	if state.Licence != nil {
		licenceEvents, err := l.Events(state.Entry.Authority, statuslog.KindCredential, *state.Licence)
		if err != nil {
			return statuslog.State{}, err
		}

		licenceState := statuslog.Fold(licenceEvents, asOf).ApplyExpiry(asOf)
		licenceState.Licence = state.Licence
		if severity(licenceState) >= max(severity(state.ApplyExpiry(asOf)), severityUndecided) {
			return licenceState, nil
		}
	}

	if state = state.ApplyExpiry(asOf); state.Status == statuslog.StatusValid && state.VoidLinkEntry != nil {
		state.Status = statuslog.StatusInDoubt
		state.Since = state.VoidLinkEntry.Recorded
		state.Entry = state.VoidLinkEntry
	}

	return state, nil
}

// The results of severity, from least to most severe.
const (
	severityInForce = iota
	severityUndecided
	severitySuspended // if the data is old, the suspension may have been lifted
	severityNotInForce
)

// severity orders the states of an affirmation and its licence, so that a transfer of the licence
// does not hide that the file is no longer in force.
func severity(s statuslog.State) int {
	switch s.Status {
	case 0, statuslog.StatusValid:
		return severityInForce
	case statuslog.StatusTransferred, statuslog.StatusOther, statuslog.StatusInDoubt:
		return severityUndecided
	case statuslog.StatusSuspended:
		return severitySuspended
	}

	return severityNotInForce
}

// DisputedSince returns the start time of the dispute about a credential that is open at the time
// asOf, or zero if no dispute is open.
func (l *Log) DisputedSince(subjects []trust.Subject, asOf trust.Time) (trust.Time, error) {
	entries, err := l.Events(statuslog.DisputeAuthority, statuslog.KindDispute, subjects...)
	return statuslog.DisputedSince(entries, asOf), err
}
