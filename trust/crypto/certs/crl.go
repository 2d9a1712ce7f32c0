package certs

import (
	"errors"
	"fmt"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// MaxCRLSize is the maximum size of a DER CRL in bytes. It allows about 900,000 entries with reason
// codes.
const MaxCRLSize = 32 << 20

// A CRL is a CA's certificate revocation list (RFC 5280, section 5). It is read-only and safe for
// concurrent use.
type CRL struct {
	Raw       []byte // the whole DER
	RawIssuer []byte // DER of the issuer's name

	// IssuerText is for display: RFC 4514 order, printable characters only.
	IssuerText string

	// RawPartition is the raw issuingDistributionPoint of a partitioned CRL. It is nil if the CRL
	// has none. Scope is its parsed form.
	RawPartition []byte
	Scope        Scope

	// Number is the decimal CRL number without leading zeros, or "" if absent.
	Number string

	// IsDelta is true for a delta CRL, which lists only the changes since a complete one (RFC 5280,
	// 5.2.4).
	IsDelta    bool
	BaseNumber string // for a delta CRL, the Number of that complete CRL
	// HasFreshestCRL is true if the CRL has freshestCRL (5.2.6). DeltaAddresses are the URIs in it,
	// as in Certificate.CRLAddresses.
	HasFreshestCRL bool
	DeltaAddresses []string

	ThisUpdate     trust.Time // when the CA issued the CRL
	NextUpdate     trust.Time // when the next CRL is due; always after ThisUpdate
	AuthorityKeyID []byte     // nil if absent
	EntryCount     int        // number of distinct certificates

	// Defects describes, for operators, deviations from the standard that do not affect the meaning.
	Defects []string

	envelope
	encodedEntries cryptobyte.String        // content of revokedCertificates
	mergedEntries  map[string]*RevokedEntry // merged entries for duplicate serial numbers, by SerialDER
	contentDigest  trust.Digest
	issuer         Name
}

// Issuer returns the canonical issuer name.
func (c *CRL) Issuer() Name { return c.issuer }

// ContentDigest returns the SM3 of the signed part. It stays the same if the CA signs the CRL
// again, although SM2 signatures are randomized.
func (c *CRL) ContentDigest() trust.Digest { return c.contentDigest }

// ParseCRL parses a DER CRL. The error is a *trust.Refusal: TooLarge before parsing, or Malformed
// with the name of the field.
//
// It accepts complete, partitioned and delta CRLs for a CA's own certificates. It rejects indirect
// CRLs and unknown critical extensions. nextUpdate is required. The CRL number is optional, because
// some CAs omit it. Duplicate entries are merged into the most severe one.
//
// The CRL retains der, which the caller must not modify. Parsing temporarily needs eight more bytes
// per entry.
func ParseCRL(der []byte) (*CRL, error) {
	if len(der) > MaxCRLSize {
		return nil, trust.Refuse(trust.TooLarge, "CRL size is %d bytes, must be at most %d", len(der), MaxCRLSize)
	}

	c, err := parseCRL(der)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "CRL: %v", err)
	}

	return c, nil
}

func parseCRL(der []byte) (*CRL, error) {
	if err := checkDeclaredLength(der); err != nil {
		return nil, err
	}

	c := &CRL{Raw: der}
	if err := c.envelope.parse(der, "tbsCertList", c.parseTBS); err != nil {
		return nil, err
	}

	c.contentDigest = sm3.Sum(c.rawTBS)
	return c, nil
}

// checkDeclaredLength gives specific errors for truncated CRLs and for trailing bytes.
func checkDeclaredLength(der []byte) error {
	if len(der) < 2 || der[0] != 0x30 {
		return errors.New("expected a SEQUENCE at the start")
	}

	headerLen := 2
	length := int(der[1])
	if length >= 0x80 {
		lengthOctetCount := length - 0x80
		if lengthOctetCount == 0 || lengthOctetCount > 4 || len(der) < 2+lengthOctetCount {
			return errors.New("expected a SEQUENCE of definite length at the start")
		}

		headerLen = 2 + lengthOctetCount
		length = 0
		for _, b := range der[2:headerLen] {
			length = length<<8 | int(b)
		}
	}

	switch actualLen := len(der) - headerLen; {
	case actualLen < length:
		return fmt.Errorf("truncated: the header declares %d bytes, got %d", length, actualLen)
	case actualLen > length:
		return fmt.Errorf("unexpected data: %d bytes after the end", actualLen-length)
	}

	return nil
}

