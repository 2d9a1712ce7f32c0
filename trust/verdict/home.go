package verdict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// preferHomeProvince selects among the signers of a credential that names no province. Any province
// can list another province's public certificate, so the authority's home province takes
// precedence. If the home province's trust list could not be searched, the result is undecided,
// because no province may change how another province's authority is judged. skippedProvinces lists
// the provinces that had too many candidates.
func (s *signerSearch) preferHomeProvince(
	signers []signer,
	skippedProvinces map[trust.Province]bool,
) ([]signer, Finding, string) {
	if s.cred.Province != "" {
		return signers, "", ""
	}

	var homeSigners []signer
	for _, match := range signers {
		if slices.Contains(s.homeProvincesOf(&match), match.anchor.Province) {
			homeSigners = append(homeSigners, match)
		}
	}

	if len(homeSigners) > 0 {
		return homeSigners, "", ""
	}

	for _, match := range signers {
		homes := s.homeProvincesOf(&match)
		if len(homes) == 0 && len(skippedProvinces) > 0 { // any skipped province may be the authority's home
			return nil, TooManyCandidates, "in the province of the authority " + quoteUntrusted(match.anchor.Authority)
		}

		for _, province := range homes {
			if skippedProvinces[province] {
				return nil, TooManyCandidates, "in the province of the authority " + quoteUntrusted(
					match.anchor.Authority,
				)
			}

			if !listedProvince(s.view, province).HasUsableList() {
				return nil, TrustListUnavailable, fmt.Sprintf("province %s, the home of the authority %s",
					province, quoteUntrusted(match.anchor.Authority))
			}
		}
	}

	return signers, "", ""
}

// homeProvincesOf returns the homes of the credential's authority, or else of the certificate's
// owner, or else of the anchor's authority. The result is empty if the home is unknown.
func (s *signerSearch) homeProvincesOf(match *signer) []trust.Province {
	if _, hasHome := identifier.HomeProvince(s.cred.Authority); hasHome {
		return s.view.HomeProvinces(s.cred.Authority)
	}

	for _, authority := range [...]string{s.certificateOwnerCode(match), match.anchor.Authority} {
		if _, hasHome := identifier.HomeProvince(authority); hasHome {
			return s.view.HomeProvinces(authority)
		}
	}

	return nil
}

// certificateOwnerCode returns the credit code in the signing certificate, or "". A central body
// may sign under a company's code, as the patent office does, so the authority that the national
// list grants to the province replaces such a code.
func (s *signerSearch) certificateOwnerCode(match *signer) string {
	code := ownerCreditCode(s.ownerCertificate(match))
	// In GB 32100, the prefix 9 denotes the register of companies.
	if strings.HasPrefix(code, "9") && match.province.Entry.HasAuthorityGrant(match.anchor.Authority) {
		return match.anchor.Authority
	}

	return code
}

// ownerCertificate returns the certificate that says who owns the signing key. A province can make
// the certificate of a marked anchor itself, for any key and with any code, and so claim to be the
// home of another province's signer. The certificate in the credential then decides.
func (s *signerSearch) ownerCertificate(match *signer) *certs.Certificate {
	listedCert := match.path[0]
	if !match.anchor.Single {
		return listedCert
	}

	carriedCerts := parseCarriedChain(s.cred.Chain, s.cred.Signer).certificates
	if len(carriedCerts) == 0 || carriedCerts[0].CanonicalKeyID() != listedCert.CanonicalKeyID() {
		return listedCert
	}

	return carriedCerts[0]
}
