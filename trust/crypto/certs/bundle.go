package certs

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// maxBundle is the most certificates in a PKCS #7 bundle.
const maxBundle = 256

// signedDataTypes are the encoded content types of signed data: 1.2.840.113549.1.7.2, and
// 1.2.156.10197.6.1.4.2.2 of GB/T 35275.
var signedDataTypes = []string{
	"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02",
	"\x06\x0a\x2a\x81\x1c\xcf\x55\x06\x01\x04\x02\x02",
}

var errBundle = errors.New("parsing a PKCS #7 bundle: it is malformed or has no certificate")

// bundleIn returns the PKCS #7 message that content is, such as a .p7b file, or nil.
func bundleIn(content []byte, form fileForm) []byte {
	if form == formPEM {
		if block, _ := pem.Decode(content); block != nil && (block.Type == "PKCS7" || block.Type == "CMS") {
			return block.Bytes
		}

		return nil
	}

	if slices.ContainsFunc(signedDataTypes, func(oid string) bool {
		return bytes.Contains(content[:min(len(content), 32)], []byte(oid))
	}) {
		return content
	}

	return nil
}

// parseBundle returns the certificates of a SignedData (RFC 2315, 9.1), and ignores the rest. A
// bundle has no order, so end entities come first, as in a PEM chain.
func parseBundle(s cryptobyte.String) ([]*Certificate, error) {
	explicit := asn1.Tag(0).Constructed().ContextSpecific()
	found := enterBER(&s, asn1.SEQUENCE) &&
		s.SkipASN1(asn1.OBJECT_IDENTIFIER) &&
		enterBER(&s, explicit) &&
		enterBER(&s, asn1.SEQUENCE) &&
		s.SkipASN1(asn1.INTEGER) &&
		skipBER(&s, 0) &&
		skipBER(&s, 0) &&
		enterBER(&s, explicit)
	var ends, cas []*Certificate
	for found && !s.Empty() && !bytes.HasPrefix(s, endOfContents) {
		var der cryptobyte.String
		if !s.ReadASN1Element(&der, asn1.SEQUENCE) || len(ends)+len(cas) == maxBundle {
			return nil, errBundle
		}

		c, err := Parse(der)
		switch {
		case err != nil:
			return nil, fmt.Errorf("parsing a PKCS #7 bundle: %w", err)
		case c.CA:
			cas = append(cas, c)
		default:
			ends = append(ends, c)
		}
	}

	if len(ends)+len(cas) == 0 {
		return nil, errBundle
	}

	return append(ends, cas...), nil
}

// endOfContents ends a BER element of indefinite length, which Java's libraries write.
var endOfContents = []byte{0, 0}

func indefinite(s cryptobyte.String) bool { return len(s) >= 2 && s[1] == 0x80 }

// enterBER moves s to the content of its first element.
func enterBER(s *cryptobyte.String, tag asn1.Tag) bool {
	if indefinite(*s) {
		return s.PeekASN1Tag(tag) && s.Skip(2)
	}

	var content cryptobyte.String
	ok := s.ReadASN1(&content, tag)
	*s = content
	return ok
}

// skipBER moves s behind its first element.
func skipBER(s *cryptobyte.String, depth int) bool {
	if !indefinite(*s) {
		var content cryptobyte.String
		var tag asn1.Tag
		return s.ReadAnyASN1(&content, &tag)
	}

	for s.Skip(2); !bytes.HasPrefix(*s, endOfContents); {
		if depth == 4 || !skipBER(s, depth+1) {
			return false
		}
	}

	return s.Skip(2)
}
