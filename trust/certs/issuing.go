package certs

import (
	"errors"
	"fmt"
)

// Why a certificate may not stand where a path has it.
var (
	// ErrNotCA is returned when the supposed issuer may not sign certificates: basicConstraints without cA, or a
	// keyUsage extension without keyCertSign.
	ErrNotCA = errors.New("issuer may not sign certificates")
	// ErrPathLength is returned when a CA certificate allows fewer CAs below it than there are. It is an ErrNotCA, too.
	ErrPathLength = fmt.Errorf("%w: more CAs stand below it than its path length allows", ErrNotCA)
	// ErrSignature is returned when the signature does not verify under the issuer's key, or was made with an
	// algorithm that is not admitted or does not fit the key.
	ErrSignature = errors.New("signature does not verify under the issuer's key")
	// ErrIssuerName is returned when the certificate names another issuer.
	ErrIssuerName = errors.New("issuer's name is another one")
)

// allows is what every certificate of a path must fulfil, the first one included.
func (c *Certificate) allows(a PathOptions) error {
	if !a.At.IsZero() && !c.InForce(a.At) {
		return fmt.Errorf("%w at %s: it runs from %s to %s", ErrNotInForce, a.At, c.NotBefore, c.NotAfter)
	}
	if err := c.checkCritical(); err != nil {
		return err
	}
	return c.checkUse(a.Use)
}

// mayIssue is what a certificate above others must fulfil; below is how many CAs its path length counts.
func (c *Certificate) mayIssue(below int, a PathOptions) error {
	if !c.CA {
		return fmt.Errorf("%w: it is not marked as a CA", ErrNotCA)
	}
	if c.KeyUsagePresent && c.KeyUsage&KeyCertSign == 0 {
		return fmt.Errorf("%w: its key usage lacks keyCertSign", ErrNotCA)
	}
	if c.PathLen >= 0 && below > c.PathLen {
		return fmt.Errorf("%w: %d, got %d", ErrPathLength, c.PathLen, below)
	}
	return c.allows(a)
}

// selfIssued reports whether a CA issued the certificate to itself, as it does when it changes its key. Path lengths do not count
// such certificates.
func (c *Certificate) selfIssued() bool { return c.issuer == c.subject }

// CheckSignatureFrom returns nil if parent issued c: parent's subject is the issuer that c names, parent is a CA that may sign
// certificates, and c's signature verifies under its key. Validity, the length of the path and revocation are not looked at.
func (c *Certificate) CheckSignatureFrom(parent *Certificate) error {
	if c.issuer != parent.subject || c.issuer == emptyName {
		return ErrIssuerName
	}
	if err := parent.mayIssue(0, PathOptions{}); err != nil {
		return err
	}
	if !c.VerifiesUnder(parent) {
		return ErrSignature
	}
	return nil
}

// VerifiesUnder reports whether c's signature verifies under parent's key, and nothing else: not whether parent may
// sign certificates, nor whether it is the issuer that c names. It is for telling a forgery from a CA certificate with
// the wrong extensions; no path is built with it.
func (c *Certificate) VerifiesUnder(parent *Certificate) bool {
	return c.signatureAlg.verify(parent.key, c.rawTBS, c.signature)
}
