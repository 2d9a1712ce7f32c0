package certs

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A Use is a purpose that extended key usage (RFC 5280, 4.2.1.12) can allow or forbid.
type Use uint8

// Key purposes.
const (
	AnyUse         Use = iota // ignore extended key usage
	SignDocuments             // credentials, documents and seals
	SignTimestamps            // timestamps (RFC 3161)
)

// Errors of CheckCanSign.
var (
	// ErrKeyUsage is returned when the keyUsage extension does not allow the key to sign documents.
	ErrKeyUsage = errors.New("key usage has neither digitalSignature nor nonRepudiation")
	// ErrExtendedUsage is returned when the extended key usage does not allow the use.
	ErrExtendedUsage = errors.New("extended key usage does not allow this use")
	// ErrKeyAlgorithm is returned when no supported algorithm can use the key.
	ErrKeyAlgorithm = errors.New("public key is not usable for SM2 or RS256 (RSA of 2048 bits or more)")
	// ErrCriticalExtension is returned when a critical extension is not understood.
	ErrCriticalExtension = errors.New("unsupported critical extension")
)

// Extended key usage OIDs from RFC 5280.
const (
	oidAnyPurpose      = "2.5.29.37.0"
	pkixPurposePrefix  = "1.3.6.1.5.5.7.3." // id-kp
	oidClientAuth      = pkixPurposePrefix + "2"
	oidEmailProtection = pkixPurposePrefix + "4"
)

// Purposes for Template.ExtendedKeyUsage.
const (
	Timestamping    = pkixPurposePrefix + "8"  // required by RFC 3161
	DocumentSigning = pkixPurposePrefix + "36" // RFC 9336
)

// serverAndCodePurposes lists the web server and code signing purposes outside pkixPurposePrefix.
var serverAndCodePurposes = []string{
	"1.3.6.1.4.1.311.10.3.3",
	"2.16.840.1.113730.4.1",
	"1.3.6.1.4.1.311.2.1.21",
	"1.3.6.1.4.1.311.2.1.22",
}

// CheckCanSign checks that the certificate allows its key to sign for u. It requires a supported
// algorithm, a matching extended key usage, and no unknown critical extension. A certificate
// without extended key usage allows both uses, which real timestamping certificates rely on. If
// keyUsage is present, it must include digitalSignature or nonRepudiation. Other bits are allowed,
// because real tax certificates set all of them.
func (c *Certificate) CheckCanSign(u Use) error {
	if _, ok := c.Algorithm(); !ok {
		return ErrKeyAlgorithm
	}

	if c.KeyUsagePresent && c.KeyUsage&signingUsages == 0 {
		return ErrKeyUsage
	}

	if err := c.checkExtendedKeyUsage(u); err != nil {
		return err
	}

	return c.checkCriticalExtensions()
}

// CheckCanSignIgnoringUsage is like CheckCanSign, but ignores key usage and extended key usage. It
// is for a certificate whose role a trust list decides.
func (c *Certificate) CheckCanSignIgnoringUsage() error {
	if err := c.CheckCanSign(AnyUse); !errors.Is(err, ErrKeyUsage) {
		return err
	}

	return c.checkCriticalExtensions()
}

// checkExtendedKeyUsage applies to every certificate in a path, so a CA's extended key usage
// restricts the certificates below it.
func (c *Certificate) checkExtendedKeyUsage(u Use) error {
	if u == AnyUse || !c.ExtendedKeyUsagePresent || slices.Contains(c.ExtendedKeyUsage, oidAnyPurpose) {
		return nil
	}

	allowed := slices.Contains(c.ExtendedKeyUsage, Timestamping)
	if u == SignDocuments {
		allowed = allowsDocumentSigning(c.ExtendedKeyUsage)
	}

	switch {
	case len(c.ExtendedKeyUsage) == 0:
		return fmt.Errorf("%w, or cannot be read", ErrExtendedUsage)
	case !allowed:
		return fmt.Errorf("%w: %s", ErrExtendedUsage, strings.Join(c.ExtendedKeyUsage, ", "))
	}

	return nil
}

// allowsDocumentSigning reports whether the purposes allow signing documents. Email protection,
// document signing and private purposes do. So does oidClientAuth on its own, because people and
// organizations sign with login certificates. It does not count next to other purposes, because
// server certificates list it too.
func allowsDocumentSigning(purposes []string) bool {
	hasClientAuth := false
	hasOtherPurpose := false
	for _, p := range purposes {
		switch {
		case p == oidEmailProtection, p == DocumentSigning:
			return true
		case p == oidClientAuth:
			hasClientAuth = true
		case strings.HasPrefix(p, pkixPurposePrefix), slices.Contains(serverAndCodePurposes, p):
			hasOtherPurpose = true
		default:
			return true
		}
	}

	return hasClientAuth && !hasOtherPurpose
}
