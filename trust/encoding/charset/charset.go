// Package charset decodes text that Chinese systems write in GB 18030, GBK, GB 2312 or UTF-16
// instead of UTF-8. Guess determines the encoding of a file that declares none.
//
// A successful result is valid UTF-8 with exactly the characters of the input. Invalid bytes make
// decoding fail, because a replacement character would silently turn a name or an identifier into a
// different one. Only a file in UTF-16 gets such characters; see NewBOMReader.
package charset

import (
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/crypto/cryptobyte/asn1"
)

// An Encoding is a way to write characters as bytes. The zero value is UTF8.
type Encoding uint8

// The encodings.
const (
	UTF8 Encoding = iota
	// GB18030 is the 2022 edition of GB 18030.
	GB18030
	// GBK is GB 18030 plus the byte 0x80, which Windows writes for €. Programs that declare GBK or
	// GB 2312 often write characters outside those sets.
	GBK
)

// Lookup returns the encoding with a label such as GBK, in any letter case. ok is false if there is
// none.
func Lookup(label string) (e Encoding, ok bool) {
	switch strings.ToLower(label) {
	case "utf-8", "utf8", "us-ascii", "ascii":
		return UTF8, true
	case "gb18030":
		return GB18030, true
	case "gbk", "gb2312", "cp936":
		return GBK, true
	}

	return UTF8, false
}

// Decode returns the text of b. ok is false if b is not in this encoding.
func (e Encoding) Decode(b []byte) (text string, ok bool) {
	if e != UTF8 {
		return decodeGB18030(b, e == GBK)
	}

	if !utf8.Valid(b) {
		return "", false
	}

	return string(b), true
}

// Decode reads a value that is supposed to be UTF-8, but that some programs write in GB 18030. ok
// is false if b is neither.
func Decode(b []byte) (text string, ok bool) {
	if text, ok = UTF8.Decode(b); ok {
		return text, true
	}

	return GBK.Decode(b)
}

// DecodeUTF16 decodes UTF-16; a BMPString is big-endian. ok is false for an odd length or half a
// surrogate pair.
func DecodeUTF16(b []byte, order binary.ByteOrder) (text string, ok bool) {
	var out []byte
	for ; len(b) >= 2; b = b[2:] {
		r := rune(order.Uint16(b))
		if utf16.IsSurrogate(r) {
			if b = b[2:]; len(b) < 2 {
				return "", false
			}

			if r = utf16.DecodeRune(r, rune(order.Uint16(b))); r == utf8.RuneError {
				return "", false
			}
		}

		out = utf8.AppendRune(out, r)
	}

	if len(b) > 0 {
		return "", false
	}

	return string(out), true
}

// DecodeASN1 reads a string of any ASN.1 type for display. Vendors write UTF-8 and GB 18030 under
// every tag but BMPString.
func DecodeASN1(tag asn1.Tag, value []byte) (text string, ok bool) {
	const bmpString = 30
	switch tag {
	case bmpString:
		return DecodeUTF16(value, binary.BigEndian)
	case asn1.UTF8String:
		return Decode(value)
	}

	return Guess(value).Decode(value)
}

var errXMLEncoding = errors.New("the XML file's character encoding is unknown, does not match its content, or is declared twice")

// A decodedReader reads the rest of an XML file, already converted to UTF-8.
type decodedReader struct{ *strings.Reader }

// NewXMLReader is a CharsetReader for encoding/xml. It reads all of input at once, so the caller
// must bound its size.
func NewXMLReader(label string, input io.Reader) (io.Reader, error) {
	e, isKnown := Lookup(label)
	if _, alreadyDecoded := input.(decodedReader); alreadyDecoded || !isKnown {
		return nil, errXMLEncoding
	}

	b, err := io.ReadAll(input)
	if err != nil {
		return nil, err
	}

	text, ok := e.Decode(b)
	if !ok {
		return nil, errXMLEncoding
	}

	return decodedReader{strings.NewReader(text)}, nil
}
