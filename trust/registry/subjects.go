package registry

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Subjects returns the subjects of the licence with identifier licenceID, one for each of the
// province's subject keys that is available in keys, and the number of keys that are missing. If
// none is missing, the licence's first event belongs under the first subject. p must have a trust
// list. keys may be nil.
func (p *Province) Subjects(keys SubjectKeys, licenceID string) (subjects []trust.Subject, missingKeyCount int) {
	keyDigests := p.List.SubjectKeyDigests()
	if len(keyDigests) > 1 && p.mayIssueAsCode(licenceID) {
		slices.Reverse(keyDigests) // a code keeps its handle across a rotation, so the oldest key stays in use
	}

	return p.deriveSubjects(
		keys,
		keyDigests,
		func(k *statuslog.SubjectKey) trust.Subject { return k.Subject(licenceID) },
	)
}

// FileSubjects is like Subjects, but for the SM3 digest of a signed range of a sealed file. The
// current key comes first.
func (p *Province) FileSubjects(
	keys SubjectKeys,
	rangeDigest trust.Digest,
) (subjects []trust.Subject, missingKeyCount int) {
	return p.deriveSubjects(keys, p.List.SubjectKeyDigests(), func(k *statuslog.SubjectKey) trust.Subject {
		return k.FileSubject(rangeDigest)
	})
}

func (p *Province) deriveSubjects(
	keys SubjectKeys,
	keyDigests []trust.Digest,
	derive func(*statuslog.SubjectKey) trust.Subject,
) (subjects []trust.Subject, missingKeyCount int) {
	for _, digest := range keyDigests {
		if key := lookupSubjectKey(keys, digest); key != nil {
			subjects = append(subjects, derive(key))
		}
	}

	if p.SubjectKeyDropped {
		missingKeyCount++
	}

	return subjects, missingKeyCount + len(keyDigests) - len(subjects)
}

// NamesOtherAuthority reports whether the issuer in a licence's identifier is a listed authority
// other than the given one.
func (p *Province) NamesOtherAuthority(licenceID, authority string) bool {
	licence, _, err := identifier.ParseLicence(identifier.Canonical(licenceID))
	return err == nil && licence.Issuer != authority && p.HasAuthority(licence.Issuer)
}

// CodeHandle returns the handle that every code of the licence with identifier licenceID must
// carry. The handle corresponds to the first of the licence's Subjects. ok is false if no anchor
// may issue the licence's type as a code, or if the subject key is missing from keys.
func (p *Province) CodeHandle(keys SubjectKeys, licenceID string) (handle [statuslog.HandleSize]byte, ok bool) {
	if keyDigests := p.List.SubjectKeyDigests(); len(keyDigests) > 0 && p.mayIssueAsCode(licenceID) {
		if key := lookupSubjectKey(keys, keyDigests[len(keyDigests)-1]); key != nil {
			return key.Handle(licenceID), true
		}
	}

	return handle, false
}

// mayIssueAsCode reports whether an anchor may issue the licence's type in a format with a handle.
// Withdrawn and refused anchors count, because their codes exist.
func (p *Province) mayIssueAsCode(licenceID string) bool {
	licence, _, err := identifier.ParseLicence(identifier.Canonical(licenceID))
	issuesCodes := func(a *list.Anchor) bool { return a.IssuesCodes(licence.Type) }
	return err == nil && list.FindFirst(p.List.Select(list.ByCodeType(licence.Type)).Entries(), issuesCodes) != nil
}

func lookupSubjectKey(keys SubjectKeys, digest trust.Digest) *statuslog.SubjectKey {
	if keys == nil {
		return nil
	}

	return keys.SubjectKey(digest)
}
