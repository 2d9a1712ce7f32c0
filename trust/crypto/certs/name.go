package certs

import (
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	stdasn1 "encoding/asn1"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// Limits on the display form of a name.
const (
	maxNameTextBytes = 512 // for the whole text
	maxValueRunes    = 128 // for one value
	maxRDNs          = 32  // in one name
)

var attributeNames = map[string]string{
	"2.5.4.3":                    "CN",
	"2.5.4.5":                    "SERIALNUMBER",
	"2.5.4.6":                    "C",
	"2.5.4.7":                    "L",
	"2.5.4.8":                    "ST",
	"2.5.4.9":                    "STREET",
	"2.5.4.10":                   "O",
	"2.5.4.11":                   "OU",
	"2.5.4.97":                   "ORGANIZATIONIDENTIFIER",
	"0.9.2342.19200300.100.1.25": "DC",
	"1.2.840.113549.1.9.1":       "EMAIL",
}

// NameText formats the DER of a name like Certificate.SubjectText. It returns "" if the name is
// unreadable.
func NameText(raw []byte) string {
	text, _ := formatName(raw)
	return text
}

// formatName formats a name for display in RFC 4514 order. It replaces unprintable characters and
// skips empty RDNs.
func formatName(raw []byte) (string, error) {
	rdns, err := formatRDNs(raw)
	if err != nil {
		return "", err
	}

	slices.Reverse(rdns)
	text := strings.Join(rdns, ",")
	for len(text) > maxNameTextBytes {
		_, size := utf8.DecodeLastRuneInString(text)
		text = text[:len(text)-size]
	}

	return text, nil
}

// formatRDNs returns the text of each RDN in encoded order.
func formatRDNs(raw []byte) ([]string, error) {
	var list cryptobyte.String
	input := cryptobyte.String(raw)
	if !input.ReadASN1(&list, asn1.SEQUENCE) {
		return nil, errors.New("expected a SEQUENCE")
	}

	var rdns []string
	for !list.Empty() {
		var set cryptobyte.String
		if !list.ReadASN1(&set, asn1.SET) {
			return nil, errors.New("a part of the name is not a SET")
		}

		var values []string
		for !set.Empty() {
			oid, tag, value, ok := readAttribute(&set)
			if !ok {
				return nil, errors.New("malformed attribute")
			}

			values = append(values, attributeText(oid, tag, value))
		}

		if len(values) > 0 && len(rdns) < maxRDNs {
			rdns = append(rdns, strings.Join(values, "+"))
		}
	}

	return rdns, nil
}

// readAttribute reads one AttributeTypeAndValue.
func readAttribute(
	set *cryptobyte.String,
) (oid stdasn1.ObjectIdentifier, tag asn1.Tag, value cryptobyte.String, ok bool) {
	var s cryptobyte.String
	ok = set.ReadASN1(&s, asn1.SEQUENCE) && s.ReadASN1ObjectIdentifier(&oid) && s.ReadAnyASN1(&value, &tag) && s.Empty()
	return oid, tag, value, ok
}

// stringTypes lists the ASN.1 string types used in names.
var stringTypes = []asn1.Tag{asn1.UTF8String, asn1.PrintableString, asn1.T61String, asn1.IA5String, bmpString}

func attributeText(oid stdasn1.ObjectIdentifier, tag asn1.Tag, value []byte) string {
	name := attributeNames[oid.String()]
	if name == "" {
		name = oid.String()
	}

	if !slices.Contains(stringTypes, tag) {
		return name + "=#" + hex.EncodeToString(value[:min(len(value), maxValueRunes)])
	}

	text := string(value)
	if decoded, ok := charset.DecodeASN1(tag, value); ok {
		text = decoded
	}

	var b strings.Builder
	for i, r := range []rune(text) {
		switch {
		case i == maxValueRunes:
			return name + "=" + b.String() + "…"
		case !characters.IsPrintable(r):
			r = utf8.RuneError
		case strings.ContainsRune(`,+"\<>;=`, r):
			b.WriteByte('\\')
		}

		b.WriteRune(r)
	}

	return name + "=" + b.String()
}
