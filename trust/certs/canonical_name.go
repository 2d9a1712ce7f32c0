package certs

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/charset"
	"github.com/hutong-project/hutong/trust/der"
)

// A Name is what an X.509 name says, whatever kinds of strings it is written in: two names say the same exactly where their
// Names are equal. It is the name's DER written anew (docs/formats/certificates.md): strings as UTF8String, ASCII letters in lower
// case, blanks at the ends dropped and others single. No table of Unicode plays a part, so every build gives the same.
type Name string

// emptyName names nobody.
const emptyName Name = "\x30\x00"

// NameOf returns what a name in DER says. One that is malformed says itself.
func NameOf(raw []byte) Name {
	parts, ok := canonicalRDNs(raw, foldedText)
	if !ok {
		return Name(raw)
	}
	return Name(der.Sequence(parts...))
}

// SameName reports whether two names in DER have the same parts, whatever their order, also where one of them is in GB 18030. Certificates
// compare by their Names; this is for structures in which somebody wrote a name anew.
func SameName(a, b []byte) bool {
	ours, ok := canonicalRDNs(a, anyText)
	theirs, ok2 := canonicalRDNs(b, anyText)
	slices.SortFunc(ours, bytes.Compare)
	slices.SortFunc(theirs, bytes.Compare)
	return ok && ok2 && len(ours) > 0 && slices.EqualFunc(ours, theirs, bytes.Equal)
}

// contentOf returns the relative names, each written anew, in the order of the name. Empty ones, which occur, are passed over.
func canonicalRDNs(raw []byte, read stringDecoder) (parts [][]byte, ok bool) {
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
		part, ok := canonicalRDN(set, read)
		if !ok {
			return nil, false
		}
		parts = append(parts, part)
	}
	return parts, true
}

// partContent writes one relative name anew. Its attributes are in the order of their new bytes, as DER has it.
func canonicalRDN(set cryptobyte.String, read stringDecoder) (raw []byte, ok bool) {
	var attributes [][]byte
	for !set.Empty() {
		oid, tag, value, ok := readAttribute(&set)
		if !ok {
			return nil, false
		}
		if utf, ok := read(tag, value); ok {
			tag, value = asn1.UTF8String, utf
		}
		var b cryptobyte.Builder
		b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) {
			b.AddASN1ObjectIdentifier(oid)
			b.AddASN1(tag, func(b *cryptobyte.Builder) { b.AddBytes(value) })
		})
		whole, err := b.Bytes()
		if err != nil {
			return nil, false
		}
		attributes = append(attributes, whole)
	}
	slices.SortFunc(attributes, bytes.Compare)
	return der.Set(attributes...), true
}

// The kinds of strings that golang.org/x/crypto/cryptobyte has no names for.
const (
	numericString   asn1.Tag = 18
	visibleString   asn1.Tag = 26
	universalString asn1.Tag = 28
	bmpString       asn1.Tag = 30
)

// A reader returns a string of a name in UTF-8; ok is false for what it does not read.
type stringDecoder func(tag asn1.Tag, value []byte) (utf []byte, ok bool)

// foldedText is how certificates and CRLs compare strings.
func foldedText(tag asn1.Tag, value []byte) (utf []byte, ok bool) {
	utf, ok = text(tag, value)
	return fold(utf), ok
}

// anyText is text, and reads GB 18030 where a string is not in UTF-8.
func anyText(tag asn1.Tag, value []byte) (utf []byte, ok bool) {
	if utf, ok = text(tag, value); ok || !slices.Contains(stringTypes, tag) || tag == bmpString {
		return utf, ok
	}
	decoded, ok := charset.Decode(value)
	return []byte(decoded), ok
}

// text returns a string of any kind in UTF-8; ok is false for what is no string, or is in an encoding that its kind does not say.
func text(tag asn1.Tag, value []byte) (utf []byte, ok bool) {
	switch tag {
	case asn1.UTF8String, asn1.PrintableString, asn1.T61String, asn1.IA5String, numericString, visibleString:
		return value, utf8.Valid(value)
	case bmpString:
		return fromUTF16(value)
	case universalString:
		for ; len(value) >= 4; value = value[4:] {
			r := binary.BigEndian.Uint32(value)
			if r > utf8.MaxRune || !utf8.ValidRune(rune(r)) {
				return nil, false
			}
			utf = utf8.AppendRune(utf, rune(r))
		}
		return utf, len(value) == 0
	}
	return nil, false
}

func fromUTF16(value []byte) (utf []byte, ok bool) {
	for ; len(value) >= 2; value = value[2:] {
		r := rune(binary.BigEndian.Uint16(value))
		if utf16.IsSurrogate(r) {
			if len(value) < 4 {
				return nil, false
			}
			value = value[2:]
			if r = utf16.DecodeRune(r, rune(binary.BigEndian.Uint16(value))); r == utf8.RuneError {
				return nil, false
			}
		}
		utf = utf8.AppendRune(utf, r)
	}
	return utf, len(value) == 0
}

// fold brings ASCII letters to lower case, drops blanks at both ends and leaves one of several in a row. A blank is U+0020 or one
// of U+0009 to U+000D. All other characters stay as they are.
func fold(text []byte) []byte {
	folded := make([]byte, 0, len(text))
	blank := false
	for _, c := range text {
		if c == ' ' || '\t' <= c && c <= '\r' {
			blank = len(folded) > 0
			continue
		}
		if blank {
			folded, blank = append(folded, ' '), false
		}
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		folded = append(folded, c)
	}
	return folded
}
