package list

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// sm2Formats are the formats whose signatures are always SM2.
var sm2Formats = []string{"HT1", "OFD"}

// GrantedSince returns the start of the anchor's first status.
func (a *Anchor) GrantedSince() trust.Time { return a.statusPeriods()[0].Since }

// CheckRoles returns an error if, in one of the anchor's roles, no signature under its certificate
// can ever pass a verdict. Nodes do not reject such an anchor, so a province checks this before it
// lists one.
func (a *AcceptedAnchor) CheckRoles() error {
	for _, role := range a.Roles {
		if err := a.checkRole(role); err != nil {
			return fmt.Errorf("the certificate can never be accepted in the role %s: %w", role, err)
		}
	}

	return nil
}

func (a *AcceptedAnchor) checkRole(role Role) error {
	cert := a.Certificate
	signingUse := certs.SignDocuments
	switch {
	case role == RoleCA:
		return nil
	case role == RoleTimestamp && cert.IsCA:
		return errors.New("it is a CA certificate")
	case role == RoleTimestamp:
		signingUse = certs.SignTimestamps
	case cert.IsCA && len(a.Subjects) > 0: // the CA does not sign credentials itself
		return certs.CheckPath(a.Path, certs.PathOptions{Use: signingUse})
	case !a.Covers(cert):
		return errors.New("it is a CA certificate, and the anchor names no subject")
	}

	if grantedAt := a.GrantedSince(); grantedAt > cert.NotAfter && role != RoleSealMaker {
		return fmt.Errorf("its expiry (%s) is before the start of its grant (%s)", cert.NotAfter, grantedAt)
	}

	needsSM2 := role != RoleIssuer && (role != RoleTimestamp || !cert.CanVerify(certs.RS256))
	for _, format := range sm2Formats {
		needsSM2 = needsSM2 || a.AllowsFormat(format)
	}

	if needsSM2 && cert.SM2Key() == nil {
		return errors.New("seals and the HT1 and OFD formats require an SM2 key, and timestamps require an SM2 or RSA key")
	}

	if role == RoleSealMaker {
		return cert.CheckCanSignIgnoringUsage() // a verdict only notes an unusual key usage or an expiry
	}

	err := a.checkCanSign(signingUse)
	if role == RoleIssuer &&
		a.IsSingleSigner() &&
		(errors.Is(err, certs.ErrKeyUsage) || errors.Is(err, certs.ErrExtendedUsage)) {
		return nil // a verdict only notes this
	}

	return err
}

// checkCanSign checks that the anchor's certificate and its path both allow a use.
func (a *AcceptedAnchor) checkCanSign(use certs.Use) error {
	if err := a.Certificate.CheckCanSign(use); err != nil {
		return err
	}

	return certs.CheckPath(a.Path, certs.PathOptions{Use: use})
}
