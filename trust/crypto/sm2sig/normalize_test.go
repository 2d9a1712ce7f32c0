package sm2sig

import (
	"bytes"
	"testing"
)

// TestNormalize covers every signature form found in certificates and seals.
func TestNormalize(t *testing.T) {
	r := bytes.Repeat([]byte{0x91}, 32)
	s := append([]byte{0, 0}, bytes.Repeat([]byte{0x17}, 30)...)
	raw := append(bytes.Clone(r), s...)
	integers := func(all ...[]byte) []byte {
		var content []byte
		for _, n := range all {
			content = append(append(content, 2, byte(len(n))), n...)
		}

		return append([]byte{0x30, byte(len(content))}, content...)
	}

	signed := append([]byte{0}, r...)
	short := s[2:]
	for _, c := range []struct {
		name  string
		value []byte
		want  Form
	}{
		{"DER", integers(signed, short), FormDER},
		{"r ‖ s", raw, FormRaw},
		{"no sign byte", integers(r, short), FormLoose},
		{"both of 32 bytes", integers(r, s), FormLoose},
		{"both of 33 bytes", integers(signed, append([]byte{0}, s...)), FormLoose},
		{"nothing", nil, FormNone},
		{"an integer without bytes", integers(nil, short), FormNone},
		{"33 bytes of value", integers(append([]byte{1}, r...), short), FormNone},
		{"one integer", integers(signed), FormNone},
		{"three integers", integers(signed, short, short), FormNone},
		{"a byte more", append(integers(signed, short), 0), FormNone},
		{"63 bytes", raw[:63], FormNone},
	} {
		got, form := Normalize(c.value)
		if form != c.want || (form != FormNone) != bytes.Equal(got, raw) {
			t.Errorf("Normalize(%s) = %x, %v, want %v", c.name, got, form, c.want)
		}
	}

	// Real DER signatures round-trip.
	k := generate(t)
	for range 50 {
		der, err := k.Sign([]byte("message"))
		if err != nil {
			t.Fatal(err)
		}

		rs, form := Normalize(der)
		if form != FormDER || !k.Public().VerifyRaw([]byte("message"), rs) || !bytes.Equal(RawToDER(rs), der) {
			t.Fatalf("Normalize(%x) = %x, %v", der, rs, form)
		}
	}
}

func FuzzNormalize(f *testing.F) {
	f.Add([]byte{0x30, 6, 2, 1, 1, 2, 1, 2})
	f.Add(make([]byte, RawSignatureSize))
	f.Fuzz(func(t *testing.T, value []byte) {
		rs, form := Normalize(value)
		if (form == FormNone) != (rs == nil) || (rs != nil && len(rs) != RawSignatureSize) {
			t.Errorf("Normalize(%x) = %x, %v", value, rs, form)
		}
	})
}
