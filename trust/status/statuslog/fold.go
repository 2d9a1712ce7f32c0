package statuslog

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// NoExpiry, 9999-12-31T23:59:59Z, is the Expires of a valid event that declares a licence or a file
// permanent (长期). An affirmation without Expires says that the date is unknown. Any other event
// without Expires keeps the previous expiry date.
const NoExpiry = maxTime

// A State is the status of one subject at one time, according to one authority.
type State struct {
	// Status is zero if no event has taken effect yet.
	Status Status
	// Since is the effective time of the deciding event.
	Since trust.Time
	// IsFinal is true if only a correction can reverse the status.
	IsFinal bool
	// HasMultipleFinal is true if the subject has more than one final event, so that one correction
	// does not reverse the status.
	HasMultipleFinal bool
	// NeedsRestating is true if a licence is final under only some of its subjects. It is set by
	// restate.Resolve, and never by Fold.
	NeedsRestating bool
	// HasSeveralCauses is true if the adverse events since the subject was last valid, apart from
	// final ones, differ in their source status codes. That includes backdated events.
	HasSeveralCauses bool
	// Expires is the expiry date of the deciding final event, or else of the latest affirmation or
	// valid event that has one. Zero means 长期 (permanent) or unknown; see StatedExpiry.
	Expires trust.Time
	// Entry points to the deciding event in the slice passed to Fold. It is nil if Status is zero.
	Entry *Entry

	// ExpiryEntry is the valid event whose expiry date applies unless the status is final, or nil.
	// The event may state that the subject never expires.
	ExpiryEntry *Entry
	// VoidExpiryEntry is the unsettled void entry with the earliest expiry date, if that date
	// precedes Expires and the subject is valid or has no status. ApplyExpiry takes it into
	// account.
	VoidExpiryEntry *Entry
	// Successor is named by the last 转出 or re-issue, and is cleared when the subject becomes
	// valid again.
	Successor *Link
	// Licence is taken from the last affirmation that names one. A later affirmation without a
	// licence does not undo the link.
	Licence *trust.Subject
	// VoidLinkEntry is the first void entry that names a different licence, and that no later link
	// has replaced. It leaves the file in doubt, but does not change Status.
	VoidLinkEntry *Entry
}

