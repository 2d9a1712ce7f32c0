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

// homesOf returns the homes of the credential's authority, or else of the anchor's. The result is empty if the home is unknown, as for
// partner jurisdictions.
func (s *signerSearch) homesOf(match *signer) []trust.Province {
	for _, authority := range [...]string{s.cred.Authority, match.anchor.Authority} {
		if _, placed := identifier.Home(authority); placed {
			return s.view.Homes(authority)
		}
	}
	return nil
}
