// Package der writes ASN.1 values in DER (ITU-T X.690), for the code that builds seals and other
// signed structures. Each function returns one complete element, so nested calls read like the
// ASN.1 definition. A nil part is omitted, which expresses OPTIONAL.
//
// The package does not parse. It does not validate content either, because tests also use it to
// build malformed structures.
package der

import (
	"encoding/binary"
	"math/big"
	"math/bits"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
)

// Element returns an element with the given tag whose content is the concatenation of parts.
func Element(tag asn1.Tag, parts ...[]byte) []byte {
	size := 0
	for _, part := range parts {
		size += len(part)
	}

	var length [8]byte
	out := append(make([]byte, 0, 2+len(length)+size), byte(tag), byte(size))
	if size >= 0x80 {
		lengthOctetCount := (bits.Len(uint(size)) + 7) / 8
		binary.BigEndian.PutUint64(length[:], uint64(size))
		out[1] = 0x80 | byte(lengthOctetCount)
		out = append(out, length[len(length)-lengthOctetCount:]...)
	}

	for _, part := range parts {
		out = append(out, part...)
	}

	return out
}

// Sequence returns a SEQUENCE of parts.
func Sequence(parts ...[]byte) []byte { return Element(asn1.SEQUENCE, parts...) }

// Set returns a SET of parts in the given order. The caller sorts them.
func Set(parts ...[]byte) []byte { return Element(asn1.SET, parts...) }

// Tagged returns parts under the constructed context-specific tag [n].
func Tagged(n uint8, parts ...[]byte) []byte {
	return Element(asn1.Tag(n).ContextSpecific().Constructed(), parts...)
}

// If returns element if present is true, and nil otherwise. Use it for OPTIONAL fields.
func If(present bool, element []byte) []byte {
	if !present {
		return nil
	}

	return element
}

// True returns the BOOLEAN TRUE.
func True() []byte { return Element(asn1.BOOLEAN, []byte{0xff}) }

// OctetString returns an OCTET STRING.
func OctetString(value []byte) []byte { return Element(asn1.OCTET_STRING, value) }

// BitString returns a BIT STRING with no unused bits.
func BitString(value []byte) []byte { return Element(asn1.BIT_STRING, []byte{0}, value) }

// IA5String returns an IA5String.
func IA5String(text string) []byte { return Element(asn1.IA5String, []byte(text)) }

// Int returns an INTEGER.
func Int(n int) []byte { return BigInt(big.NewInt(int64(n))) }

// BigInt returns an INTEGER of any size.
func BigInt(n *big.Int) []byte { return build(func(b *cryptobyte.Builder) { b.AddASN1BigInt(n) }) }

// Enum returns an ENUMERATED.
func Enum(n int) []byte { return build(func(b *cryptobyte.Builder) { b.AddASN1Enum(int64(n)) }) }

// OID returns an OBJECT IDENTIFIER. It panics if the arcs are invalid, so they must not come from
// untrusted input.
func OID(arcs ...int) []byte {
	return build(func(b *cryptobyte.Builder) { b.AddASN1ObjectIdentifier(arcs) })
}

// UTCTime returns a UTCTime. The year must be between 1950 and 2049.
func UTCTime(t trust.Time) []byte {
	return Element(asn1.UTCTime, t.Std().AppendFormat(nil, "060102150405Z"))
}

// GeneralizedTime returns a GeneralizedTime in UTC.
func GeneralizedTime(t trust.Time) []byte {
	return Element(asn1.GeneralizedTime, t.Std().AppendFormat(nil, "20060102150405Z"))
}

func build(add func(*cryptobyte.Builder)) []byte {
	var b cryptobyte.Builder
	add(&b)
	return b.BytesOrPanic()
}
