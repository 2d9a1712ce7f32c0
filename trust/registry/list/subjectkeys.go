package list

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// MaxEarlierSubjectKeys limits how often a province can replace its subject key, because a lookup
// by identifier tries all keys.
const MaxEarlierSubjectKeys = 16

// SubjectKeyDigests returns the digests of the province's subject keys, newest first. If there are
// none, statuses are kept by handle only.
func (l *List) SubjectKeyDigests() []trust.Digest {
	return subjectKeysNewestFirst(l.SubjectKeyDigest, l.EarlierSubjectKeys)
}

func (l *List) checkSubjectKeys() error {
	const path = "earlierSubjectKeys"
	switch {
	case len(l.EarlierSubjectKeys) > MaxEarlierSubjectKeys:
		return trust.BadField(path, "has %d keys, must have at most %d",
			len(l.EarlierSubjectKeys), MaxEarlierSubjectKeys)
	case len(l.EarlierSubjectKeys) > 0 && l.SubjectKeyDigest.IsZero():
		return trust.InconsistentField(path, "cannot be set without subjectKeyDigest")
	}

	for i, d := range l.EarlierSubjectKeys {
		if d == l.SubjectKeyDigest || slices.Contains(l.EarlierSubjectKeys[:i], d) {
			return trust.BadField(path, "%s appears twice", d.Short())
		}
	}

	return nil
}

// CheckKeepsSubjectKeys returns a WrongSuccession refusal if l omits a subject key of prev.
// Removing a subject key would hide the revocations made under it.
func (l *List) CheckKeepsSubjectKeys(prev *List) error {
	digests := l.SubjectKeyDigests()
	for _, d := range prev.SubjectKeyDigests() {
		if !slices.Contains(digests, d) {
			return trust.Refuse(trust.WrongSuccession,
				"subject key %s was removed; move a replaced key to earlierSubjectKeys", d.Short())
		}
	}

	return nil
}
