package verdict

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// The parties to a sealed document are the makers of its seals, its co-signers and its timestamping
// authorities. This file finds their anchors in the issuer's province, and translates the findings
// of judgeKeyUse.

// partyKeyStatus returns the best status of a maker or a co-signer under the anchors that cover it.
// It adds a note to v if the party's CRL is not checked under the best anchor (rule V14).
//
// The anchor needs its grant at the time of issue, because a seal is often older than the list. The
// issuer's signature covers the party's signature, and so proves that the latter existed at the
// time of issue.
func (j *judgement) partyKeyStatus(
	v *Verdict,
	issuer *signer,
	party credential.KeyUse,
) (bestStatus credential.KeyStatus, detail string) {
	cert := party.Certificate
	role := list.RoleIssuer
	signingCtx := j.issuerContext(issuer)
	signingCtx.signedAt = party.UsedAt
	signingCtx.isUndated = false
	signingCtx.provenAt = min(j.issuedAt, cmp.Or(party.StampedAt, j.issuedAt))
	if party.Role == credential.RoleSealMaker {
		role = list.RoleSealMaker

		// Real seals carry the date of an order or of an earlier certificate.
		if party.UsedAt < cert.NotBefore && cert.NotBefore <= j.issuedAt {
			signingCtx.signedAt = cert.NotBefore
		}
	}

	bestStatus = credential.KeyUndecided
	detail = "no anchor with the role " + string(role) + " covers the certificate"
	var bestVerdict *Verdict
	for anchor := range coveringAnchors(issuer.province, cert, role) {
		partySigner := &signer{anchor: anchor, province: issuer.province, path: anchor.Path}
		if anchor.Certificate.Digest() != cert.Digest() { // the anchor is a CA, which must have issued cert
			pool := partySigner.province.SignatureCache().NewPool([]*certs.Certificate{anchor.Certificate}, nil)
			if _, err := pool.FindPath(cert, certs.PathOptions{}, j.input.Budget); err != nil {
				continue
			}

			partySigner.path = slices.Concat([]*certs.Certificate{cert}, anchor.Path)
			partySigner.carriedCertCount = 1
		}

		partyVerdict := j.judgePartyUnder(partySigner, issuer, role, signingCtx, j.issuedAt)
		status, statusDetail := worstKeyStatus(partyVerdict)
		if bestVerdict == nil || status < bestStatus {
			bestStatus = status
			detail = statusDetail
			bestVerdict = partyVerdict
		}

		if bestStatus <= credential.KeyUnusual {
			break
		}
	}

	for partyVerdict := range j.judgePartyUnderUnreadableAnchors(cert, role, signingCtx) {
		if status, statusDetail := worstKeyStatus(partyVerdict); bestVerdict == nil || status < bestStatus {
			bestStatus = status
			detail = statusDetail
			bestVerdict = partyVerdict
		}
	}

	if bestVerdict != nil {
		v.copyCRLNote(bestVerdict)
	}

	return bestStatus, detail
}

// findTimestamper returns the certificate of a timeStamp anchor that a timestamp names and that
// could sign at stampedAt, or nil. Nothing proves the age of a timestamp, so no timestamp counts
// once the key is compromised.
func (j *judgement) findTimestamper(
	issuer *signer,
	stampedAt trust.Time,
	isNamedByTimestamp func(*certs.Certificate) bool,
) *certs.Certificate {
	signingCtx := j.newSigningContext(issuer.province)
	signingCtx.signedAt = stampedAt
	signingCtx.isUndated = false
	for a := range issuer.province.List.SelectByFlags(list.RoleTimestamp.Flag()).Anchors() {
		if !signingCtx.isLogOpen || a.Certificate.IsCA || !isNamedByTimestamp(a.Certificate) {
			continue
		}

		timestamper := &signer{anchor: a, province: issuer.province, path: a.Path}
		status, _ := worstKeyStatus(j.judgePartyUnder(timestamper, issuer, list.RoleTimestamp, signingCtx, stampedAt))
		if status == credential.KeyGood {
			return a.Certificate
		}
	}

	return nil
}

// judgePartyUnder returns the findings of judgeKeyUse about party. The events of both the party's
// authority and the issuer's authority count.
func (j *judgement) judgePartyUnder(
	party, issuer *signer,
	role list.Role,
	signingCtx signingContext,
	grantRequiredAt trust.Time,
) *Verdict {
	v := newVerdict(j.input)
	j.judgeKeyUseUnder(v, party.anchor, &keyUse{
		signingContext:   signingCtx,
		role:             role,
		path:             party.path,
		carriedCertCount: party.carriedCertCount,
		authorities:      slices.Compact([]string{party.anchor.Authority, issuer.anchor.Authority}),
		grantRequiredAt:  grantRequiredAt,
	})

	return v
}

// worstKeyStatus returns the status for the worst finding in v, a result of judgePartyUnder.
func worstKeyStatus(v *Verdict) (worstStatus credential.KeyStatus, detail string) {
	for _, r := range v.Reasons {
		status := credential.KeyGood
		switch {
		case r.Finding == CertificateUsageUnusual:
			status = credential.KeyUnusual
		case r.Finding == CertificateMayNotSign || r.Finding == CertificateNotInForce:
			status = credential.KeyLapsed
		case r.isCRLUnavailable():
			status = credential.KeyCRLUnavailable
		case r.Outcome == Unknown:
			status = credential.KeyUndecided
		case r.Outcome == Failed:
			status = credential.KeyBarred
		}

		if status > worstStatus {
			worstStatus = status
			detail = strings.TrimSuffix(string(r.Finding)+": "+r.Detail, ": ")
		}
	}

	return worstStatus, detail
}

// coveringAnchors yields the anchors with a role that cover c. It does not check that a CA has
// issued c.
func coveringAnchors(p *registry.Province, c *certs.Certificate, role list.Role) iter.Seq[*list.AcceptedAnchor] {
	return func(yield func(*list.AcceptedAnchor) bool) {
		for a := range p.CoveringAnchors(c, role).Anchors() {
			if a.Covers(c) && !yield(a) {
				return
			}
		}
	}
}
