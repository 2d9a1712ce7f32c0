package certs

import (
	"bytes"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/crypto/digests"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// MaxSize is the maximum size of a certificate in bytes. Real certificates have 0.6 to 3 KiB.
const MaxSize = 64 << 10

// MaxPEMSize is the maximum size of a PEM file in bytes.
const MaxPEMSize = 4 << 20

// maxSerialSize is the maximum size of a serial number in bytes. RFC 5280 allows 20.
const maxSerialSize = 64

// Parse parses a DER certificate.
//
// Strict parsers reject some real government certificates for characters in a name or alternative
// name. Parse tolerates these, and CheckConformity reports them. Parse is strict about everything
// that affects a decision: it rejects malformed basicConstraints and keyUsage, duplicate
// extensions, mismatched algorithm identifiers and trailing bytes.
func Parse(der []byte) (*Certificate, error) {
	if len(der) > MaxSize {
		return nil, fmt.Errorf("parsing a certificate: size is %d bytes, must be at most %d", len(der), MaxSize)
	}

	c, err := parseCertificate(bytes.Clone(der))
	if err != nil {
		return nil, fmt.Errorf("parsing a certificate: %w", err)
	}

	c.setDerivedFields()
	return c, nil
}

// ParsePEM parses all certificates in a PEM file, in order, and ignores text between them. A
// corrupt block or a block of another type is an error, so that no certificate is silently dropped.
func ParsePEM(data []byte) ([]*Certificate, error) {
	if len(data) > MaxPEMSize {
		return nil, fmt.Errorf("parsing a PEM file: size is %d bytes, must be at most %d", len(data), MaxPEMSize)
	}

	blockCount := bytes.Count(data, []byte("-----BEGIN "))
	var certs []*Certificate
	for rest := data; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}

		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("parsing a PEM file: block %d has type %.40q, expected CERTIFICATE",
				len(certs)+1, block.Type)
		}

		c, err := Parse(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("parsing a PEM file: block %d: %w", len(certs)+1, err)
		}

		certs = append(certs, c)
	}

	if len(certs) == 0 {
		return nil, errors.New("parsing a PEM file: no certificate found")
	}

	if len(certs) != blockCount {
		return nil, fmt.Errorf("parsing a PEM file: found %d blocks, but only %d are complete", blockCount, len(certs))
	}

	return certs, nil
}

// parseCertificate parses the fields that this package uses. The result retains der.
func parseCertificate(der []byte) (*Certificate, error) {
	c := &Certificate{Raw: der, PathLen: -1}
	if err := c.envelope.parse(der, "tbsCertificate", c.parseTBS); err != nil {
		return nil, err
	}

	if _, form := sm2sig.Normalize(c.signature); c.signatureScheme.keyType == digests.SM2 && form != sm2sig.FormDER {
		c.Defects = append(c.Defects, "signature is not in DER")
	}

	var keyDefects []string
	c.key, keyDefects = parseKeyLeniently(c.RawSPKI)
	c.key.id = c.key.canonicalID(c.RawSPKI)
	c.Defects = append(c.Defects, keyDefects...)
	if c.KeyUsage&signingUsages != 0 && c.KeyUsage&encryptingUsages != 0 {
		c.Defects = append(c.Defects, "mixed key usage: the same key signs and encrypts")
	}

	if err := c.checkCriticalExtensions(); err != nil {
		c.Defects = append(c.Defects, err.Error())
	}

	return c, nil
}

func (c *Certificate) parseTBS(tbs cryptobyte.String) (alg cryptobyte.String, err error) {
	var version int
	var serial, validity, extensions cryptobyte.String
	var hasExtensions bool
	switch {
	case !tbs.ReadASN1(&tbs, asn1.SEQUENCE):
		return nil, errors.New("malformed tbsCertificate")
	case !tbs.ReadOptionalASN1Integer(&version, asn1.Tag(0).Constructed().ContextSpecific(), 0),
		version < 0, version > 2:
		return nil, errors.New("malformed version, expected v1 to v3")
	case !tbs.ReadASN1(&serial, asn1.INTEGER):
		return nil, errors.New("malformed serial number")
	case !tbs.ReadASN1(&alg, asn1.SEQUENCE):
		return nil, errors.New("malformed signature algorithm")
	case !tbs.ReadASN1Element((*cryptobyte.String)(&c.RawIssuer), asn1.SEQUENCE):
		return nil, errors.New("malformed issuer")
	case !tbs.ReadASN1(&validity, asn1.SEQUENCE):
		return nil, errors.New("malformed validity")
	case !tbs.ReadASN1Element((*cryptobyte.String)(&c.RawSubject), asn1.SEQUENCE):
		return nil, errors.New("malformed subject")
	case !tbs.ReadASN1Element((*cryptobyte.String)(&c.RawSPKI), asn1.SEQUENCE):
		return nil, errors.New("malformed subjectPublicKeyInfo")
	case !tbs.SkipOptionalASN1(asn1.Tag(1).ContextSpecific()), !tbs.SkipOptionalASN1(asn1.Tag(2).ContextSpecific()):
		return nil, errors.New("malformed unique identifier")
	case !tbs.ReadOptionalASN1(&extensions, &hasExtensions, asn1.Tag(3).Constructed().ContextSpecific()), !tbs.Empty():
		return nil, errors.New("malformed extensions, or bytes after them")
	case hasExtensions && version != 2:
		return nil, fmt.Errorf("a v%d certificate cannot have extensions", version+1)
	}

	if err := c.readSerial(serial); err != nil {
		return nil, err
	}

	if err := c.readValidity(validity); err != nil {
		return nil, err
	}

	if hasExtensions {
		if err := c.readExtensions(extensions); err != nil {
			return nil, err
		}
	}

	// These texts are for display only. Comparisons use CanonicalName.
	if c.SubjectText, err = formatName(c.RawSubject); err != nil {
		c.Defects = append(c.Defects, fmt.Sprintf("unreadable subject name: %v", err))
	}

	if c.IssuerText, err = formatName(c.RawIssuer); err != nil {
		c.Defects = append(c.Defects, fmt.Sprintf("unreadable issuer name: %v", err))
	}

	return alg, nil
}

func (c *Certificate) readSerial(serial []byte) error {
	if len(serial) == 0 || len(serial) > maxSerialSize {
		return fmt.Errorf("serial number has %d bytes, must have 1 to %d", len(serial), maxSerialSize)
	}

	shortest := shortestInteger(serial)
	if len(shortest) != len(serial) {
		c.Defects = append(c.Defects, "serial number is not in its shortest form")
	}

	if shortest[0] >= 0x80 {
		c.Defects = append(c.Defects, "serial number is negative")
	}

	c.SerialDER = append([]byte{byte(asn1.INTEGER), byte(len(shortest))}, shortest...)
	c.SerialText = hex.EncodeToString(shortest)
	if len(shortest) > 1 && shortest[0] == 0 {
		c.SerialText = c.SerialText[2:]
	}

	return nil
}

func (c *Certificate) readValidity(validity cryptobyte.String) (err error) {
	if c.NotBefore, err = readTime(&validity); err != nil {
		return fmt.Errorf("reading notBefore: %w", err)
	}

	if c.NotAfter, err = readTime(&validity); err != nil {
		return fmt.Errorf("reading notAfter: %w", err)
	}

	if !validity.Empty() {
		return errors.New("unexpected bytes after the validity")
	}

	return nil
}
