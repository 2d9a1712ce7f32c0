package province

import (
	"bytes"
	"slices"
	"strings"
	"sync"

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

	if anchor.CoversEndEntities() {
		result.warn("with --subject, nodes do not read the CRL that a signer's certificate names, so a stolen seal stays valid after its CA revokes it; list the signer's certificate instead, or have the authority report every lost seal")
	}

	if anchor.Certificate.IsCA {
		return
	}

	canIssue := CanIssue(&anchor.Anchor)
	switch owner := review.OwnerOf(anchor.Certificate); {
	case !review.IsCreditCode(anchor.Authority) && (canIssue || anchor.Authority != l.membership.Request.Authority):
		result.rejectUnlessForced(trust.Refuse(trust.Malformed, "authority %.40q is not a 统一社会信用代码", anchor.Authority))
	case result.spec.IsRegistered || result.spec.IsPlatform:
	case owner.Code != "" && !owner.MatchesAuthority(anchor.Authority):
		if !result.keepsAcceptedOwner(owner) {
			result.rejectUnlessForced(newOtherOwnerError(owner.Code, anchor))
		}

	case !canIssue || result.spec.isSuccessor: // a person has checked the predecessor
	case owner.Code == "" && !result.spec.IsAuthorityConfirmed:
		result.warn("the certificate has no authority code; check that %s belongs to the authority",
			anchor.Certificate.SubjectText)
	case owner.Code != "" && !owner.IsCertified:
		result.warn("the authority code appears only in the certificate's name; check that %s belongs to the authority",
			anchor.Certificate.SubjectText)
	case !strings.HasPrefix(anchor.Authority, "11"): // GB 32100: registered by the 机构编制 department, as a 机关
		result.warn("%s is not the code of a state organ; check that this body may issue licences", anchor.Authority)
	}

	if canIssue && !anchor.MayIssueAny() && !result.spec.isSuccessor {
		result.warn("the anchor has no credential type, so it counts only as an additional signer of other issuers' credentials")
	}
}

// keepsAcceptedOwner reports whether the anchor renews one whose certificate has the same code, which
// a person has already accepted for the authority.
func (r *ImportResult) keepsAcceptedOwner(owner review.Owner) bool {
	return r.IsRenewal() && review.OwnerOf(r.spec.predecessor.Certificate).Code == owner.Code
}

func newOtherOwnerError(ownerCode string, anchor *list.AcceptedAnchor) error {
	if !anchor.HasRole(list.RoleIssuer) {
		return trust.Refuse(trust.Contradiction, "the certificate names the authority %s, not %s",
			ownerCode, anchor.Authority)
	}

	return trust.Refuse(trust.Contradiction,
		"the certificate names the authority %s, not %s; if it is a platform's, enrol its samples with --authorities, and name its fingerprint with --enrol",
		ownerCode, anchor.Authority)
}

// A draftIndex lets an import compare each of thousands of new anchors with the draft, without
// reading the whole draft each time.
type draftIndex struct {
	anchorsByCertificate map[string][]*list.Anchor // by DER
	compromisedAnchors   []*list.Anchor
	hasStatusKey         map[string]bool // by authority
	positiveStarts       positiveStarts
	anchorsByAuthority   map[string][]*list.Anchor
	inactiveByAuthority  map[string][]*list.Anchor
	crlServers           func() map[string]bool
}

func indexDraft(d *Draft) *draftIndex {
	index := &draftIndex{anchorsByCertificate: map[string][]*list.Anchor{}, hasStatusKey: map[string]bool{}}
	index.positiveStarts = findPositiveStarts(d.Anchors)
	index.anchorsByAuthority = map[string][]*list.Anchor{}
	index.inactiveByAuthority = d.inactiveAnchorsByAuthority()
	index.crlServers = sync.OnceValue(d.crlServerSet)
	for i := range d.Anchors {
		anchor := &d.Anchors[i]
		index.anchorsByAuthority[anchor.Authority] = append(index.anchorsByAuthority[anchor.Authority], anchor)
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

// keepAuthorityTerms stops a proposed issuer from changing how a listed authority reports statuses.
// A heartbeat interval would make all the licences of an authority without a connector indeterminate.
func (x *draftIndex) keepAuthorityTerms(result *ImportResult) {
	spec := &result.spec
	if !spec.HasProposedTerms || !spec.IsCoveredByLog() {
		return
	}

	siblings := x.anchorsByAuthority[spec.Authority]
	if i := slices.IndexFunc(siblings, func(a *list.Anchor) bool { return a.ID == spec.ID }); i >= 0 {
		siblings = siblings[i : i+1]
	}

	terms := statusTermsOf(siblings)
	proposedTerms := spec.AnchorGrant
	spec.replaceProposedStatusTerms(terms)
	if !spec.hasStatusTermsOf(proposedTerms) {
		result.Notes = append(result.Notes, phrase.New("the authority is already listed, so it keeps its status signer and heartbeat interval; change them with `hutong province anchor change`"))
	}
}

// reviewNewAnchor compares a new anchor with those that have the same key or authority.
func (x *draftIndex) reviewNewAnchor(result *ImportResult, cert *certs.Certificate) {
	blockers := x.inactiveByAuthority[result.Anchor.Authority]
	if result.spec.renewedID != "" {
		blockers = selectRenewalBlockers(blockers, cert)
	}

	if len(blockers) > 0 && !result.Anchor.HasRole(list.RoleCA) {
		a := blockers[len(blockers)-1]
		result.warn("the authority's anchor %s was suspended or withdrawn as of %s; check that the authority may still sign", a.ID, a.Since)
	}

	if result.IsRenewal() {
		x.reviewRenewedCRLs(result, result.spec.predecessor)
	}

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
	if result.Anchor.Single {
		return
	}

	_, omissionNotes := l.splitCRLAddresses(cert)
	result.Notes = append(result.Notes, omissionNotes...)
	if len(omissionNotes) > 0 && len(result.Anchor.CRLs) == 0 && !result.spec.isSuccessor {
		result.Warnings = append(
			result.Warnings,
			phrase.New("the certificate has no usable CRL address, so nodes will not find out if its CA revokes it; ask the CA for an address"),
		)
	}
}

// noteFirstCRLAddress adds one note if the plan brings CRL addresses into a draft that omits them
// all, because the nodes of such a province probably cannot reach the CAs.
func (p *ImportPlan) noteFirstCRLAddress() {
	i := slices.IndexFunc(p.Results, func(r ImportResult) bool { return r.IsNew && len(r.Anchor.CRLs) > 0 })
	if i < 0 || !p.trustList.omitsAllCRLs() {
		return
	}

	note := phrase.New("the province fetches no CRLs so far, but the licences of new anchors are indeterminate until their CRLs arrive; if the nodes cannot reach the CAs, run `hutong province set crls --off` after the import")
	p.Results[i].Notes = append(p.Results[i].Notes, note)
}

func newCompromisedKeyError(anchor *list.Anchor) error {
	return trust.Refuse(trust.Contradiction, "the key belongs to anchor %s, which has been compromised since %s",
		anchor.ID, anchor.CompromisedSince)
}
