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

// maxPKCS7Certs is the maximum number of certificates in a PKCS #7 bundle.
const maxPKCS7Certs = 256

// signedDataOIDs are the encoded content types of signed data: 1.2.840.113549.1.7.2, and
// 1.2.156.10197.6.1.4.2.2 of GB/T 35275.
var signedDataOIDs = []string{
	"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02",
	"\x06\x0a\x2a\x81\x1c\xcf\x55\x06\x01\x04\x02\x02",
}

var errInvalidPKCS7 = errors.New("parsing a PKCS #7 bundle: the bundle is malformed or has no certificate")

// findPKCS7 returns the PKCS #7 message in content, as in a .p7b file, or nil if there is none. The
// content of a PEM block decides, because some CAs label a bundle CERTIFICATE.
func findPKCS7(content []byte, form fileForm) []byte {
	if form == formPEM {
		block, _ := pem.Decode(content)
		if block == nil {
			return nil
		}

		content = block.Bytes
	}

	if slices.ContainsFunc(signedDataOIDs, func(oid string) bool {
		return bytes.Contains(content[:min(len(content), 32)], []byte(oid))
	}) {
		return content
	}

	return nil
}

// parsePKCS7Certificates returns the certificates of a SignedData (RFC 2315, 9.1), and ignores the
// rest. A bundle has no order, so end entities come first, as in a PEM chain.
func parsePKCS7Certificates(input cryptobyte.String) ([]*Certificate, error) {
	explicitTag := asn1.Tag(0).Constructed().ContextSpecific()
	hasCerts := enterBER(&input, asn1.SEQUENCE) &&
		input.SkipASN1(asn1.OBJECT_IDENTIFIER) &&
		enterBER(&input, explicitTag) &&
		enterBER(&input, asn1.SEQUENCE) &&
		input.SkipASN1(asn1.INTEGER) &&
		skipBER(&input, 0) &&
		skipBER(&input, 0) &&
		enterBER(&input, explicitTag)
	var endEntities, cas []*Certificate
	for hasCerts && !input.Empty() && !bytes.HasPrefix(input, endOfContents) {
		var der cryptobyte.String
		if !input.ReadASN1Element(&der, asn1.SEQUENCE) || len(endEntities)+len(cas) == maxPKCS7Certs {
			return nil, errInvalidPKCS7
		}

		c, err := Parse(der)
		switch {
		case err != nil:
			return nil, fmt.Errorf("parsing a PKCS #7 bundle: %w", err)
		case c.IsCA:
			cas = append(cas, c)
		default:
			endEntities = append(endEntities, c)
		}
	}

	if len(endEntities)+len(cas) == 0 {
		return nil, errInvalidPKCS7
	}

	return append(endEntities, cas...), nil
}

// endOfContents ends a BER element of indefinite length, which Java's libraries write.
var endOfContents = []byte{0, 0}

func hasIndefiniteLength(s cryptobyte.String) bool { return len(s) >= 2 && s[1] == 0x80 }

// enterBER moves s to the content of its first element.
func enterBER(s *cryptobyte.String, tag asn1.Tag) bool {
	if hasIndefiniteLength(*s) {
		return s.PeekASN1Tag(tag) && s.Skip(2)
	}

	var content cryptobyte.String
	ok := s.ReadASN1(&content, tag)
	*s = content
	return ok
}

// skipBER advances s past its first element.
func skipBER(s *cryptobyte.String, depth int) bool {
	if !hasIndefiniteLength(*s) {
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
