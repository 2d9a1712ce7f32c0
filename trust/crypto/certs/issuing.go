package certs

import (
	"errors"
	"fmt"
)

// Errors about a certificate issuer.
var (
	// ErrNotCA is returned when the supposed issuer may not sign certificates: basicConstraints
	// without cA, or a keyUsage extension without keyCertSign.
	ErrNotCA = errors.New("the certificate issuer may not sign certificates")
	// ErrPathLength is returned when a path violates a CA's path length constraint. It wraps ErrNotCA.
	ErrPathLength = fmt.Errorf("%w: path length constraint exceeded", ErrNotCA)
	// ErrSignature is returned when the signature is invalid, or its algorithm does not match the
	// issuer's key.
	ErrSignature = errors.New("signature does not verify under the key of the certificate issuer or CRL issuer")
	// ErrAlgorithm is returned when the signature's algorithm is not accepted, such as SHA-1.
	ErrAlgorithm = errors.New("the signature of the certificate issuer or CRL issuer has an algorithm that is not accepted, so it was not checked")
	// ErrIssuerName is returned when the certificate names a different issuer.
	ErrIssuerName = errors.New("X.509 issuer name does not match")
)

// checkPathRules checks the rules that apply to every certificate in a path, including the leaf.
func (c *Certificate) checkPathRules(opts PathOptions) error {
	if !opts.InForceAt.IsZero() && !c.InForce(opts.InForceAt) {
		return fmt.Errorf("%w at %s: it is valid from %s to %s", ErrNotInForce, opts.InForceAt, c.NotBefore, c.NotAfter)
	}

	if opts.Exclude != nil && opts.Exclude(c) {
		return ErrNotInForce
	}

	if err := c.checkCriticalExtensions(); err != nil {
		return err
	}

	return c.checkExtendedKeyUsage(opts.Use)
}

// checkCanIssue checks the rules for an issuer. casBelow is the number of CAs that count against
// its path length.
func (c *Certificate) checkCanIssue(casBelow int, opts PathOptions) error {
	if !c.IsCA {
		return fmt.Errorf("%w: it is not marked as a CA", ErrNotCA)
	}

	if c.KeyUsagePresent && c.KeyUsage&KeyCertSign == 0 {
		return fmt.Errorf("%w: its key usage does not include keyCertSign", ErrNotCA)
	}

	if c.PathLen >= 0 && casBelow > c.PathLen {
		return fmt.Errorf("%w: the issuer allows at most %d CAs below it, but the path has %d",
			ErrPathLength, c.PathLen, casBelow)
	}

	return c.checkPathRules(opts)
}

// isSelfIssued reports whether a CA issued the certificate to itself, as it does when it changes
// its key. Path lengths do not count such certificates.
func (c *Certificate) isSelfIssued() bool { return c.issuer == c.subject }

// CheckSignatureFrom checks that parent is the named issuer of c, may sign certificates, and made
// the signature. It does not check validity, path length or revocation.
func (c *Certificate) CheckSignatureFrom(parent *Certificate) error {
	if c.issuer != parent.subject || c.issuer == emptyName {
		return ErrIssuerName
	}

	if err := parent.checkCanIssue(0, PathOptions{}); err != nil {
		return err
	}

	if !c.VerifiesUnder(parent) {
		return c.SignatureError()
	}

	return nil
}

// VerifiesUnder reports whether c's signature verifies under parent's key. It checks neither names
// nor extensions, so it is not enough to establish trust. It distinguishes a forgery from a CA
// certificate with the wrong extensions.
func (c *Certificate) VerifiesUnder(parent *Certificate) bool {
	return c.signatureScheme.verify(parent.key, c.rawTBS, c.signature)
}
