package certs

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A Use is what a key is used for, as far as extended key usage (RFC 5280, 4.2.1.12) tells uses apart.
type Use uint8

// The uses.
const (
	AnyUse        Use = iota // extended key usage is not looked at
	SignDocuments            // credentials, documents and seals
	StampTime                // time stamps (RFC 3161)
)

// Errors of CanSign and CanIssueType.
var (
	// ErrKeyUsage is returned when the keyUsage extension does not allow the key to sign documents.
	ErrKeyUsage = errors.New("key usage has neither digitalSignature nor nonRepudiation")
	// ErrExtendedUsage is returned when the extended key usage does not allow the use.
	ErrExtendedUsage = errors.New("extended key usage is for something else")
	// ErrKeyAlgorithm is returned when the key fits none of the admitted algorithms.
	ErrKeyAlgorithm = errors.New("public key fits none of SM2, ES256 (P-256) and PS256 (RSA of 2048 bits or more)")
	// ErrCriticalExtension is returned when a critical extension is not understood.
	ErrCriticalExtension = errors.New("critical extension is not understood")
	// ErrCredentialType is returned when the extended key usage names the credential types of the key, and not this one.
	ErrCredentialType = errors.New("extended key usage is for other credential types")
)

// Purposes of RFC 5280 and of others that need to be told apart.
const (
	anyPurpose      = "2.5.29.37.0"
	pkixPurposes    = "1.3.6.1.5.5.7.3." // the arc of the standard's purposes
	clientAuth      = pkixPurposes + "2"
	emailProtection = pkixPurposes + "4"
)

// Purposes that certificates are made with here.
const (
	TimeStamping    = pkixPurposes + "8"  // RFC 3161 demands it
	DocumentSigning = pkixPurposes + "36" // RFC 9336
)

// foreignPurposes are those outside pkixPurposes that say that a certificate is a web server's or signs programs.
var serverAndCodePurposes = []string{"1.3.6.1.4.1.311.10.3.3", "2.16.840.1.113730.4.1", "1.3.6.1.4.1.311.2.1.21", "1.3.6.1.4.1.311.2.1.22"}

// healthPurposes are what the EU's digital COVID certificates limit their signers by. Both arcs occur: the specification has the
// second, most certificates have the first.
var healthPurposes = map[string]string{
	"1.3.6.1.4.1.0.1847.2021.1.1": "test", "1.3.6.1.4.1.1847.2021.1.1": "test",
	"1.3.6.1.4.1.0.1847.2021.1.2": "vaccination", "1.3.6.1.4.1.1847.2021.1.2": "vaccination",
	"1.3.6.1.4.1.0.1847.2021.1.3": "recovery", "1.3.6.1.4.1.1847.2021.1.3": "recovery",
}

// CanSign returns nil if the key may be used so as far as its certificate says: an admitted algorithm, digitalSignature or
// nonRepudiation if there is a keyUsage extension (real tax certificates set all bits at once, so nothing asks for "signing
// only"), an extended key usage that allows it, and no critical extension beyond understanding. Who stamps time needs the extended
// key usage for it.
func (c *Certificate) CanSign(u Use) error {
	if _, ok := c.Algorithm(); !ok {
		return ErrKeyAlgorithm
	}
	if c.KeyUsagePresent && c.KeyUsage&signingUsages == 0 {
		return ErrKeyUsage
	}
	if u == StampTime && !slices.Contains(c.ExtendedKeyUsage, TimeStamping) {
		return fmt.Errorf("%w: it lacks time stamping", ErrExtendedUsage)
	}
	if err := c.checkUse(u); err != nil {
		return err
	}
	return c.checkCritical()
}

// checkUse holds for every certificate of a path: a CA that names purposes certifies for no others.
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

// signsDocuments reports whether one of the purposes may mean documents: mail, documents, or an authority's own purpose. People and
// organizations have certificates for logging in alone and sign with them, but a server's names that purpose, too.
func signsDocuments(purposes []string) bool {
	login, foreign := false, false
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

// CredentialTypes returns the credential types that the extended key usage limits the key to, in ascending order. Nil: it
// limits nothing.
func (c *Certificate) CredentialTypes() []string {
	var types []string
	for _, p := range c.ExtendedKeyUsage {
		if t := healthPurposes[p]; t != "" && !slices.Contains(types, t) {
			types = append(types, t)
		}
	}
	slices.Sort(types)
	return types
}

// CanIssueType returns nil if the certificate does not limit its key to other credential types.
func (c *Certificate) CanIssueType(credentialType string) error {
	if types := c.CredentialTypes(); types != nil && !slices.Contains(types, credentialType) {
		return fmt.Errorf("%w: %s", ErrCredentialType, strings.Join(types, ", "))
	}
	return nil
}
