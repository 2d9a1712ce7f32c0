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

// example returns the bytes of a named example in docs/spec.md.
func example(t *testing.T, heading string) []byte {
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
func TestNameOf(t *testing.T) {
	if got, want := certs.CanonicalName(example(t, "name")), example(t, "canonical"); string(got) != string(want) {
		t.Errorf("CanonicalName the page's example = %x, want %x", got, want)
	}

	attribute := func(last int, kind byte, value string) []byte {
		return sequence(oid(2, 5, 4, last), element(kind, []byte(value)))
	}

	part := func(kind byte, value string) []byte { return element(0x31, attribute(3, kind, value)) }
	country := element(0x31, attribute(6, 19, "CN"))
	both := func(a, b []byte) []byte { return sequence(element(0x31, slices.Concat(a, b))) }
	for _, c := range []struct {
		name string
		a, b []byte
		same bool
	}{
		{
			"UTF8String and PrintableString",
			sequence(country, part(12, "Example CA")),
			sequence(country, part(19, "Example CA")),
			true,
		},
		{
			"UTF8String and BMPString",
			sequence(part(12, "认证𠀀")),
			sequence(part(30, "\x8b\xa4\x8b\xc1\xd8\x40\xdc\x00")),
			true,
		},
		{"UniversalString", sequence(part(12, "认")), sequence(part(28, "\x00\x00\x8b\xa4")), true},
		{"letters and blanks", sequence(part(12, " Example \t CA ")), sequence(part(12, "example ca")), true},
		{
			"attributes in another order",
			both(attribute(3, 12, "a"), attribute(10, 12, "b")),
			both(attribute(10, 19, "b"), attribute(3, 19, "a")),
			true,
		},
		{"an empty part", sequence(country, element(0x31, nil)), sequence(country), true},
		{"parts in another order", sequence(country, part(12, "a")), sequence(part(12, "a"), country), false},
		{
			"two parts and one of two",
			sequence(part(12, "a"), part(12, "b")),
			both(attribute(3, 12, "a"), attribute(3, 12, "b")),
			false,
		},
		{"another letter", sequence(part(12, "a")), sequence(part(12, "b")), false},
		{"capitals beyond ASCII", sequence(part(12, "É")), sequence(part(12, "é")), false},
		{"composed and decomposed", sequence(part(12, "é")), sequence(part(12, "e\u0301")), false},
		{"no break", sequence(part(12, "a\u00a0b")), sequence(part(12, "a b")), false},
		{"GBK, whose second bytes look like letters", sequence(part(12, "\xc4A")), sequence(part(12, "\xc4a")), false},
		{"half a surrogate", sequence(part(30, "\xd8\x40")), sequence(part(12, "\ufffd")), false},
		{"bytes that are not a string", sequence(part(4, "A")), sequence(part(4, "a")), false},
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
	f.Add(sequence(element(0x31, sequence(oid(2, 5, 4, 3), element(30, []byte("\x8b\xa4"))))))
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
