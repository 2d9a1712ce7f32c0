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

// The parties to a sealed document are the makers of its seals, its co-signers and its time stampers.
// This file finds their anchors in the issuer's province, and translates the findings of couldSign.

// partyStatus returns the best status of a maker or a co-signer under the anchors that cover it.
//
// The anchor needs its grant at the time of issue, because a seal is often older than the list. The
// issuer's signature covers the party's, so it proves that this existed at the time of issue.
func (j *judgement) partyStatus(issuer *signer, k credential.KeyUse) (best credential.KeyStatus, detail string) {
	c := k.Certificate
	role := list.RoleIssuer
	use := j.issuersSigning(issuer)
	use.at = k.UsedAt
	use.undated = false
	use.existed = min(j.issued, cmp.Or(k.StampedAt, j.issued))
	if k.Role == credential.RoleSealMaker {
		role = list.RoleSealMaker

		// real seals carry the date of an order or of an earlier certificate
		if k.UsedAt < c.NotBefore && c.NotBefore <= j.issued {
			use.at = c.NotBefore
		}
	}

	best = credential.KeyUndecided
	detail = "no anchor with the role " + string(role) + " covers the certificate"
	covered := false
	for a := range covering(issuer.province, c, role) {
		s := &signer{anchor: a, province: issuer.province, path: a.Path}
		if a.Certificate.Digest() != c.Digest() { // a is a CA, which must have issued c
			pool := s.province.SignatureCache().NewPool([]*certs.Certificate{a.Certificate}, nil)
			if _, err := pool.FindPath(c, certs.PathOptions{}, j.in.Budget); err != nil {
				continue
			}

			s.path = slices.Concat([]*certs.Certificate{c}, a.Path)
			s.carried = 1
		}

		if status, why := j.statusUnder(s, issuer, role, use, j.issued); !covered || status < best {
			best = status
			detail = why
			covered = true
		}

		if best <= credential.KeyUnusual {
			break
		}
	}

	return best, detail
}

// timeStamper returns the certificate of a timeStamp anchor that a stamp names and that could sign
// at its time, or nil. Nothing proves the age of a stamp, so none counts after a theft of the key.
func (j *judgement) timeStamper(issuer *signer, at trust.Time, named func(*certs.Certificate) bool) *certs.Certificate {
	use := j.signingIn(issuer.province)
	use.at = at
	use.undated = false
	for a := range issuer.province.List.SelectByFlags(list.RoleTimestamp.Flag()).Anchors() {
		if !use.logOpen || a.Certificate.IsCA || !named(a.Certificate) {
			continue
		}

		s := &signer{anchor: a, province: issuer.province, path: a.Path}
		if status, _ := j.statusUnder(s, issuer, list.RoleTimestamp, use, at); status == credential.KeyGood {
			return a.Certificate
		}
	}

	return nil
}

// statusUnder returns the worst finding of couldSign about the party s. The events of its own and
// of the issuer's authority count.
func (j *judgement) statusUnder(
	s, issuer *signer,
	role list.Role,
	use signing,
	granted trust.Time,
) (worst credential.KeyStatus, detail string) {
	found := newVerdict(j.in)
	j.couldSignUnder(found, s.anchor, &keyUse{
		signing:     use,
		role:        role,
		path:        s.path,
		carried:     s.carried,
		authorities: slices.Compact([]string{s.anchor.Authority, issuer.anchor.Authority}),
		granted:     granted,
	})
	for _, r := range found.Reasons {
		status := credential.KeyGood
		switch {
		case r.Finding == CertificateUsageUnusual:
			status = credential.KeyUnusual
		case r.Finding == CertificateMayNotSign || r.Finding == CertificateNotInForce:
			status = credential.KeyLapsed
		case r.Outcome == Unknown:
			status = credential.KeyUndecided
		case r.Outcome == Failed:
			status = credential.KeyBarred
		}

		if status > worst {
			worst = status
			detail = strings.TrimSuffix(string(r.Finding)+": "+r.Detail, ": ")
		}
	}

	return worst, detail
}

// covering yields the anchors with a role that cover c. It does not check that a CA has issued c.
func covering(p *registry.Province, c *certs.Certificate, role list.Role) iter.Seq[*list.AcceptedAnchor] {
	return func(yield func(*list.AcceptedAnchor) bool) {
		for a := range p.CoveringAnchors(c, role).Anchors() {
			if a.Covers(c) && !yield(a) {
				return
			}
		}
	}
}
