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

// checkCA rejects any grant to an anchor with RoleCA.
func (a *Anchor) checkCA() error {
	grants := len(a.Subjects) + len(a.CredentialTypes) + len(a.Formats) + len(a.StatusKeys)
	switch {
	case !a.HasRole(RoleCA):
	case grants > 0 || a.StatusSigner != SignerSelf || a.StatusCoverage.Kind != CoverageNone:
		return trust.InconsistentField(
			a.at(),
			"the role ca only links paths: want no subjects, types, formats or status keys, the signer self and the coverage none",
		)
	case !a.CompromisedSince.IsZero():
		return trust.InconsistentField(
			a.at(),
			"the role ca has no compromisedSince, which would stop nothing: mark the anchors below it, or import the CRL that revokes it",
		)
	}

	return nil
}

// whyNotChained explains the error of a search for a path from c. It names the certificate that is
// missing, if one is.
func whyNotChained(pool *certs.Pool, c *certs.Certificate, err error) string {
	top := pool.TopCertificate(c)
	switch {
	case !errors.Is(err, certs.ErrNoPath) || top == nil:
		return err.Error()
	case top.Issuer() == top.Subject() && !top.IsCA:
		return fmt.Sprintf(
			"%q has signed its own certificate; the coordinator admits it with `hutong national root add --single`",
			top.SubjectText,
		)
	case top.Issuer() == top.Subject():
		return fmt.Sprintf("%q is not a national root; the coordinator adds one with `hutong national root add`",
			top.SubjectText)
	}

	return fmt.Sprintf(
		"the issuer %q is missing; put its certificate into the same file, or have the coordinator add it with `hutong national root add`",
		top.IssuerText,
	)
}

// Revoked returns the anchors that count but have a certificate in their path that n revokes or holds,
// with the code NotChained. They can sign nothing new. Evaluate keeps them, because a revocation may
// spare earlier signatures. Whoever adds anchors to a list should treat them like e.Refused.
func (e *Evaluated) Revoked(n *national.Document, now trust.Time) (revoked []RefusedAnchor) {
	for _, a := range e.Anchors {
		if r := a.revoked(n, now); r != nil {
			revoked = append(revoked, *r)
		}
	}

	return revoked
}

func (a *Anchored) revoked(n *national.Document, now trust.Time) *RefusedAnchor {
	path := a.PathAt(n, min(now, a.Certificate.NotAfter), true)
	refusal, ok := trust.AsRefusal(a.CheckNotRevoked(n, path, math.MaxInt64))
	if !ok {
		return nil
	}

	hasOtherRevocation := slices.ContainsFunc(path, func(c *certs.Certificate) bool {
		r, revoked := n.Revocation(c)
		return revoked && (!c.IsCA || !r.MayBeReplacement())
	})

	return &RefusedAnchor{
		ID:          a.ID,
		Code:        refusal.Code,
		Detail:      refusal.Detail,
		Certificate: a.Certificate,
		Entry:       &a.Anchor,
		CAReplaced:  !hasOtherRevocation && len(a.findCompromised(n, path)) == 0,
	}
}
