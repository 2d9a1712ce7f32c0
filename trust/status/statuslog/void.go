package statuslog

// Adverse reports whether e states a status against a credential, a file, a certificate or a seal. Only such events are kept as void entries.
func (e *Event) Adverse() bool {
	return (e.Kind == KindCredential || e.Kind == KindFile || e.Kind == KindCertificate || e.Kind == KindSeal) && e.Status != StatusValid
}

// Voids reports whether the adverse events of a leaf with this reason are void entries. A cluster logs only leaves that count, so a
// later trust list has taken the leaf back. The exceptions are leaves that no list can have let count.
func (w Why) Voids() bool { return w != Counts && w != WrongProvince && w != NotVerified }

// Settles reports whether the counting entry e is the authority's later word on the subject of the void entry. It compares recorded
// times before positions, because a new epoch may use the position of a leaf that it truncated.
func (e *Entry) Settles(void *Entry) bool {
	later := e.Recorded > void.Recorded || e.Recorded == void.Recorded && void.Ref.Before(e.Ref)
	return later && e.Effective >= void.Effective
}

// Repeats reports whether e is the event of other again, at any position.
func (e *Entry) Repeats(other *Entry) bool {
	return e.Authority == other.Authority && e.Number == other.Number && e.Kind == other.Kind && e.Subject == other.Subject &&
		e.Status == other.Status && e.Effective == other.Effective
}
