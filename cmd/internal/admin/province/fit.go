package province

import (
	"bytes"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// checkFit checks what nodes do not: that the certificate of a is its authority's, and can pass in
// its roles.
func (l *TrustList) checkFit(r *Imported, a *list.AcceptedAnchor) {
	if err := a.CheckRoles(); err != nil {
		r.object(trust.Refuse(trust.Contradiction, "%v", err))
	}

	if a.Certificate.IsCA {
		return
	}

	issues := a.HasRole(list.RoleIssuer) || a.HasRole(list.RoleCopyMaker)
	warn := func(format string, args ...any) { r.Warnings = append(r.Warnings, phrase.New(format, args...)) }
	switch owner := review.OwnerOf(a.Certificate); {
	case !review.IsCreditCode(a.Authority) && (issues || a.Authority != l.enrollment.Request.Authority):
		r.object(trust.Refuse(trust.Malformed, "authority %.40q is not a 统一社会信用代码", a.Authority))
	case owner.Code != "" && !owner.MatchesAuthority(a.Authority):
		r.object(trust.Refuse(trust.Contradiction, "the certificate names the authority %s, not %s",
			owner.Code, a.Authority))
	case !issues:
	case owner.Code == "":
		warn("the certificate names no authority code; check that %s is the authority's own", a.Certificate.SubjectText)
	case !owner.IsCertified:
		warn("the code is only in the certificate's name; check that %s is the authority's own",
			a.Certificate.SubjectText)
	case !strings.HasPrefix(a.Authority, "11"): // GB 32100: registered by the 机构编制 department, as a 机关
		warn("%s is not the code of a state organ; check that this body may issue licences", a.Authority)
	}

	if issues && !a.MayIssueAny() {
		warn("it has no type, so it counts only as a further signer of others' credentials")
	}
}

// checkAgainstDraft compares a new anchor with those that have the same key.
func (l *TrustList) checkAgainstDraft(r *Imported, c *certs.Certificate) {
	for i := range l.Draft.Anchors {
		switch a := &l.Draft.Anchors[i]; {
		case !a.CompromisedSince.IsZero() && bytes.Contains(a.Certificate, c.RawSPKI):
			r.object(errCompromised(a))
		case bytes.Equal(a.Certificate, c.Raw) && slices.ContainsFunc(a.Roles, r.Anchor.HasRole):
			r.Warnings = append(r.Warnings, phrase.New("the certificate is also listed as %s", a.ID))
		}
	}
}

// checkCRLAddresses reports the addresses of c that a new anchor cannot have. If one of them was
// needed, `hutong status crls` says so.
func (l *TrustList) checkCRLAddresses(r *Imported, c *certs.Certificate) {
	_, omitted := l.splitCRLAddresses(c)
	r.Notes = omitted
	if len(omitted) > 0 && len(r.Anchor.CRLs) == 0 {
		r.Warnings = append(
			r.Warnings,
			phrase.New(
				"it has no usable CRL address, so nodes will not learn that its CA revokes it; ask the CA for one",
			),
		)
	}
}

func errCompromised(a *list.Anchor) error {
	return trust.Refuse(trust.Contradiction, "the key is that of anchor %s, which is compromised since %s",
		a.ID, a.CompromisedSince)
}
