package registry

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Subjects returns the subjects of the licence with an identifier, one for each subject key of the
// province that held has, and the number of keys that it lacks. If none is missing, the licence's
// first event belongs under the first subject. p must have a trust list. held may be nil.
func (p *Province) Subjects(held SubjectKeys, id string) (subjects []trust.Subject, missing int) {
	digests := p.List.SubjectKeys()
	if len(digests) > 1 && p.grantsCodes(id) {
		slices.Reverse(digests) // a code keeps its handle across a rotation, so the oldest key stays in use
	}

	return p.derive(held, digests, func(k *statuslog.SubjectKey) trust.Subject { return k.Subject(id) })
}

// FileSubjects is Subjects for the SM3 of a signed range of a sealed file. The current key comes first.
func (p *Province) FileSubjects(held SubjectKeys, signedRange trust.Digest) (subjects []trust.Subject, missing int) {
	return p.derive(held, p.List.SubjectKeys(), func(k *statuslog.SubjectKey) trust.Subject {
		return k.File(signedRange)
	})
}

func (p *Province) derive(
	held SubjectKeys,
	digests []trust.Digest,
	under func(*statuslog.SubjectKey) trust.Subject,
) (subjects []trust.Subject, missing int) {
	for _, digest := range digests {
		if key := subjectKey(held, digest); key != nil {
			subjects = append(subjects, under(key))
		}
	}

	if p.KeyDropped {
		missing++
	}

	return subjects, missing + len(digests) - len(subjects)
}

// NamesOtherAuthority reports whether the issuer in a licence's identifier is a listed authority
// other than this one.
func (p *Province) NamesOtherAuthority(id, authority string) bool {
	licence, _, err := identifier.ParseLicence(identifier.Canonical(id))
	return err == nil && licence.Issuer != authority && p.HasAuthority(licence.Issuer)
}

// Handle returns the handle that every code of the licence with an identifier must carry. It
// belongs to the first of its Subjects. ok is false if no anchor may issue the licence's type as a
// code, or if held lacks the key.
func (p *Province) Handle(held SubjectKeys, id string) (handle [statuslog.HandleSize]byte, ok bool) {
	if digests := p.List.SubjectKeys(); len(digests) > 0 && p.grantsCodes(id) {
		if key := subjectKey(held, digests[len(digests)-1]); key != nil {
			return key.Handle(id), true
		}
	}

	return handle, false
}

func (p *Province) grantsCodes(id string) bool {
	licence, _, err := identifier.ParseLicence(identifier.Canonical(id))
	grants := func(a *list.Anchor) bool { return a.IssuesCodes(licence.Type) }
	return err == nil && list.First(p.List.Select(list.ByCodes(licence.Type)).Entries(), grants) != nil
}

// GrantsCodes reports whether an anchor may issue a credential type in a format with a handle.
// Withdrawn and refused anchors count, because their codes exist.
func GrantsCodes(anchors []list.Anchor, credentialType string) bool {
	return slices.ContainsFunc(anchors, func(a list.Anchor) bool { return a.IssuesCodes(credentialType) })
}

func subjectKey(held SubjectKeys, digest trust.Digest) *statuslog.SubjectKey {
	if held == nil {
		return nil
	}

	return held.SubjectKey(digest)
}
