package statuslog

import "slices"

// Adverse reports whether e states a status against a credential, a file, a certificate or a seal.
func (e *Event) Adverse() bool {
	switch e.Kind {
	case KindCredential, KindFile, KindCertificate, KindSeal:
		return e.Status != StatusValid
	}

	return false
}

// CanBeVoid reports whether e is kept as a void entry when it stops counting: it is adverse, limits
// or has a link.
func (e *Event) CanBeVoid() bool { return e.Adverse() || e.Limits() || e.Licence != nil }

// Limits reports whether e is a valid event that ends a licence at some time.
func (e *Event) Limits() bool {
	isAboutLicence := e.Kind == KindCredential || e.Kind == KindAffirmation
	hasEnd := !e.Expires.IsZero() && e.Expires != NoEnd
	return e.Status == StatusValid && isAboutLicence && hasEnd
}

// statesEnd reports whether e says when its subject ends, or that it does not.
func (e *Event) statesEnd() bool {
	return e.Status == StatusValid && (!e.Expires.IsZero() || e.Kind == KindAffirmation)
}

// Voids reports whether a leaf with this reason has void entries: see CanBeVoid. A cluster logs
// only leaves that count, so a later trust list has taken the leaf back. The exceptions are leaves
// that no list can have let count.
func (w Why) Voids() bool { return w != Counts && w != WrongProvince && w != NotVerified }

// Settles reports whether the counting entry e is the authority's later word on the subject of the
// void entry. It compares recorded times before positions, because a new epoch may use the position
// of a leaf that it truncated. A void end is settled only by another end. An earlier event settles
// nothing, whatever its effective time, because the void one may have corrected it.
func (e *Entry) Settles(void *Entry) bool {
	isVoidEnd := void.Status == StatusValid
	if isVoidEnd && !e.statesEnd() {
		return false
	}

	return e.follows(void) && e.Effective >= void.Effective
}

func (e *Entry) follows(void *Entry) bool {
	return e.Recorded > void.Recorded || (e.Recorded == void.Recorded && void.Ref.Before(e.Ref))
}

// hasLinkOf reports whether e names the licence that other names, if other names one.
func (e *Entry) hasLinkOf(other *Entry) bool {
	return other.Licence == nil || (e.Licence != nil && *e.Licence == *other.Licence)
}

// Repeats reports whether e is the event of other again, at any position.
func (e *Entry) Repeats(other *Entry) bool {
	return e.Authority == other.Authority &&
		e.Number == other.Number &&
		e.Kind == other.Kind &&
		e.Subject == other.Subject &&
		e.Status == other.Status &&
		e.Effective == other.Effective &&
		(e.Status != StatusValid || e.Expires == other.Expires) &&
		e.hasLinkOf(other)
}

// Restates reports whether e follows the valid entry other, and has its end and its link. Then
// other leaves no doubt that e would not.
func (e *Entry) Restates(other *Entry) bool {
	if e.Status != StatusValid || other.Status != StatusValid {
		return false
	}

	keepsEnd := !other.Limits() || (e.Expires == other.Expires && e.Settles(other))
	return e.follows(other) && e.hasLinkOf(other) && keepsEnd
}

// DropsEnd reports whether e is a valid correction that reverses a licence's end in history, and
// states none. Writers refuse it: it cannot be void, so the mistaken end would return without a
// doubt if e stopped counting.
func (e *Event) DropsEnd(history []Entry) bool {
	isValidCorrection := e.Corrects != nil && e.Kind == KindCredential && e.Status == StatusValid
	if !isValidCorrection || !e.Expires.IsZero() {
		return false
	}

	return slices.ContainsFunc(history, func(l Entry) bool { return !l.Void && l.Ref == *e.Corrects && l.statesEnd() })
}
