package certs_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

func TestSameName(t *testing.T) {
	const countryArc, localityArc, organizationArc = 6, 7, 10
	rdn := func(last int, tag byte, text string) []byte {
		return element(tagSet, sequence(oid(2, 5, 4, last), element(tag, []byte(text))))
	}

	country := rdn(countryArc, tagPrintableString, "CN")
	unit := rdn(organizationArc, tagUTF8String, "认证中心")
	name := sequence(country, unit)
	for _, c := range []struct {
		what  string
		other []byte
		want  bool
	}{
		{"itself", name, true},
		{"in another order", sequence(unit, country), true},
		{
			"other kinds of strings",
			sequence(
				rdn(countryArc, tagUTF8String, "CN"),
				rdn(organizationArc, tagBMPString, "\x8b\xa4\x8b\xc1\x4e\x2d\x5f\xc3"),
			),
			true,
		},
		{"in GBK", sequence(country, rdn(organizationArc, tagUTF8String, "\xc8\xcf\xd6\xa4\xd6\xd0\xd0\xc4")), true},
		{"another value", sequence(rdn(countryArc, tagPrintableString, "CM"), unit), false},
		{"another part", sequence(rdn(localityArc, tagPrintableString, "CN"), unit), false},
		{"a part less", sequence(unit), false},
		{"a part twice", sequence(country, country, unit), false},
		{"no string", sequence(rdn(countryArc, tagOctetString, "CN"), unit), false},
		{"no name", []byte{1}, false},
	} {
		if got := certs.SameNameIgnoringOrder(name, c.other); got != c.want {
			t.Errorf("%s: SameNameIgnoringOrder(name, other) = %v, want %v", c.what, got, c.want)
		}

		if got := certs.SameNameIgnoringOrder(c.other, name); got != c.want {
			t.Errorf("%s: SameNameIgnoringOrder(other, name) = %v, want %v", c.what, got, c.want)
		}
	}

	if empty := slices.Clone(sequence()); certs.SameNameIgnoringOrder(empty, empty) {
		t.Error("two empty names are the same, want them to name nobody")
	}
}
