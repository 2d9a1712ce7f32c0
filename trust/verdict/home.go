package verdict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// preferHome selects among the signers of a credential that names no province. Any province can
// list another's public certificate, so the authority's home province takes precedence. If the home
// list could not be searched, the result is undecided: no province may change how another's
// authority is judged. dropped lists the provinces skipped for having too many candidates.
func (s *signerSearch) preferHome(found []signer, dropped map[trust.Province]bool) ([]signer, Finding, string) {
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
		if len(homes) == 0 && len(dropped) > 0 { // any dropped province may be its home
			return nil, TooManyCandidates, "in the province of the authority " + quote(match.anchor.Authority)
		}

		for _, code := range homes {
			if dropped[code] {
				return nil, TooManyCandidates, "in the province of the authority " + quote(match.anchor.Authority)
			}

			if !listedProvince(s.view, code).HasUsableList() {
				return nil, TrustListUnavailable, fmt.Sprintf("province %s, the home of the authority %s",
					code, quote(match.anchor.Authority))
			}
		}
	}

	return found, "", ""
}

// hasOneHome reports whether the province of match is the only one whose anchors can decide the
// verdict.
func (s *signerSearch) hasOneHome(match *signer) bool {
	return s.cred.Province != "" || slices.Equal(s.homesOf(match), []trust.Province{match.anchor.Province})
}

// homesOf returns the homes of the credential's authority, or else of the certificate's owner, or
// else of the anchor's authority. The result is empty if the home is unknown.
func (s *signerSearch) homesOf(match *signer) []trust.Province {
	if _, placed := identifier.HomeProvince(s.cred.Authority); placed {
		return s.view.HomeProvinces(s.cred.Authority)
	}

	for _, authority := range [...]string{match.owner(), match.anchor.Authority} {
		if _, placed := identifier.HomeProvince(authority); placed {
			return s.view.HomeProvinces(authority)
		}
	}

	return nil
}

// owner returns the credit code in the signing certificate, or "". A central body may sign under a
// company's code, as the patent office does, so the authority that the national list grants to the
// province replaces such a code.
func (s *signer) owner() string {
	code := creditCode(s.path[0])
	// GB 32100: 9 is the register of companies
	if strings.HasPrefix(code, "9") && s.province.Entry.HasAuthorityGrant(s.anchor.Authority) {
		return s.anchor.Authority
	}

	return code
}
