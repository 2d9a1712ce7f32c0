package list

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// MaxEarlierSubjectKeys limits the changes of a province's subject key, because a lookup by
// identifier tries all keys.
const MaxEarlierSubjectKeys = 16

// SubjectKeys returns the digests of the province's subject keys, newest first. Without any,
// statuses are kept by handle only.
func (l *List) SubjectKeys() []trust.Digest {
	return subjectKeys(l.SubjectKeyDigest, l.EarlierSubjectKeys)
}

func (l *List) checkSubjectKeys() error {
	const at = "earlierSubjectKeys"
	switch {
	case len(l.EarlierSubjectKeys) > MaxEarlierSubjectKeys:
		return trust.BadField(at, "%d keys, want at most %d", len(l.EarlierSubjectKeys), MaxEarlierSubjectKeys)
	case len(l.EarlierSubjectKeys) > 0 && l.SubjectKeyDigest.IsZero():
		return trust.InconsistentField(at, "is set without subjectKeyDigest")
	}

	for i, d := range l.EarlierSubjectKeys {
		if d == l.SubjectKeyDigest || slices.Contains(l.EarlierSubjectKeys[:i], d) {
			return trust.BadField(at, "%s appears twice", d.Short())
		}
	}

	return nil
}

// keepsSubjectKeys rejects the removal of a subject key, which would hide the revocations made under
// it. CheckKeepsSubjectKeys returns a WrongSuccession refusal if l omits a subject key of prev.
func (l *List) CheckKeepsSubjectKeys(prev *List) error {
	now := l.SubjectKeys()
	for _, d := range prev.SubjectKeys() {
		if !slices.Contains(now, d) {
			return trust.Refuse(
				trust.WrongSuccession,
				"subject key %s was removed; move a replaced key to earlierSubjectKeys",
				d.Short(),
			)
		}
	}

	return nil
}
