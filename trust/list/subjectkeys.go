package list

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// MaxEarlierSubjectKeys bounds how often a province can change its subject key: each look-up by identifier tries all.
const MaxEarlierSubjectKeys = 16

// SubjectKeys returns the digests of the subject keys under which a credential of the province may have its subject: the
// present one first, then the earlier ones, the latest of them first. None: statuses are kept by handle alone.
func (l *List) SubjectKeys() []trust.Digest {
	return subjectKeys(l.SubjectKeyDigest, l.EarlierSubjectKeys)
}

func (l *List) checkSubjectKeys() error {
	const at = "earlierSubjectKeys"
	switch {
	case len(l.EarlierSubjectKeys) > MaxEarlierSubjectKeys:
		return trust.BadField(at, "%d keys, want at most %d", len(l.EarlierSubjectKeys), MaxEarlierSubjectKeys)
	case len(l.EarlierSubjectKeys) > 0 && l.SubjectKeyDigest.IsZero():
		return trust.Inconsistent(at, "stands without subjectKeyDigest")
	}
	for i, d := range l.EarlierSubjectKeys {
		switch {
		case d.IsZero():
			return trust.BadField(at, "a digest is all zero")
		case d == l.SubjectKeyDigest, slices.Contains(l.EarlierSubjectKeys[:i], d):
			return trust.BadField(at, "%s stands twice", d.Short())
		}
	}
	return nil
}

// keepsSubjectKeys: under a key that vanished nobody would find what was revoked under it.
func (l *List) keepsSubjectKeys(prev *List) error {
	now := l.SubjectKeys()
	for _, d := range prev.SubjectKeys() {
		if !slices.Contains(now, d) {
			return trust.Refuse(trust.WrongSuccession, "subject key %s vanished; one that was replaced moves to earlierSubjectKeys", d.Short())
		}
	}
	return nil
}