// Fold returns the subject's state at asOf. The entries must be in log order, must count (see
// Counter) or be void, and must share authority, kind and subject.
//
// An event applies from its effective time; its recorded time is ignored. A final event prevails
// unless a later event corrects it. Otherwise a later event replaces an earlier one. A backdated
// event is the exception: it applies only if it ends a valid status. So a late 有效 does not lift a
// newer 暂扣, but a backdated 暂扣 applies. docs/spec.md has the full rule.
//
// A subject that would be valid or without a status is StatusInDoubt if it has an adverse void
// entry that the valid event does not settle. Fold does not judge whether an expiry date has
// passed; State.ApplyExpiry does.
func Fold(entries []Entry, asOf trust.Time) State {
	var (
		finalEntry       *Entry // the earliest final event (rule L7)
		currentEntry     *Entry // the event that decides if none is final (rule L8)
		lastRevocation   *Entry // of a certificate or a seal (rule L7)
		expiryEntry      *Entry // the event that sets the expiry date (rule L9)
		lastLicenceLink  *Entry // the last affirmation that names a licence
		successor        *Link
		hasMultipleFinal bool
		hasSeveralCauses bool
	)

	isCorrected := correctedIndexes(entries, asOf)
	for i := range entries {
		e := &entries[i]
		if e.Effective > asOf || e.Void || isCorrected[i] {
			continue // rules L5, L10 and L6
		}

		if e.statesExpiry() && (expiryEntry == nil || e.replacesExpiry(expiryEntry)) {
			expiryEntry = e
		}

		if e.Licence != nil {
			lastLicenceLink = e
		}

		if currentEntry != nil && currentEntry.Status != StatusValid && e.Status != StatusValid && !e.Status.IsFinal() {
			hasSeveralCauses = hasSeveralCauses || e.SourceStatusCode != currentEntry.SourceStatusCode
		}

		switch {
		case e.Status.IsFinal():
			hasMultipleFinal = finalEntry != nil
			if finalEntry == nil || e.Effective < finalEntry.Effective {
				finalEntry = e
			}

			// Only this status rules out backdated signatures.
			if (e.Kind == KindCertificate || e.Kind == KindSeal) && e.Status == StatusRevoked {
				lastRevocation = e
			}
		case currentEntry != nil && currentEntry.isOverflowMarker():
			// e is under a different subject key, and the unread events may include a final event.
			continue
		case currentEntry == nil || e.isOverflowMarker() || e.replaces(currentEntry):
			currentEntry = e
			hasSeveralCauses = hasSeveralCauses && e.Status != StatusValid
			if e.Status == StatusValid && finalEntry == nil {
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
		HasMultipleFinal: hasMultipleFinal,
		HasSeveralCauses: hasSeveralCauses,
		ExpiryEntry:      expiryEntry,
		Successor:        successor,
		VoidLinkEntry:    findVoidLink(entries, lastLicenceLink, currentEntry),
	}
	if lastLicenceLink != nil {
		state.Licence = lastLicenceLink.Licence
	}

	if expiryEntry != nil && expiryEntry.Expires != NoExpiry {
		state.Expires = expiryEntry.Expires
	}

	decidingEntry := currentEntry
	if finalEntry != nil {
		decidingEntry = finalEntry
		state.IsFinal = true
		state.Expires = finalEntry.Expires
	}

	if decidingEntry != nil {
		state.Status = decidingEntry.Status
		state.Since = decidingEntry.Effective
		state.Entry = decidingEntry
	}

	// A key can be compromised after its orderly retirement. Since remains the time of the
	// retirement (rule L7).
	if lastRevocation != nil && finalEntry.Status != StatusRevoked {
		state.Status = StatusRevoked
		state.Entry = lastRevocation
	}

	// Void events matter only where the subject could otherwise pass (rule L10).
	if state.Status == 0 || state.Status == StatusValid {
		if voidEntry := findUnsettledVoid(entries, decidingEntry, asOf); voidEntry != nil {
			state.Status = StatusInDoubt
			state.Since = voidEntry.Effective
			state.Entry = voidEntry
		} else {
			state.VoidExpiryEntry = findVoidExpiry(entries, expiryEntry, state.Expires, asOf)
		}
	}

	return state
}

// replaces reports whether e decides in place of an event that was logged before it. Neither is
// final. A backdated event does so only if it ends a valid status (rule L8).
func (e *Entry) replaces(prev *Entry) bool {
	return e.Effective >= prev.Effective || (prev.Status == StatusValid && e.Status != StatusValid)
}

// replacesExpiry reports whether the expiry date of e applies in place of that of an event that was
// logged before it (rule L9).
//
// A licence's event since MinEffectiveTime never extends a date. A cluster accepts such an event
// without a second officer if its subject has no date yet, and cannot tell whether the licence has
// a date under another subject key.
func (e *Entry) replacesExpiry(prev *Entry) bool {
	if e.Kind == KindCredential && e.Effective == MinEffectiveTime && e.Expires > prev.Expires {
		return false
	}

	return e.Effective >= prev.Effective
}

// ApplyExpiry returns s with its expiry dates evaluated at asOf. A valid subject becomes
// StatusExpired after Expires, and otherwise StatusInDoubt after a void expiry date.
func (s State) ApplyExpiry(asOf trust.Time) State {
	switch {
	case s.Status == StatusValid && !s.Expires.IsZero() && asOf > s.Expires:
		s.Status = StatusExpired
		s.Since = s.Expires + 1
	case s.VoidExpiryEntry != nil && asOf > s.VoidExpiryEntry.Expires:
		s.Status = StatusInDoubt
		s.Since = s.VoidExpiryEntry.Expires + 1
		s.Entry = s.VoidExpiryEntry
	}

	return s
}

// StatedExpiry returns the expiry date as ExpiryEntry states it: NoExpiry if the subject was declared
// permanent, and zero if no date is known.
func (s State) StatedExpiry() trust.Time {
	if s.ExpiryEntry == nil {
		return 0
	}

	return s.ExpiryEntry.Expires
}

// DoubtEntry returns the void entry that leaves the subject in doubt, now or after the entry's
// expiry date. It returns nil if there is none.
func (s State) DoubtEntry() *Entry {
	switch s.Status {
	case StatusInDoubt:
		return s.Entry
	case 0, StatusValid:
		return cmp.Or(s.VoidExpiryEntry, s.VoidLinkEntry)
	}

	return nil
}

// findVoidLink computes State.VoidLinkEntry. lastLicenceLink has the link that counts, and
// currentEntry has the status. Either may be nil.
func findVoidLink(entries []Entry, lastLicenceLink, currentEntry *Entry) *Entry {
	if currentEntry == nil {
		return nil // a file that is not affirmed is not valid anyway
	}

	for i := range entries {
		e := &entries[i]
		if !e.Void || e.Licence == nil {
			continue
		}

		isSettled := lastLicenceLink != nil && (lastLicenceLink.matchesLink(e) || lastLicenceLink.isRecordedAfter(e))
		if !isSettled {
			return e
		}
	}

	return nil
}

// findVoidExpiry computes State.VoidExpiryEntry. expiryEntry is the entry that states the
// applicable expiry date, or nil. expiresAt is that date, or zero.
func findVoidExpiry(entries []Entry, expiryEntry *Entry, expiresAt, asOf trust.Time) (earliestEntry *Entry) {
	for i := range entries {
		e := &entries[i]
		if !e.Void || !e.LimitsValidity() || e.Effective > asOf {
			continue
		}

		if expiryEntry == nil && e.Kind == KindAffirmation {
			continue // a file that is not affirmed is not valid anyway
		}

		isSettled := expiryEntry != nil && expiryEntry.Settles(e)
		expiresSooner := expiresAt.IsZero() || e.Expires < expiresAt
		if !isSettled && expiresSooner {
			earliestEntry = e
			expiresAt = e.Expires
		}
	}

	return earliestEntry
}

// findUnsettledVoid returns the first adverse void entry that is effective at asOf and that
// validEntry does not settle. validEntry may be nil.
func findUnsettledVoid(entries []Entry, validEntry *Entry, asOf trust.Time) *Entry {
	for i := range entries {
		e := &entries[i]
		if !e.Void || e.Status == StatusValid || e.Effective > asOf {
			continue
		}

		if validEntry == nil || !validEntry.Settles(e) {
			return e
		}

		// A cluster cannot tell that two subjects belong to one licence, so it asks for a second officer
		// only under the subject that has the void final status.
		needsOwnSubject := e.Status.IsFinal() && (e.Kind == KindCredential || e.Kind == KindFile)
		if needsOwnSubject && validEntry.Subject != e.Subject && !IsSettledUnderOwnSubject(e, entries, asOf) {
			return e
		}
	}

	return nil
}

// IsSettledUnderOwnSubject reports whether entries has a valid event with the subject of voidEntry
// that is effective at asOf and settles voidEntry.
func IsSettledUnderOwnSubject(voidEntry *Entry, entries []Entry, asOf trust.Time) bool {
	return slices.ContainsFunc(entries, func(e Entry) bool {
		statesValid := !e.Void && e.Status == StatusValid && e.Effective <= asOf
		return statesValid && e.Subject == voidEntry.Subject && e.Settles(voidEntry)
	})
}

// UncorrectedEntries returns the entries that no correction has reversed by asOf. Folded at an
// earlier time, they give the status as it should have been. The result may be entries itself.
func UncorrectedEntries(entries []Entry, asOf trust.Time) []Entry {
	isCorrected := correctedIndexes(entries, asOf)
	if isCorrected == nil {
		return entries
	}

	var result []Entry
	for i := range entries {
		if !isCorrected[i] {
			result = append(result, entries[i])
		}
	}

	return result
}

// correctedIndexes returns the indexes of the entries that are reversed by a correction effective
// at asOf. A correction reverses only an earlier entry with the same authority, kind and subject.
// Correcting a correction does not restore the original entry (rule L6).
func correctedIndexes(entries []Entry, asOf trust.Time) map[int]bool {
	var indexes map[int]bool
	for i := range entries {
		correction := &entries[i]
		if correction.Corrects == nil || correction.Void || correction.Effective > asOf {
			continue
		}

		targetIndex, _ := slices.BinarySearchFunc(entries[:i], *correction.Corrects, func(e Entry, ref EventRef) int {
			return e.Ref.Compare(ref)
		})

		// A leaf that an epoch truncated may share its position with one that counts.
		for targetIndex < i && entries[targetIndex].Void {
			targetIndex++
		}

		if targetIndex == i || entries[targetIndex].Ref != *correction.Corrects {
			continue
		}

		e := &entries[targetIndex]
		if e.Authority == correction.Authority && e.Kind == correction.Kind && e.Subject == correction.Subject {
			if indexes == nil {
				indexes = map[int]bool{}
			}

			indexes[targetIndex] = true
		}
	}

	return indexes
}
