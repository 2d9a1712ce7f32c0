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

// reviewCertificate checks what nodes do not: that the anchor's certificate belongs to its
// authority, and can pass verification in the anchor's roles.
func (l *TrustList) reviewCertificate(result *ImportResult, anchor *list.AcceptedAnchor) {
	if err := anchor.CheckRoles(); err != nil {
		result.rejectUnlessForced(trust.Refuse(trust.Contradiction, "%v", err))
	}

	if anchor.Certificate.IsCA {
		return
	}

	canIssue := anchor.HasRole(list.RoleIssuer) || anchor.HasRole(list.RoleCopyMaker)
	warn := func(format string, args ...any) {
		result.Warnings = append(result.Warnings, phrase.New(format, args...))
	}
	switch owner := review.OwnerOf(anchor.Certificate); {
	case !review.IsCreditCode(anchor.Authority) && (canIssue || anchor.Authority != l.membership.Request.Authority):
		result.rejectUnlessForced(trust.Refuse(trust.Malformed, "authority %.40q is not a 统一社会信用代码", anchor.Authority))
	case owner.Code != "" && !owner.MatchesAuthority(anchor.Authority):
		result.rejectUnlessForced(trust.Refuse(trust.Contradiction, "the certificate names the authority %s, not %s",
			owner.Code, anchor.Authority))
	case !canIssue:
	case owner.Code == "":
		warn("the certificate has no authority code; check that %s belongs to the authority",
			anchor.Certificate.SubjectText)
	case !owner.IsCertified:
		warn("the authority code appears only in the certificate's name; check that %s belongs to the authority",
			anchor.Certificate.SubjectText)
	case !strings.HasPrefix(anchor.Authority, "11"): // GB 32100: registered by the 机构编制 department, as a 机关
		warn("%s is not the code of a state organ; check that this body may issue licences", anchor.Authority)
	}

	if canIssue && !anchor.MayIssueAny() {
		warn("the anchor has no credential type, so it counts only as an additional signer of other issuers' credentials")
	}
}

// A draftIndex lets an import compare each of thousands of new anchors with the draft, without
// reading the whole draft each time.
type draftIndex struct {
	anchorsByCertificate map[string][]*list.Anchor // by DER
	compromisedAnchors   []*list.Anchor
	hasStatusKey         map[string]bool       // by authority
	positiveStarts       map[string]trust.Time // see Draft.PositiveStarts
}

func indexDraft(d *Draft) *draftIndex {
	index := &draftIndex{anchorsByCertificate: map[string][]*list.Anchor{}, hasStatusKey: map[string]bool{}}
	index.positiveStarts = d.PositiveStarts()
	for i := range d.Anchors {
		anchor := &d.Anchors[i]
		der := string(anchor.Certificate)
		index.anchorsByCertificate[der] = append(index.anchorsByCertificate[der], anchor)
		if !anchor.CompromisedSince.IsZero() {
			index.compromisedAnchors = append(index.compromisedAnchors, anchor)
		}

		if len(anchor.StatusKeys) > 0 {
			index.hasStatusKey[anchor.Authority] = true
		}
	}

	return index
}

// reviewNewAnchor compares a new anchor with those that have the same key.
func (x *draftIndex) reviewNewAnchor(result *ImportResult, cert *certs.Certificate) {
	for _, a := range x.compromisedAnchors {
		if bytes.Contains(a.Certificate, cert.RawSPKI) {
			result.rejectUnlessForced(newCompromisedKeyError(a))
		}
	}

	for _, a := range x.anchorsByCertificate[string(cert.Raw)] {
		if a.CompromisedSince.IsZero() && slices.ContainsFunc(a.Roles, result.Anchor.HasRole) {
			result.Warnings = append(result.Warnings, phrase.New("the certificate is also listed as %s", a.ID))
		}
	}
}

// reviewCRLAddresses reports the addresses of cert that a new anchor cannot have. If one of them
// was needed, `hutong status crls` says so.
func (l *TrustList) reviewCRLAddresses(result *ImportResult, cert *certs.Certificate) {
	_, omissionNotes := l.splitCRLAddresses(cert)
	result.Notes = omissionNotes
	if len(omissionNotes) > 0 && len(result.Anchor.CRLs) == 0 {
		result.Warnings = append(
			result.Warnings,
			phrase.New("the certificate has no usable CRL address, so nodes will not find out if its CA revokes it; ask the CA for an address"),
		)
	}
}

func newCompromisedKeyError(anchor *list.Anchor) error {
	return trust.Refuse(trust.Contradiction, "the key belongs to anchor %s, which has been compromised since %s",
		anchor.ID, anchor.CompromisedSince)
}
