package certs

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// KeyUsage is the set of purposes in the keyUsage extension (RFC 5280, 4.2.1.3). The extension's
// first bit is the least significant.
type KeyUsage uint16

// Key usages.
const (
	DigitalSignature KeyUsage = 1 << iota
	NonRepudiation            // also called contentCommitment
	KeyEncipherment
	DataEncipherment
	KeyAgreement
	KeyCertSign
	CRLSign
	EncipherOnly
	DecipherOnly
)

const (
	signingUsages    = DigitalSignature | NonRepudiation
	encryptingUsages = KeyEncipherment | DataEncipherment | KeyAgreement | EncipherOnly | DecipherOnly
)

// A Certificate is a parsed X.509 certificate. Its fields are read-only.
type Certificate struct {
	Raw        []byte // the whole DER
	RawIssuer  []byte // DER of the issuer's name
	RawSubject []byte // DER of the subject's name
	RawSPKI    []byte // the SubjectPublicKeyInfo as encoded

	// SerialDER is the serial number as a DER INTEGER with tag and length. It is normalized to the
	// minimal encoding, so a CRL entry matches its certificate even if the CA padded one of them.
	SerialDER  []byte
	SerialText string // the serial's bytes in lower-case hexadecimal

	// SubjectText and IssuerText are for display: RFC 4514 order, at most 512 bytes, printable
	// characters only. Do not log them, because a subject can name a person.
	SubjectText string
	IssuerText  string

	NotBefore trust.Time // inclusive
	NotAfter  trust.Time // inclusive

	IsCA    bool // basicConstraints has cA
	PathLen int  // maximum number of CAs between this CA and an end entity; −1 if unlimited

	KeyUsage                KeyUsage // 0 if the extension is absent
	KeyUsagePresent         bool     // whether the extension is present
	ExtendedKeyUsage        []string // dotted OIDs; empty if the extension is malformed
	ExtendedKeyUsagePresent bool     // whether the extension is present
	SubjectKeyID            []byte   // nil if absent
	AuthorityKeyID          []byte   // nil if absent

	// Defects describes, for operators, deviations from the standards that do not affect the signed
	// content.
	Defects []string

	additionalOrgCodes []string // see additionalOrgCodeOIDs

	envelope
	key                      publicKey
	orgCode                  string
	unhandledCriticalOIDs    []string // critical extensions that this package does not understand
	rawCRLDistributionPoints []byte   // the value of cRLDistributionPoints
	rawFreshestCRL           []byte   // the value of freshestCRL
	digest                   trust.Digest
	keyID                    trust.KeyID
	issuer                   Name
	subject                  Name
}

// Digest returns the SM3 of the certificate's DER.
func (c *Certificate) Digest() trust.Digest { return c.digest }

// KeyID returns the SM3 of the SubjectPublicKeyInfo as encoded in the certificate.
func (c *Certificate) KeyID() trust.KeyID { return c.keyID }

// CanonicalKeyID returns the SM3 of the canonical SubjectPublicKeyInfo. All certificates for one
// key have the same CanonicalKeyID.
func (c *Certificate) CanonicalKeyID() trust.KeyID { return c.key.id }

// SubjectDigest returns the SM3 of the subject name's DER, by which a trust list can name an end
// entity.
func (c *Certificate) SubjectDigest() trust.Digest { return sm3.Sum(c.RawSubject) }

// Subject returns the canonical subject name.
func (c *Certificate) Subject() Name { return c.subject }

// Issuer returns the canonical issuer name.
func (c *Certificate) Issuer() Name { return c.issuer }

// SameIssuerAndSerial reports whether both certificates have the same issuer and serial number,
// which is how a revocation identifies a certificate.
func (c *Certificate) SameIssuerAndSerial(other *Certificate) bool {
	return c.issuer == other.issuer && bytes.Equal(c.SerialDER, other.SerialDER)
}

// OrganizationCode returns the code in extension 1.2.156.10260.4.1.4 (组织机构代码 or
// 统一社会信用代码), or "".
func (c *Certificate) OrganizationCode() string { return c.orgCode }

// Algorithm returns the family of algorithms with which the key may verify credentials, or false if
// there is none.
func (c *Certificate) Algorithm() (Algorithm, bool) { return c.key.algorithm() }

// CanVerify reports whether the key may verify credentials with alg.
func (c *Certificate) CanVerify(alg Algorithm) bool {
	family, ok := c.Algorithm()
	return ok && family == alg.Family()
}

// KeyType describes the key for display: "SM2", "RSA-1024", "P-256" or "?".
func (c *Certificate) KeyType() string {
	switch k := c.key; {
	case k.sm2 != nil:
		return "SM2"
	case k.ec != nil:
		return k.ec.Params().Name
	case c.RSABits() > 0:
		return fmt.Sprint("RSA-", c.RSABits())
	}

	return "?"
}

// SM2Key returns the certificate's key, or nil if it is not an SM2 key.
func (c *Certificate) SM2Key() *sm2sig.PublicKey { return c.key.sm2 }

// Verify reports whether signature is valid for message under the certificate's key. An SM2
// signature (default user ID) is r ‖ s in 64 bytes. Verify returns false unless CanVerify(alg) is
// true.
func (c *Certificate) Verify(alg Algorithm, message, signature []byte) bool {
	return c.key.verify(alg, message, signature)
}

// VerifyDigest is like Verify, for a caller that has hashed the message itself. For SM2, digest is
// SM3(Z ‖ message) with the Z of the certificate's key.
func (c *Certificate) VerifyDigest(alg Algorithm, digest, signature []byte) bool {
	return c.key.verifyDigest(alg, digest, signature)
}

func (c *Certificate) checkCriticalExtensions() error {
	if len(c.unhandledCriticalOIDs) > 0 {
		return fmt.Errorf("%w: %s", ErrCriticalExtension, strings.Join(c.unhandledCriticalOIDs, ", "))
	}

	return nil
}

// InForce reports whether t is within the validity period, including both ends.
func (c *Certificate) InForce(t trust.Time) bool { return c.NotBefore <= t && t <= c.NotAfter }

func (c *Certificate) setDerivedFields() {
	c.digest = sm3.Sum(c.Raw)
	c.keyID = trust.KeyID(sm3.Sum(c.RawSPKI))
	c.issuer = CanonicalName(c.RawIssuer)
	c.subject = CanonicalName(c.RawSubject)
}
