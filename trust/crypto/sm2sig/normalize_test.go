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
	sequenceOf := func(all ...[]byte) []byte {
		var content []byte
		for _, n := range all {
			content = append(append(content, 2, byte(len(n))), n...)
		}

		return append([]byte{0x30, byte(len(content))}, content...)
	}

	rWithSignByte := append([]byte{0}, r...)
	trimmedS := s[2:]
	for _, c := range []struct {
		name  string
		value []byte
		want  Form
	}{
		{"DER", sequenceOf(rWithSignByte, trimmedS), FormDER},
		{"r ‖ s", raw, FormRaw},
		{"no sign byte", sequenceOf(r, trimmedS), FormLoose},
		{"both of 32 bytes", sequenceOf(r, s), FormLoose},
		{"both of 33 bytes", sequenceOf(rWithSignByte, append([]byte{0}, s...)), FormLoose},
		{"nothing", nil, FormNone},
		{"an integer without bytes", sequenceOf(nil, trimmedS), FormNone},
		{"33 bytes of value", sequenceOf(append([]byte{1}, r...), trimmedS), FormNone},
		{"one integer", sequenceOf(rWithSignByte), FormNone},
		{"three integers", sequenceOf(rWithSignByte, trimmedS, trimmedS), FormNone},
		{"a byte more", append(sequenceOf(rWithSignByte, trimmedS), 0), FormNone},
		{"63 bytes", raw[:63], FormNone},
	} {
		got, form := Normalize(c.value)
		if form != c.want || (form != FormNone) != bytes.Equal(got, raw) {
			t.Errorf("Normalize(%s) = %x, %v, want %v", c.name, got, form, c.want)
		}
	}

	// Real DER signatures round-trip.
	k := newKey(t)
	for range 50 {
		der, err := k.Sign([]byte("message"))
		if err != nil {
			t.Fatal(err)
		}

		rs, form := Normalize(der)
		if form != FormDER {
			t.Fatalf("Normalize(%x): form = %v, want %v", der, form, FormDER)
		}

		if !k.Public().VerifyRaw([]byte("message"), rs) {
			t.Fatalf("Normalize(%x): the result %x does not verify", der, rs)
		}

		if !bytes.Equal(RawToDER(rs), der) {
			t.Fatalf("Normalize(%x): RawToDER(rs) = %x, want %x", der, RawToDER(rs), der)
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
