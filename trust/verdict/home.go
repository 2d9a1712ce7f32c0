package verdict

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// preferHome selects among the signers of a credential that names no province. Any province can list another's public certificate, so
// the authority's home province takes precedence. If the home list could not be searched, the result is undecided: no province may
// change how another's authority is judged. dropped lists the provinces skipped for having too many candidates.
func (s *signerSearch) preferHome(found []signer, dropped map[trust.Province]bool) ([]signer, Code, string) {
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
				return nil, TrustListUnavailable, fmt.Sprintf("province %s, the home of the authority %s", code, quote(match.anchor.Authority))
			}
		}
	}
	return found, "", ""
}

// homesOf returns the home provinces of the credential's authority, or else of the anchor's. The home is the province in the
// authority's code if the national list has it. Otherwise, as for central bodies, it is every province that is granted the authority.
// The result is empty if the home is unknown, as for partner jurisdictions.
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
