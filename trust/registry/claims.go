package registry

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Homes returns the provinces that may speak about an authority. The home is the province in the authority's code if the national list
// has it. Otherwise, as for central bodies, it is every province that is granted the authority. v must have a national list.
func (v *View) Homes(authority string) (homes []trust.Province) {
	if code, placed := identifier.Home(authority); placed {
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

// Known returns the anchors of issuers and copy makers, of any status, that go by a text: their authority, their name, one of their
// subjects, or the code or the hexadecimal SubjectDigest of their certificate. The province chose these texts, so a match alone proves
// nothing. The caller must not change the result.
func (p *Province) Known(text string) []*list.Anchored {
	x := p.search()
	x.knownOnce.Do(x.fillKnown)
	return x.known[text]
}

func (x *index) fillKnown() {
	x.known = make(map[string][]*list.Anchored)
	for _, a := range x.anchors {
		if !a.HasRole(list.RoleIssuer) && !a.HasRole(list.RoleCopyMaker) {
			continue
		}
		texts := append([]string{a.Authority, a.Name}, a.Subjects...)
		if x.direct[a] {
			texts = append(texts, a.Certificate.OrganizationCode(), a.Certificate.SubjectDigest().String())
		}
		slices.Sort(texts)
		for _, text := range slices.Compact(texts) {
			if text != "" {
				x.known[text] = append(x.known[text], a)
			}
		}
	}
}

// CAs returns a certificate for each key of the CAs with this name in p's list. They need not chain. The caller must not change them.
func (p *Province) CAs(name certs.Name) []*certs.Certificate { return p.search().crlSigners[name] }

// Complete reports whether p states that its list has all its issuers of a credential type, and may grant that type. p must count.
func (p *Province) Complete(credentialType string) bool {
	return slices.Contains(p.List.Evaluated().CompleteTypes, credentialType) && p.Entry.MayGrant(credentialType)
}
