package registry

import (
	"iter"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// HomeProvinces returns the provinces whose lists are authoritative for an authority. The home is
// the province in the authority's code if the national list has it. Otherwise, as for central
// bodies, it is every province that is granted the authority. v must have a national list.
func (v *View) HomeProvinces(authority string) (homes []trust.Province) {
	if province, hasHome := identifier.HomeProvince(authority); hasHome {
		if _, isListed := v.National.Province(province); isListed {
			return []trust.Province{province}
		}
	}

	for i := range v.National.Provinces {
		if p := &v.National.Provinces[i]; authority != "" && p.HasAuthorityGrant(authority) {
			homes = append(homes, p.Code)
		}
	}

	return homes
}

// AnchorsKnownAs yields the issuer and copy-maker anchors, of any status, that text identifies.
// text may be an anchor's authority, its name, one of its subjects, or the organisation code or
// hexadecimal SubjectDigest of its certificate. The province chose these values, so a match alone
// proves nothing.
func (p *Province) AnchorsKnownAs(text string) iter.Seq[*list.AcceptedAnchor] {
	selection := p.List.Select(
		list.ByAuthority(text),
		list.ByAlias(text),
	).WithFlags(list.RoleIssuer.Flag() | list.RoleCopyMaker.Flag())
	return func(yield func(*list.AcceptedAnchor) bool) {
		for a := range selection.Anchors() {
			if isKnownAs(a, text) && !yield(a) {
				return
			}
		}
	}
}

func isKnownAs(a *list.AcceptedAnchor, text string) bool {
	c := a.Certificate
	return text != "" && (a.Authority == text || a.Name == text || slices.Contains(a.Subjects, text) ||
		(a.Covers(c) && (c.OrganizationCode() == text || c.SubjectDigest().String() == text)))
}

// ListsAllIssuersOf reports whether p may grant a credential type and states that its trust list
// includes all its issuers of that type. p must have a usable trust list.
func (p *Province) ListsAllIssuersOf(credentialType string) bool {
	return slices.Contains(p.List.WithoutAnchors().CompleteTypes, credentialType) &&
		p.Entry.MayGrantType(credentialType)
}
