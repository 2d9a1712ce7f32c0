package cborversion_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/cborversion"
)

// Check reads the version from the first element of a CBOR array, or from key 1 of a map, and
// ignores the rest. The supported version here is 1.
func FuzzCheck(f *testing.F) {
	for data, want := range map[string]trust.RefusalCode{
		"\x82\x01\xff":     "",
		"\xa2\x01\x01\xff": "",
		"\x82\x02\xff":     trust.UnsupportedVersion,
		"\x98\x18\x18\x18": trust.UnsupportedVersion,
		"\xb8\x18\x01\x02": trust.UnsupportedVersion,
		"\x81\x00":         trust.Malformed,
		"\x81\x20":         trust.Malformed,
		"\x81\xf6":         trust.Malformed,
		"\x81\x19\x01":     trust.Malformed,
		"\x80\x01":         trust.Malformed,
		"\x9f\x01":         trust.Malformed,
		"\xa1\x02\x01":     trust.Malformed,
		"\xa1\x01":         trust.Malformed,
		"\x01\x01":         trust.Malformed,
		"":                 trust.Malformed,
	} {
		var got trust.RefusalCode
		if r, ok := trust.AsRefusal(cborversion.Check("x", []byte(data), 1)); ok {
			got = r.Code
		}

		if got != want {
			f.Errorf("Check(%x) = %q, want %q", data, got, want)
		}

		f.Add([]byte(data))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		if err := cborversion.Check("x", data, 1); err != nil {
			if _, ok := trust.AsRefusal(err); !ok {
				t.Errorf("Check(%x) = %v, want a refusal", data, err)
			}
		}
	})
}
