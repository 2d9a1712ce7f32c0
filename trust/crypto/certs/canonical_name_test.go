package certs_test

import (
	"bytes"
	"encoding/hex"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// readSpecExample returns the bytes of a named example in docs/spec.md.
func readSpecExample(t *testing.T, heading string) []byte {
	t.Helper()
	page, err := os.ReadFile("../../../docs/spec.md")
	if err != nil {
		t.Fatal(err)
	}

	_, rest, _ := strings.Cut(string(page), "```text "+heading+"\n")
	text, _, found := strings.Cut(rest, "```")
	der, err := hex.DecodeString(strings.Join(strings.Fields(text), ""))
	if err != nil || !found {
		t.Fatalf("the page has no example %q in hexadecimal: %v", heading, err)
	}

	return der
}

// Equivalent names have the same canonical form, and the documented example is correct.
func TestCanonicalName(t *testing.T) {
	got := certs.CanonicalName(readSpecExample(t, "name"))
	if want := readSpecExample(t, "canonical"); string(got) != string(want) {
		t.Errorf("CanonicalName the page's example = %x, want %x", got, want)
	}

	attribute := func(last int, tag byte, value string) []byte {
		return sequence(oid(2, 5, 4, last), element(tag, []byte(value)))
	}

	rdn := func(tag byte, value string) []byte { return element(tagSet, attribute(3, tag, value)) }
	country := element(tagSet, attribute(6, tagPrintableString, "CN"))
	multiValuedName := func(a, b []byte) []byte { return sequence(element(tagSet, slices.Concat(a, b))) }
	for _, c := range []struct {
		name string
		a, b []byte
		same bool
	}{
		{
			"UTF8String and PrintableString",
			sequence(country, rdn(tagUTF8String, "Example CA")),
			sequence(country, rdn(tagPrintableString, "Example CA")),
			true,
		},
		{
			"UTF8String and BMPString",
			sequence(rdn(tagUTF8String, "认证𠀀")),
			sequence(rdn(tagBMPString, "\x8b\xa4\x8b\xc1\xd8\x40\xdc\x00")),
			true,
		},
		{
			"UniversalString",
			sequence(rdn(tagUTF8String, "认")),
			sequence(rdn(tagUniversalString, "\x00\x00\x8b\xa4")),
			true,
		},
		{
			"letters and blanks",
			sequence(rdn(tagUTF8String, " Example \t CA ")),
			sequence(rdn(tagUTF8String, "example ca")),
			true,
		},
		{
			"attributes in another order",
			multiValuedName(attribute(3, tagUTF8String, "a"), attribute(10, tagUTF8String, "b")),
			multiValuedName(attribute(10, tagPrintableString, "b"), attribute(3, tagPrintableString, "a")),
			true,
		},
		{"an empty part", sequence(country, element(tagSet, nil)), sequence(country), true},
		{
			"parts in another order",
			sequence(country, rdn(tagUTF8String, "a")),
			sequence(rdn(tagUTF8String, "a"), country),
			false,
		},
		{
			"two parts and one of two",
			sequence(rdn(tagUTF8String, "a"), rdn(tagUTF8String, "b")),
			multiValuedName(attribute(3, tagUTF8String, "a"), attribute(3, tagUTF8String, "b")),
			false,
		},
		{"another letter", sequence(rdn(tagUTF8String, "a")), sequence(rdn(tagUTF8String, "b")), false},
		{"capitals beyond ASCII", sequence(rdn(tagUTF8String, "É")), sequence(rdn(tagUTF8String, "é")), false},
		{"composed and decomposed", sequence(rdn(tagUTF8String, "é")), sequence(rdn(tagUTF8String, "e\u0301")), false},
		{"no break", sequence(rdn(tagUTF8String, "a\u00a0b")), sequence(rdn(tagUTF8String, "a b")), false},
		{
			"GBK, whose second bytes look like letters",
			sequence(rdn(tagUTF8String, "\xc4A")),
			sequence(rdn(tagUTF8String, "\xc4a")),
			false,
		},
		{"half a surrogate", sequence(rdn(tagBMPString, "\xd8\x40")), sequence(rdn(tagUTF8String, "\ufffd")), false},
		{"bytes that are not a string", sequence(rdn(tagOctetString, "A")), sequence(rdn(tagOctetString, "a")), false},
		{"malformed", []byte{0x30, 1}, []byte{0x30, 2}, false},
	} {
		if got := certs.CanonicalName(c.a) == certs.CanonicalName(c.b); got != c.same {
			t.Errorf("%s: the same = %v, want %v", c.name, got, c.same)
		}
	}
}

// CanonicalName is idempotent and grows a name by a small factor at most.
func FuzzNameOf(f *testing.F) {
	f.Add(commonName("Example  CA"))
	f.Add(sequence(element(tagSet, sequence(oid(2, 5, 4, 3), element(tagBMPString, []byte("\x8b\xa4"))))))
	f.Add([]byte{0x30, 0})
	f.Fuzz(func(t *testing.T, der []byte) {
		name := certs.CanonicalName(der)
		if again := certs.CanonicalName([]byte(name)); again != name {
			t.Errorf("CanonicalName(CanonicalName(%x)) = %x, want %x", der, again, name)
		}

		if len(name) > 4*len(der)+16 {
			t.Errorf("CanonicalName of %d bytes has %d", len(der), len(name))
		}

		if certs.SameNameIgnoringOrder(der, der) && bytes.Equal(der, []byte{0x30, 0}) {
			t.Error("the empty name is somebody's")
		}
	})
}
