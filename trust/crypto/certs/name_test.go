package certs_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

func TestSameName(t *testing.T) {
	part := func(last int, kind byte, text string) []byte {
		return element(0x31, sequence(oid(2, 5, 4, last), element(kind, []byte(text))))
	}

	country := part(6, 19, "CN")
	unit := part(10, 12, "认证中心")
	name := sequence(country, unit)
	for _, c := range []struct {
		what  string
		other []byte
		want  bool
	}{
		{"itself", name, true},
		{"in another order", sequence(unit, country), true},
		{"other kinds of strings", sequence(part(6, 12, "CN"), part(10, 30, "\x8b\xa4\x8b\xc1\x4e\x2d\x5f\xc3")), true},
		{"in GBK", sequence(country, part(10, 12, "\xc8\xcf\xd6\xa4\xd6\xd0\xd0\xc4")), true},
		{"another value", sequence(part(6, 19, "CM"), unit), false},
		{"another part", sequence(part(7, 19, "CN"), unit), false},
		{"a part less", sequence(unit), false},
		{"a part twice", sequence(country, country, unit), false},
		{"no string", sequence(part(6, 4, "CN"), unit), false},
		{"no name", []byte{1}, false},
	} {
		if got := certs.SameNameIgnoringOrder(
			name,
			c.other,
		); got != c.want ||
			certs.SameNameIgnoringOrder(c.other, name) != c.want {
			t.Errorf("SameNameIgnoringOrder(%s) = %v, want %v", c.what, got, c.want)
		}
	}

	if empty := slices.Clone(sequence()); certs.SameNameIgnoringOrder(empty, empty) {
		t.Error("two empty names are the same, want them to name nobody")
	}
}
