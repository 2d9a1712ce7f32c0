package certs

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unicode/utf8"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/encoding/charset"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

// A Name is an X.509 name in canonical DER (docs/spec.md), so equivalent names compare equal.
// Strings become UTF8String, ASCII letters become lower case, and whitespace is trimmed and
// collapsed. No Unicode tables are used, so all builds agree.
type Name string

// emptyName never matches an issuer.
const emptyName Name = "\x30\x00"

// CanonicalName returns the canonical form of a DER name. It returns a malformed name unchanged.
func CanonicalName(raw []byte) Name {
	rdns, ok := canonicalRDNs(raw, decodeAndFold)
	if !ok {
		return Name(raw)
	}

	return Name(der.Sequence(rdns...))
}

// SameNameIgnoringOrder reports whether two DER names have the same RDNs in any order, even if one
// uses GB 18030. It is for structures that re-encode a name. Certificates are compared by Name.
func SameNameIgnoringOrder(a, b []byte) bool {
	rdnsA, okA := canonicalRDNs(a, decodeWithGB18030Fallback)
	rdnsB, okB := canonicalRDNs(b, decodeWithGB18030Fallback)
	slices.SortFunc(rdnsA, bytes.Compare)
	slices.SortFunc(rdnsB, bytes.Compare)
	return okA && okB && len(rdnsA) > 0 && slices.EqualFunc(rdnsA, rdnsB, bytes.Equal)
}

// canonicalRDNs returns the re-encoded relative distinguished names in order. It skips empty ones,
// which occur in practice.
func canonicalRDNs(raw []byte, decode stringDecoder) (rdns [][]byte, ok bool) {
	input := cryptobyte.String(raw)
	var list cryptobyte.String
	if !input.ReadASN1(&list, asn1.SEQUENCE) || !input.Empty() {
		return nil, false
	}

	for !list.Empty() {
		var set cryptobyte.String
		if !list.ReadASN1(&set, asn1.SET) {
			return nil, false
		}

		if set.Empty() {
			continue
		}

		rdn, ok := canonicalRDN(set, decode)
		if !ok {
			return nil, false
		}

		rdns = append(rdns, rdn)
	}

	return rdns, true
}

// canonicalRDN re-encodes one RDN and sorts its attributes by their new encoding, as DER requires.
func canonicalRDN(set cryptobyte.String, decode stringDecoder) (raw []byte, ok bool) {
	var attributes [][]byte
	for !set.Empty() {
		oid, tag, value, ok := readAttribute(&set)
		if !ok {
			return nil, false
		}

		if text, ok := decode(tag, value); ok {
			tag = asn1.UTF8String
			value = text
		}

		var b cryptobyte.Builder
		b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) {
			b.AddASN1ObjectIdentifier(oid)
			b.AddASN1(tag, func(b *cryptobyte.Builder) { b.AddBytes(value) })
		})

		attribute, err := b.Bytes()
		if err != nil {
			return nil, false
		}

		attributes = append(attributes, attribute)
	}

	slices.SortFunc(attributes, bytes.Compare)
	return der.Set(attributes...), true
}

// String types that cryptobyte does not define.
const (
	numericString   asn1.Tag = 18
	visibleString   asn1.Tag = 26
	universalString asn1.Tag = 28
	bmpString       asn1.Tag = 30
)

// A stringDecoder converts an attribute value to UTF-8. It reports false if it cannot.
type stringDecoder func(tag asn1.Tag, value []byte) (text []byte, ok bool)

// decodeAndFold is the stringDecoder for names in certificates and CRLs.
func decodeAndFold(tag asn1.Tag, value []byte) (text []byte, ok bool) {
	text, ok = decodeString(tag, value)
	return foldCaseAndSpace(text), ok
}

// decodeWithGB18030Fallback is like decodeString, but falls back to GB 18030.
func decodeWithGB18030Fallback(tag asn1.Tag, value []byte) (text []byte, ok bool) {
	if text, ok = decodeString(tag, value); ok || !slices.Contains(stringTypes, tag) || tag == bmpString {
		return text, ok
	}

	decoded, ok := charset.Decode(value)
	return []byte(decoded), ok
}

// decodeString converts a string of any ASN.1 type to UTF-8. It reports false for other types and
// for invalid encodings.
func decodeString(tag asn1.Tag, value []byte) (text []byte, ok bool) {
	switch tag {
	case asn1.UTF8String, asn1.PrintableString, asn1.T61String, asn1.IA5String, numericString, visibleString:
		return value, utf8.Valid(value)
	case bmpString:
		decoded, ok := charset.DecodeUTF16(value, binary.BigEndian)
		return []byte(decoded), ok
	case universalString:
		for ; len(value) >= 4; value = value[4:] {
			r := binary.BigEndian.Uint32(value)
			if r > utf8.MaxRune || !utf8.ValidRune(rune(r)) {
				return nil, false
			}

			text = utf8.AppendRune(text, rune(r))
		}

		return text, len(value) == 0
	}

	return nil, false
}

// foldCaseAndSpace lower-cases ASCII letters, trims whitespace and collapses each inner run to one
// space. Whitespace is U+0020 and U+0009 to U+000D.
func foldCaseAndSpace(text []byte) []byte {
	folded := make([]byte, 0, len(text))
	pendingSpace := false
	for _, c := range text {
		if c == ' ' || ('\t' <= c && c <= '\r') {
			pendingSpace = len(folded) > 0
			continue
		}

		if pendingSpace {
			folded = append(folded, ' ')
			pendingSpace = false
		}

		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}

		folded = append(folded, c)
	}

	return folded
}
