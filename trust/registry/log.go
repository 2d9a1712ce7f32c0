package registry

import (
	"math"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Log is a province's complete status log, open for one request. It is the only way to read a
// status: see View.Log. It is safe for concurrent use, and usable as long as its StatusReader.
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

// Log opens a province's status log in store, which must belong to v. Each read is charged to b,
// which may be nil. Refusals are those of CheckLog.
func (v *View) Log(store StatusReader, code trust.Province, now trust.Time, b *budget.Budget) (Log, error) {
	if err := v.CheckLog(code, now); err != nil {
		return Log{}, err
	}

	return Log{
		Province: v.Provinces[code],
		Standing: v.Standing(code, now),
		Now:      max(now, v.Newest),
		view:     v,
		store:    store,
		budget:   b,
	}, nil
}

// CheckLog returns nil if this node has a province's log completely, up to the head that it shows.
// A complete log may still be old: see Log.Standing and Log.Heartbeat. Refusals: UnknownProvince,
// and NotReady with the reason.
func (v *View) CheckLog(code trust.Province, now trust.Time) error {
	_, p, err := v.Member(code)
	if err != nil {
		return err
	}

	part := v.gap(p)
	if part == PartNone && (!p.Local || p.List == nil) { // a cluster needs no head to know its own log
		if age := p.ownAge(v.National.Policy, now); age.Freshness == Unavailable {
			part = age.Part
		}
	}

	if part != PartNone {
		return trust.Refuse(trust.NotReady, "this node has no complete status log of %s: %s", code, part)
	}

	return nil
}

// CheckState returns nil if the node may sign or export what v shows. Refusal: NotReady, with the
// reason.
func (v *View) CheckState() error {
	if part := v.gap(nil); part != PartNone {
		return trust.Refuse(trust.NotReady, "this node cannot vouch for its registry: %s", part)
	}

	return nil
}

// CheckNational returns nil if v's national list may judge a receipt at now. A newer list may have
// dropped the key as stolen, or suspended the province. Refusal: NotReady, with the reason.
func (v *View) CheckNational(now trust.Time) error {
	if err := v.CheckState(); err != nil {
		return err
	}

	if age := v.NationalAge(now); age.Freshness != Fresh {
		return trust.Refuse(trust.NotReady, "the national list is not fresh, so it may not be the newest")
	}

	return nil
}

// gap returns why this node may lack data of p that it once had or knows to exist, or PartNone. A
// nil p stands for all provinces.
func (v *View) gap(p *Province) Part {
	switch {
	case v.UnreadFormat() > 0:
		return PartFormat
	case v.Split != "":
		return PartSplit
	case v.CatchingUp:
		return PartCatchingUp
	case v.Recovering != nil && !v.fetchedAgain(p):
		return PartRecovering
	case p == nil:
		return PartNone
	case p.BelowMinHead:
		return PartRecovering
	case p.Diverged:
		return PartDiverged
	}

	return PartNone
}

// fetchedAgain reports whether another province signed its head after the recovery began. That head
// pins all that was lost here.
func (v *View) fetchedAgain(p *Province) bool {
	return p != nil &&
		!p.Local &&
		p.Head != nil &&
		p.Head.Issued > v.Recovering.Since+trust.Time(v.National.Policy.Skew)
}

// Events returns the events about the subjects of one credential or certificate, in log order. An
// empty authority selects all authorities. After an error the status is unknown; it may wrap
// budget.ErrSpent. The caller must not modify the result.
func (l *Log) Events(
	authority string,
	kind statuslog.Kind,
	subjects ...trust.Subject,
) (all []statuslog.Entry, _ error) {
	for _, subject := range subjects {
		if err := l.budget.Charge(1, budget.Lookup); err != nil {
			return nil, err
		}

		entries, err := l.store.Events(l.Province.Code, authority, kind, subject)
		if err == nil {
			err = l.budget.Charge(len(entries), budget.Lookup)
		}

		switch {
		case err != nil:
			return nil, err
		case len(all) == 0:
			all = entries
		case len(entries) > 0:
			all = slices.Concat(all, entries)
			statuslog.SortEntries(all)
		}
	}

	return all, nil
}

// State returns what one authority's entries about one subject say at a time. Beyond
// statuslog.Fold, its ends are judged (statuslog.State.At), and an affirmation that names a licence
// has that licence's state unless that is valid or milder than its own. A void link leaves
// an otherwise valid affirmation in doubt.
func (l *Log) State(entries []statuslog.Entry, at trust.Time) (statuslog.State, error) {
	state := statuslog.Fold(entries, at)
	if state.Status != statuslog.StatusValid || state.Entry.Kind != statuslog.KindAffirmation {
		return state.At(at), nil
	}

	// A link says what the file has always been, so the latest one applies to earlier times too.
	last := statuslog.Fold(entries, math.MaxInt64)
	state.Licence = last.Licence
	state.VoidLink = last.VoidLink
	if state.Licence != nil {
		ofLicence, err := l.Events(state.Entry.Authority, statuslog.KindCredential, *state.Licence)
		if err != nil {
			return statuslog.State{}, err
		}

		linked := statuslog.Fold(ofLicence, at).At(at)
		linked.Licence = state.Licence
		if gravity(linked) >= max(gravity(state.At(at)), undecided) {
			return linked, nil
		}
	}

	if state = state.At(at); state.Status == statuslog.StatusValid && state.VoidLink != nil {
		state.Status = statuslog.StatusInDoubt
		state.Since = state.VoidLink.Recorded
		state.Entry = state.VoidLink
	}

	return state, nil
}

// The results of gravity, from the mildest.
const (
	inForce = iota
	undecided
	suspended // in old data it may have been lifted
	notInForce
)

// gravity orders the states of an affirmation and its licence, so that a transfer of the licence
// does not hide the end of the file.
func gravity(s statuslog.State) int {
	switch s.Status {
	case 0, statuslog.StatusValid:
		return inForce
	case statuslog.StatusTransferred, statuslog.StatusOther, statuslog.StatusInDoubt:
		return undecided
	case statuslog.StatusSuspended:
		return suspended
	}

	return notInForce
}

// DisputedSince returns the start of the dispute about a credential that is open at time at. It
// returns zero if there is none.
func (l *Log) DisputedSince(subjects []trust.Subject, at trust.Time) (trust.Time, error) {
	entries, err := l.Events(statuslog.DisputeAuthority, statuslog.KindDispute, subjects...)
	return statuslog.DisputedSince(entries, at), err
}
