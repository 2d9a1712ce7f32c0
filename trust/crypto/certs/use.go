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
	AnyUse        Use = iota // ignore extended key usage
	SignDocuments            // credentials, documents and seals
	StampTime                // time stamps (RFC 3161)
)

// Errors of CanSign.
var (
	// ErrKeyUsage is returned when the keyUsage extension does not allow the key to sign documents.
	ErrKeyUsage = errors.New("key usage has neither digitalSignature nor nonRepudiation")
	// ErrExtendedUsage is returned when the extended key usage does not allow the use.
	ErrExtendedUsage = errors.New("extended key usage does not allow this use")
	// ErrKeyAlgorithm is returned when no supported algorithm can use the key.
	ErrKeyAlgorithm = errors.New("public key is not usable for SM2 or RS256 (RSA of 2048 bits or more)")
	// ErrCriticalExtension is returned when a critical extension is not understood.
	ErrCriticalExtension = errors.New("critical extension is not understood")
)

// Extended key usage OIDs from RFC 5280.
const (
	anyPurpose      = "2.5.29.37.0"
	pkixPurposes    = "1.3.6.1.5.5.7.3." // id-kp
	clientAuth      = pkixPurposes + "2"
	emailProtection = pkixPurposes + "4"
)

// Purposes for Template.ExtendedKeyUsage.
const (
	TimeStamping    = pkixPurposes + "8"  // required by RFC 3161
	DocumentSigning = pkixPurposes + "36" // RFC 9336
)

// serverAndCodePurposes lists the web server and code signing purposes outside pkixPurposes.
var serverAndCodePurposes = []string{
	"1.3.6.1.4.1.311.10.3.3",
	"2.16.840.1.113730.4.1",
	"1.3.6.1.4.1.311.2.1.21",
	"1.3.6.1.4.1.311.2.1.22",
}

// CanSign checks that the certificate allows its key to sign for u. It requires a supported
// algorithm, a matching extended key usage, and no unknown critical extension. A certificate
// without extended key usage allows both uses, as real time-stamping certificates need. If keyUsage
// is present, it must include digitalSignature or nonRepudiation. Other bits are allowed, because
// real tax certificates set all of them.
func (c *Certificate) CanSign(u Use) error {
	if _, ok := c.Algorithm(); !ok {
		return ErrKeyAlgorithm
	}

	if c.KeyUsagePresent && c.KeyUsage&signingUsages == 0 {
		return ErrKeyUsage
	}

	if err := c.checkUse(u); err != nil {
		return err
	}

	return c.checkCritical()
}

// CanSignAsListed is CanSign without the usages, for a certificate whose role a trust list decides.
func (c *Certificate) CanSignAsListed() error {
	if err := c.CanSign(AnyUse); !errors.Is(err, ErrKeyUsage) {
		return err
	}

	return c.checkCritical()
}

// checkUse applies to every certificate in a path, so a CA's extended key usage restricts the
// certificates below it.
func (c *Certificate) checkUse(u Use) error {
	if u == AnyUse || !c.ExtendedKeyUsagePresent || slices.Contains(c.ExtendedKeyUsage, anyPurpose) {
		return nil
	}

	allowed := slices.Contains(c.ExtendedKeyUsage, TimeStamping)
	if u == SignDocuments {
		allowed = signsDocuments(c.ExtendedKeyUsage)
	}

	switch {
	case len(c.ExtendedKeyUsage) == 0:
		return fmt.Errorf("%w, or cannot be read", ErrExtendedUsage)
	case !allowed:
		return fmt.Errorf("%w: %s", ErrExtendedUsage, strings.Join(c.ExtendedKeyUsage, ", "))
	}

	return nil
}

// signsDocuments reports whether the purposes allow signing documents. Email protection, document
// signing and private purposes do. So does clientAuth on its own, because people and organizations
// sign with login certificates. It does not count next to other purposes, because server
// certificates list it too.
func signsDocuments(purposes []string) bool {
	login := false
	foreign := false
	for _, p := range purposes {
		switch {
		case p == emailProtection, p == DocumentSigning:
			return true
		case p == clientAuth:
			login = true
		case strings.HasPrefix(p, pkixPurposes), slices.Contains(serverAndCodePurposes, p):
			foreign = true
		default:
			return true
		}
	}

	return login && !foreign
}
