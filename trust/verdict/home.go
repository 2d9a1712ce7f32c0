package verdict

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/identifier"
)

// fromHome decides between the signers of a credential that signs no province: certificates are public, and any province may
// list another's. Those in the list of the authority's own province go before all others. Where that list may have one and was
// not searched, nothing is decided: no province changes what another's authority is judged by. dropped are the provinces that
// had too many candidates.
func (s *signerSearch) fromHome(found []signer, dropped map[trust.Province]bool) ([]signer, Code, string) {
	if s.cred.Province != "" {
		return found, "", ""
	}
	var home []signer
	for _, match := range found {
		if slices.Contains(s.homesOf(&match), match.anchor.Province) {
			home = append(home, match)
		}
	}
	if len(home) > 0 {
		return home, "", ""
	}
	for _, match := range found {
		homes := s.homesOf(&match)
		if len(homes) == 0 && len(dropped) > 0 {
			return nil, TooManyCandidates, "in the province of the authority " + quote(match.anchor.Authority)
		}
		for _, code := range homes {
			if dropped[code] {
				return nil, TooManyCandidates, "in the province of the authority " + quote(match.anchor.Authority)
			}
			if !listedProvince(s.view, code).Counts() {
				return nil, TrustListUnavailable, fmt.Sprintf("province %s, of which the authority %s is", code, quote(match.anchor.Authority))
			}
		}
	}
	return found, "", ""
}

// homesOf returns the provinces that the authority is of which the credential names, or else that of the signer's entry: the one in its
// code, where that is in the national list, or else those to which the national list grants it, as it does with central bodies. None:
// nothing says where it is at home, as with partner jurisdictions.
func (s *signerSearch) homesOf(match *signer) (homes []trust.Province) {
	authority := s.cred.Authority
	code, placed := identifier.Home(authority)
	if !placed {
		authority = match.anchor.Authority
		if code, placed = identifier.Home(authority); !placed {
			return nil
		}
	}
	if _, listed := s.view.National.Province(code); listed {
		return []trust.Province{code}
	}
	for i := range s.view.National.Provinces {
		if p := &s.view.National.Provinces[i]; p.Granted(authority) {
			homes = append(homes, p.Code)
		}
	}
	return homes
}
