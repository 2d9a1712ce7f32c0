package statuslog

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// NoEnd, 9999-12-31T23:59:59Z, is the Expires of a valid event that renews a licence as 长期. An
// event without Expires keeps the earlier end.
const NoEnd = maxTime

// A State is the status of one subject at one time, according to one authority.
type State struct {
	// zero: no event is effective yet
	Status Status
	// effective time of the deciding event
	Since trust.Time
	// only a correction reverses it
	Final bool
	// it has more than one final event, so one correction does not reverse it
	Several bool
	// of the deciding final event, or else of the latest affirmation or valid event that has one;
	// zero: 长期 or unknown
	Expires trust.Time
	// the deciding event, in the slice passed to Fold; nil if Status is zero
	Entry *Entry

	// LastEnd is the valid event whose end counts unless the status is final, or nil. It may state
	// that there is no end.
	LastEnd *Entry
	// VoidEnd is the unsettled void entry with the earliest end, if that precedes Expires and the
	// subject is valid or has no status. At applies it.
	VoidEnd *Entry
	// Successor is named by the last 转出 or re-issue, and is cleared when the subject becomes
	// valid again.
	Successor *Link
	// Licence is taken from the last affirmation that names one. A later one without a licence
	// does not undo the link.
	Licence *trust.Subject
	// VoidLink is the first void entry that names another licence, and that no later link has
	// replaced. It leaves the file in doubt, but does not change Status.
	VoidLink *Entry
}

// Fold returns the state at time at. The entries must be in log order, must count (see Counter) or
// be void, and must share authority, kind and subject.
//
// An event applies from its effective time; its recorded time is ignored. A final event prevails
// unless a later event corrects it. Otherwise a later event replaces an earlier one. A backdated
// event is the exception: it applies only if it ends a valid status. So a late 有效 does not lift a
// newer 暂扣, but a backdated 暂扣 applies. docs/spec.md has the full rule.
//
// A subject that would be valid or without a status is StatusInDoubt if it has an adverse void
// entry that the valid event does not settle. Fold does not judge whether an end has passed;
// State.At does.
func Fold(entries []Entry, at trust.Time) State {
	var (
		final        *Entry // the earliest final event (rule L7)
		standing     *Entry // the event that decides if none is final (rule L8)
		theft        *Entry // the last revocation of a certificate or a seal (rule L7)
		lastEnd      *Entry // the event that gives the end (rule L9)
		lastLink     *Entry // the last affirmation that names a licence
		successor    *Link
		severalFinal bool
	)

	reversed := corrected(entries, at)
	for i := range entries {
		e := &entries[i]
		if e.Effective > at || e.Void || reversed[i] {
			continue // rules L5, L10 and L6
		}

		if e.statesEnd() && (lastEnd == nil || e.Effective >= lastEnd.Effective) {
			lastEnd = e
		}

		if e.Licence != nil {
			lastLink = e
		}

		switch {
		case e.Status.Final():
			severalFinal = final != nil
			if final == nil || e.Effective < final.Effective {
				final = e
			}

			// only this status stops backdated signatures
			if (e.Kind == KindCertificate || e.Kind == KindSeal) && e.Status == StatusRevoked {
				theft = e
			}
		case standing != nil && standing.overflows():
			// e is under another subject key, and the unread events may have a final one
			continue
		case standing == nil || e.overflows() || e.replaces(standing):
			standing = e
			if e.Status == StatusValid && final == nil {
				successor = nil
			}
		default:
			continue // a backdated event without effect, so its successor does not count either
		}

		if e.Successor != nil {
			successor = e.Successor
		}
	}

	state := State{
		Several:   severalFinal,
		LastEnd:   lastEnd,
		Successor: successor,
		VoidLink:  voidLink(entries, lastLink, standing),
	}
	if lastLink != nil {
		state.Licence = lastLink.Licence
	}

	if lastEnd != nil && lastEnd.Expires != NoEnd {
		state.Expires = lastEnd.Expires
	}

	deciding := standing
	if final != nil {
		deciding = final
		state.Final = true
		state.Expires = final.Expires
	}

	if deciding != nil {
		state.Status = deciding.Status
		state.Since = deciding.Effective
		state.Entry = deciding
	}

	// A key can be stolen after its orderly end. Since remains the time of that end (rule L7).
	if theft != nil && final.Status != StatusRevoked {
		state.Status = StatusRevoked
		state.Entry = theft
	}

	// Void events matter only where the subject could otherwise pass (rule L10).
	if state.Status == 0 || state.Status == StatusValid {
		if void := unsettled(entries, deciding, at); void != nil {
			state.Status = StatusInDoubt
			state.Since = void.Effective
			state.Entry = void
		} else {
			state.VoidEnd = voidEnd(entries, lastEnd, state.Expires, at)
		}
	}

	return state
}

