package registry

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Subjects returns the subjects of the licence with identifier id, one for each of the province's
// subject keys that is available in keys, and the number of keys that are missing. If none is
// missing, the licence's first event belongs under the first subject. p must have a trust list.
// keys may be nil.
func (p *Province) Subjects(keys SubjectKeys, id string) (subjects []trust.Subject, missingKeyCount int) {
	digests := p.List.SubjectKeyDigests()
	if len(digests) > 1 && p.grantsCodes(id) {
		slices.Reverse(digests) // a code keeps its handle across a rotation, so the oldest key stays in use
	}

	return p.deriveSubjects(keys, digests, func(k *statuslog.SubjectKey) trust.Subject { return k.Subject(id) })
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
func (p *Province) NamesOtherAuthority(id, authority string) bool {
	licence, _, err := identifier.ParseLicence(identifier.Canonical(id))
	return err == nil && licence.Issuer != authority && p.HasAuthority(licence.Issuer)
}

// CodeHandle returns the handle that every code of the licence with identifier id must carry. The
// handle corresponds to the first of the licence's Subjects. ok is false if no anchor may issue the
// licence's type as a code, or if the subject key is missing from keys.
func (p *Province) CodeHandle(keys SubjectKeys, id string) (handle [statuslog.HandleSize]byte, ok bool) {
	if digests := p.List.SubjectKeyDigests(); len(digests) > 0 && p.grantsCodes(id) {
		if key := lookupSubjectKey(keys, digests[len(digests)-1]); key != nil {
			return key.Handle(id), true
		}
	}

	return handle, false
}

func (p *Province) grantsCodes(id string) bool {
	licence, _, err := identifier.ParseLicence(identifier.Canonical(id))
	issuesCodes := func(a *list.Anchor) bool { return a.IssuesCodes(licence.Type) }
	return err == nil && list.FindFirst(p.List.Select(list.ByCodeType(licence.Type)).Entries(), issuesCodes) != nil
}

// GrantsCodes reports whether an anchor may issue a credential type in a format with a handle.
// Withdrawn and refused anchors count, because their codes exist.
func GrantsCodes(anchors []list.Anchor, credentialType string) bool {
	return slices.ContainsFunc(anchors, func(a list.Anchor) bool { return a.IssuesCodes(credentialType) })
}

func lookupSubjectKey(keys SubjectKeys, digest trust.Digest) *statuslog.SubjectKey {
	if keys == nil {
		return nil
	}

	return keys.SubjectKey(digest)
}
