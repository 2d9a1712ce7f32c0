package statuslog

import "slices"

// IsAdverse reports whether e states a status against a credential, a file, a certificate or a
// seal.
func (e *Event) IsAdverse() bool {
	switch e.Kind {
	case KindCredential, KindFile, KindCertificate, KindSeal:
		return e.Status != StatusValid
	}

	return false
}

// CanBeVoid reports whether e is kept as a void entry when it stops counting. That is so if it is
// adverse, limits a licence's validity or has a link.
func (e *Event) CanBeVoid() bool { return e.IsAdverse() || e.LimitsValidity() || e.Licence != nil }

// LimitsValidity reports whether e is a valid event that gives a licence an expiry date.
func (e *Event) LimitsValidity() bool {
	isAboutLicence := e.Kind == KindCredential || e.Kind == KindAffirmation
	hasExpiry := !e.Expires.IsZero() && e.Expires != NoExpiry
	return e.Status == StatusValid && isAboutLicence && hasExpiry
}

// statesExpiry reports whether e states when its subject expires, or that it never expires.
func (e *Event) statesExpiry() bool {
	return e.Status == StatusValid && (!e.Expires.IsZero() || e.Kind == KindAffirmation)
}

// VoidsEntries reports whether a leaf that is ignored for this reason has void entries (see
// CanBeVoid). A cluster logs only leaves that count, so a later trust list must have retracted the
// leaf. The exceptions are leaves that could not have counted under any trust list.
func (r IgnoreReason) VoidsEntries() bool {
	return r != NotIgnored && r != WrongProvince && r != NotVerified
}

// Settles reports whether the counting entry e is a later statement by the authority about the void
// entry's subject. It compares recorded times before positions, because a new epoch may reuse the
// position of a truncated leaf. A void expiry date is settled only by another expiry date. An
// earlier event settles nothing, whatever its effective time, because the void event may have
// corrected it.
func (e *Entry) Settles(voidEntry *Entry) bool {
	isVoidExpiry := voidEntry.Status == StatusValid
	if isVoidExpiry && !e.statesExpiry() {
		return false
	}

	return e.isRecordedAfter(voidEntry) && e.Effective >= voidEntry.Effective
}

func (e *Entry) isRecordedAfter(other *Entry) bool {
	return e.Recorded > other.Recorded || (e.Recorded == other.Recorded && other.Ref.Before(e.Ref))
}

// matchesLink reports whether e names the licence that other names, if other names one.
func (e *Entry) matchesLink(other *Entry) bool {
	return other.Licence == nil || (e.Licence != nil && *e.Licence == *other.Licence)
}

// IsDuplicateOf reports whether e records the same event as other, at any position.
func (e *Entry) IsDuplicateOf(other *Entry) bool {
	return e.Authority == other.Authority &&
		e.Number == other.Number &&
		e.Kind == other.Kind &&
		e.Subject == other.Subject &&
		e.Status == other.Status &&
		e.Effective == other.Effective &&
		(e.Status != StatusValid || e.Expires == other.Expires) &&
		e.matchesLink(other)
}

// RestatesTermsOf reports whether e follows the valid entry other and has the same expiry date and
// link. If so, other raises no doubt that e would not also raise.
func (e *Entry) RestatesTermsOf(other *Entry) bool {
	if e.Status != StatusValid || other.Status != StatusValid {
		return false
	}

	keepsExpiry := !other.LimitsValidity() || (e.Expires == other.Expires && e.Settles(other))
	return e.isRecordedAfter(other) && e.matchesLink(other) && keepsExpiry
}

// DropsExpiry reports whether e is a valid correction that reverses a licence's expiry date in
// history without stating a new date. Writers refuse such an event because it cannot be void: if it
// stopped counting, the mistaken expiry date would apply again without being in doubt.
func (e *Event) DropsExpiry(history []Entry) bool {
	isValidCorrection := e.Corrects != nil && e.Kind == KindCredential && e.Status == StatusValid
	if !isValidCorrection || !e.Expires.IsZero() {
		return false
	}

	return slices.ContainsFunc(
		history,
		func(entry Entry) bool { return !entry.Void && entry.Ref == *e.Corrects && entry.statesExpiry() },
	)
}
