package verdict

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An ApparentIssuer is the listed authority that an unlisted signer appears to belong to. Both
// fields come from a trust list, never from the credential. A forgery can point to any authority.
type ApparentIssuer struct {
	Province  trust.Province
	Authority string
}

// findApparentIssuer returns the authority in whose name the credential was issued. If it names
// none, that is the only authority whose anchor has the signer's subject or name. The result is nil
// if there is no such authority with a granted anchor, or if the credential is not intact.
func (j *unlistedJudgement) findApparentIssuer() *ApparentIssuer {
	if !j.verdict.SignedPartMatchesSignature() {
		return nil
	}

	if len(j.authorityCodes) > 0 {
		return soleGrantedAuthority(j.issuerAnchors)
	}

	for _, alias := range []string{j.signerCert.SubjectDigest().String(), j.signerCert.DisplayName()} {
		var anchors []*list.AcceptedAnchor
		for _, p := range j.view.Provinces {
			if !p.HasUsableList() {
				continue
			}

			// A platform's certificate is listed for thousands of authorities.
			if len(anchors)+p.List.CountWithTerm(list.ByAlias(alias)) > maxCandidates {
				return nil
			}

			anchors = slices.AppendSeq(anchors, p.AnchorsKnownAs(alias))
		}

		if len(anchors) > 0 {
			return soleGrantedAuthority(anchors)
		}
	}

	return nil
}

func soleGrantedAuthority(anchors []*list.AcceptedAnchor) (sole *ApparentIssuer) {
	for _, a := range anchors {
		if a.Status != list.Granted {
			continue
		}

		issuer := ApparentIssuer{Province: a.Province, Authority: a.Authority}
		if sole != nil && *sole != issuer {
			return nil
		}

		sole = &issuer
	}

	return sole
}
