package registry

import (
	"iter"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Homes returns the provinces whose lists are authoritative for an authority. The home is the
// province in the authority's code if the national list has it. Otherwise, as for central bodies,
// it is every province that is granted the authority. v must have a national list.
func (v *View) Homes(authority string) (homes []trust.Province) {
	if code, placed := identifier.HomeProvince(authority); placed {
		if _, listed := v.National.Province(code); listed {
			return []trust.Province{code}
		}
	}

	for i := range v.National.Provinces {
		if p := &v.National.Provinces[i]; authority != "" && p.Granted(authority) {
			homes = append(homes, p.Code)
		}
	}

	return homes
}

// Known yields the anchors of issuers and copy makers, of any status, that go by a text: their
// authority, their name, one of their subjects, or the code or the hexadecimal SubjectDigest of
// their certificate. The province chose these texts, so a match alone proves nothing.
func (p *Province) Known(text string) iter.Seq[*list.Anchored] {
	found := p.List.Select(
		list.ByAuthority(text),
		list.ByText(text),
	).Flagged(list.RoleIssuer.Flag() | list.RoleCopyMaker.Flag())
	return func(yield func(*list.Anchored) bool) {
		for a := range found.Anchors() {
			if goesBy(a, text) && !yield(a) {
				return
			}
		}
	}
}

func goesBy(a *list.Anchored, text string) bool {
	c := a.Certificate
	return text != "" && (a.Authority == text || a.Name == text || slices.Contains(a.Subjects, text) ||
		(a.Covers(c) && (c.OrganizationCode() == text || c.SubjectDigest().String() == text)))
}

// Complete reports whether p states that its list has all its issuers of a credential type, and may
// grant that type. p must count.
func (p *Province) Complete(credentialType string) bool {
	return slices.Contains(p.List.WithoutAnchors().CompleteTypes, credentialType) && p.Entry.MayGrant(credentialType)
}