func (c *CRL) parseTBS(tbs cryptobyte.String) (alg cryptobyte.String, err error) {
	version := 1 // encodes version 2
	if !tbs.ReadASN1(&tbs, asn1.SEQUENCE) {
		return nil, errors.New("malformed tbsCertList")
	}

	isV1 := !tbs.PeekASN1Tag(asn1.INTEGER)
	if isV1 {
		c.Defects = append(c.Defects, "version 1, which has no extensions")
	}

	switch {
	case !isV1 && (!tbs.ReadASN1Integer(&version) || version != 1):
		return nil, errors.New("malformed version, expected 1 or 2")
	case !tbs.ReadASN1(&alg, asn1.SEQUENCE):
		return nil, errors.New("malformed signature algorithm")
	case !tbs.ReadASN1Element((*cryptobyte.String)(&c.RawIssuer), asn1.SEQUENCE):
		return nil, errors.New("malformed issuer")
	}

	if c.issuer = CanonicalName(c.RawIssuer); c.issuer == emptyName {
		return nil, errors.New("the issuer's name is empty")
	}

	if err := c.readTimes(&tbs); err != nil {
		return nil, err
	}

	if tbs.PeekASN1Tag(asn1.SEQUENCE) {
		if !tbs.ReadASN1(&c.encodedEntries, asn1.SEQUENCE) {
			return nil, errors.New("malformed revokedCertificates")
		}

		if c.encodedEntries.Empty() {
			c.Defects = append(c.Defects, "revokedCertificates is present but empty")
		}
	}

	// Read the extensions before the entries, so that an indirect CRL is reported as such.
	if isV1 && !tbs.Empty() {
		return nil, errors.New("a version 1 CRL cannot have extensions")
	}

	if err := c.readExtensions(tbs); err != nil {
		return nil, err
	}

	if c.IssuerText, err = formatName(c.RawIssuer); err != nil {
		c.Defects = append(c.Defects, fmt.Sprintf("unreadable issuer name: %v", err))
	}

	return alg, c.validateAndMergeEntries()
}

func (c *CRL) readTimes(tbs *cryptobyte.String) (err error) {
	if c.ThisUpdate, err = readTime(tbs); err != nil {
		return fmt.Errorf("reading thisUpdate: %w", err)
	}

	if !tbs.PeekASN1Tag(asn1.UTCTime) && !tbs.PeekASN1Tag(asn1.GeneralizedTime) {
		return errors.New("missing nextUpdate")
	}

	if c.NextUpdate, err = readTime(tbs); err != nil {
		return fmt.Errorf("reading nextUpdate: %w", err)
	}

	if c.ThisUpdate <= 0 || c.NextUpdate <= c.ThisUpdate {
		return fmt.Errorf("nextUpdate %s is not after thisUpdate %s, or thisUpdate is not after 1970",
			c.NextUpdate, c.ThisUpdate)
	}

	return nil
}

// ErrNotCRLSigner is returned when the CRL issuer may not sign CRLs. An issuer with keyUsage needs
// cRLSign, and one without must be a CA. Some CAs sign CRLs with a separate key that has a non-CA
// certificate.
var ErrNotCRLSigner = errors.New("the CRL issuer may not sign CRLs")

// CheckSignatureFrom checks that ca is the CRL's named issuer, may sign CRLs, and made the
// signature. It does not check time or revocation. The errors are ErrIssuerName, ErrNotCRLSigner,
// ErrCriticalExtension, ErrAlgorithm and ErrSignature.
func (c *CRL) CheckSignatureFrom(ca *Certificate) error {
	if c.Issuer() != ca.subject {
		return ErrIssuerName
	}

	if !ca.IsCA && !ca.KeyUsagePresent {
		return fmt.Errorf("%w: it is not marked as a CA", ErrNotCRLSigner)
	}

	if ca.KeyUsagePresent && ca.KeyUsage&CRLSign == 0 {
		return fmt.Errorf("%w: its key usage does not include cRLSign", ErrNotCRLSigner)
	}

	if err := ca.checkCriticalExtensions(); err != nil {
		return err
	}

	if c.signatureScheme.verify(ca.key, c.rawTBS, c.signature) {
		return nil
	}

	if rs, _ := sm2sig.Normalize(c.signature); ca.key.sm2.VerifiesWithEmptyUserID(c.rawTBS, rs) {
		return fmt.Errorf("%w: the CA signed with an empty user ID and must use 1234567812345678 (OpenSSL: -sigopt distid:1234567812345678)",
			ErrSignature)
	}

	return c.SignatureError()
}