// replaces reports whether e decides in place of an event that was logged before it. Neither is
// final. A backdated event does so only if it ends a valid status (rule L8).
func (e *Entry) replaces(earlier *Entry) bool {
	return e.Effective >= earlier.Effective || (earlier.Status == StatusValid && e.Status != StatusValid)
}

// At returns s with its ends judged at time at. A valid subject is StatusExpired after Expires, and
// otherwise StatusInDoubt after a void end.
func (s State) At(at trust.Time) State {
	switch {
	case s.Status == StatusValid && !s.Expires.IsZero() && at > s.Expires:
		s.Status = StatusExpired
		s.Since = s.Expires + 1
	case s.VoidEnd != nil && at > s.VoidEnd.Expires:
		s.Status = StatusInDoubt
		s.Since = s.VoidEnd.Expires + 1
		s.Entry = s.VoidEnd
	}

	return s
}

// Doubt returns the void entry that leaves the subject in doubt, now or after its end.
// It returns nil if there is none.
func (s State) Doubt() *Entry {
	switch s.Status {
	case StatusInDoubt:
		return s.Entry
	case 0, StatusValid:
		return cmp.Or(s.VoidEnd, s.VoidLink)
	}

	return nil
}

// voidLink returns State.VoidLink. lastLink has the link that counts, and standing the status.
// Either may be nil.
func voidLink(entries []Entry, lastLink, standing *Entry) *Entry {
	if standing == nil {
		return nil // a file that is not affirmed is not valid anyway
	}

	for i := range entries {
		e := &entries[i]
		if !e.Void || e.Licence == nil {
			continue
		}

		isSettled := lastLink != nil && (lastLink.hasLinkOf(e) || lastLink.follows(e))
		if !isSettled {
			return e
		}
	}

	return nil
}

// voidEnd returns State.VoidEnd. lastEnd is the entry that states the end that counts, or nil. end
// is that end, or zero.
func voidEnd(entries []Entry, lastEnd *Entry, end, at trust.Time) (first *Entry) {
	for i := range entries {
		e := &entries[i]
		if !e.Void || !e.Limits() || e.Effective > at {
			continue
		}

		if lastEnd == nil && e.Kind == KindAffirmation {
			continue // a file that is not affirmed is not valid anyway
		}

		isSettled := lastEnd != nil && lastEnd.Settles(e)
		endsSooner := end.IsZero() || e.Expires < end
		if !isSettled && endsSooner {
			first = e
			end = e.Expires
		}
	}

	return first
}

// unsettled returns the first adverse void entry that is effective at time at and that valid, which
// may be nil, does not settle.
func unsettled(entries []Entry, valid *Entry, at trust.Time) *Entry {
	for i := range entries {
		e := &entries[i]
		if !e.Void || e.Status == StatusValid || e.Effective > at {
			continue
		}

		if valid == nil || !valid.Settles(e) {
			return e
		}
	}

	return nil
}

// Uncorrected returns the entries that no correction has reversed by time at. Folded at an earlier
// time, they give the status as it should have been. The result may be entries itself.
func Uncorrected(entries []Entry, at trust.Time) []Entry {
	reversed := corrected(entries, at)
	if reversed == nil {
		return entries
	}

	var kept []Entry
	for i := range entries {
		if !reversed[i] {
			kept = append(kept, entries[i])
		}
	}

	return kept
}

// corrected marks the entries that are reversed by a correction effective at time at. A correction
// reverses only an earlier entry with the same authority, kind and subject. Correcting a correction
// does not restore the original entry (rule L6).
func corrected(entries []Entry, at trust.Time) map[int]bool {
	var marked map[int]bool
	for i := range entries {
		c := &entries[i]
		if c.Corrects == nil || c.Void || c.Effective > at {
			continue
		}

		j, _ := slices.BinarySearchFunc(entries[:i], *c.Corrects, func(e Entry, ref EventRef) int {
			return e.Ref.Compare(ref)
		})

		for j < i && entries[j].Void { // a leaf that an epoch truncated may share its position with one that counts
			j++
		}

		if j == i || entries[j].Ref != *c.Corrects {
			continue
		}

		if e := &entries[j]; e.Authority == c.Authority && e.Kind == c.Kind && e.Subject == c.Subject {
			if marked == nil {
				marked = map[int]bool{}
			}

			marked[j] = true
		}
	}

	return marked
}
