package list

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// checkCARole rejects any grant to an anchor with RoleCA.
func (a *Anchor) checkCARole() error {
	grantCount := len(a.Subjects) + len(a.CredentialTypes) + len(a.Formats) + len(a.StatusKeys)
	switch {
	case !a.HasRole(RoleCA):
	case grantCount > 0 || a.StatusSigner != SignerSelf || a.StatusCoverage.Kind != CoverageNone:
		return trust.InconsistentField(a.fieldPath(),
			"the role ca only links certificate paths: it must have no subjects, types, formats or status keys, statusSigner must be self, and statusCoverage must be none")
	case !a.CompromisedSince.IsZero():
		return trust.InconsistentField(a.fieldPath(),
			"the role ca cannot have compromisedSince, because it would have no effect; mark the anchors below the CA, or import the CRL that revokes it")
	}

	return nil
}

// explainPathError explains why no certificate path from c was found. If a certificate is missing,
// the explanation names it.
func explainPathError(pool *certs.Pool, c *certs.Certificate, err error) string {
	topCert := pool.UntrustedChainTop(c)
	switch {
	case !errors.Is(err, certs.ErrNoPath) || topCert == nil:
		return err.Error()
	case topCert.Issuer() == topCert.Subject() && !topCert.IsCA:
		return fmt.Sprintf("%q has signed its own certificate; the coordinator admits it with `hutong national root add --single`",
			topCert.SubjectText)
	case topCert.Issuer() == topCert.Subject():
		return fmt.Sprintf("%q is not a national root; the coordinator adds one with `hutong national root add`",
			topCert.SubjectText)
	}

	return fmt.Sprintf("the issuer %q is missing; put its certificate into the same file, or have the coordinator add it with `hutong national root add`",
		topCert.IssuerText)
}

// RevokedAnchors returns, with the code NotChained, the accepted anchors whose path has a
// certificate that nationalList revokes or puts on hold. They cannot sign anything new. Evaluate
// still accepts them, because a revocation may leave earlier signatures valid. Code that adds
// anchors to a list should treat them like e.RefusedAnchors.
func (e *Evaluated) RevokedAnchors(nationalList *national.Document, now trust.Time) (anchors []RefusedAnchor) {
	for _, a := range e.Anchors {
		if r := a.revocationRefusal(nationalList, now); r != nil {
			anchors = append(anchors, *r)
		}
	}

	return anchors
}

func (a *AcceptedAnchor) revocationRefusal(nationalList *national.Document, now trust.Time) *RefusedAnchor {
	path := a.PathAt(nationalList, min(now, a.Certificate.NotAfter), true)
	refusal, ok := trust.AsRefusal(a.CheckNotRevoked(nationalList, path, math.MaxInt64))
	if !ok {
		return nil
	}

	hasOtherRevocation := slices.ContainsFunc(path, func(c *certs.Certificate) bool {
		r, revoked := nationalList.Revocation(c)
		return revoked && (!c.IsCA || !r.MayBeReplacement())
	})

	return &RefusedAnchor{
		ID:          a.ID,
		Code:        refusal.Code,
		Detail:      refusal.Detail,
		Certificate: a.Certificate,
		Entry:       &a.Anchor,
		CAReplaced:  !hasOtherRevocation && len(a.findCompromisedCerts(nationalList, path)) == 0,
	}
}
