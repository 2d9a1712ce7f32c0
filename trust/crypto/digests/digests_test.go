package digests

import (
	"encoding/hex"
	"strings"
	"testing"
)

func TestLookupName(t *testing.T) {
	for text, want := range map[string]Algorithm{
		"1.2.156.10197.1.401":           SM3,
		"1.2.156.10197.1.401.2":         SM3,
		"urn:oid:1.2.156.10197.1.401.1": SM3,
		"1.2.156.10197.1.501":           SM3,
		" Sm3\n":                        SM3,
		"SGD_SM3":                       SM3,
		"SM3withSM2":                    SM3,
		"http://www.w3.org/2001/04/xmldsig-more#sm3": SM3,
		"SHA-256": SHA256,
		"http://www.w3.org/2001/04/xmlenc#sha512": SHA512,
		"1.2.840.113549.1.1.12":                   SHA384,
		"SHA1":                                    SHA1,
		"":                                        "",
		"1.2.156.10197.1.401.3":                   "",
		"1.2.156.10197.1.301":                     "",
		"HMAC-SM3":                                "",
		"http://example.org/#sm3":                 "",
	} {
		if got := LookupName(text); got != want {
			t.Errorf("LookupName(%q) = %q, want %q", text, got, want)
		}
	}
}

// The digests of "abc" are the examples of GB/T 32905 and FIPS 180.
func TestSum(t *testing.T) {
	for a, want := range map[Algorithm]string{
		SM3:    "66c7f0f4",
		SHA256: "ba7816bf",
		SHA384: "cb00753f",
		SHA512: "ddaf35a1",
		SHA224: "",
		SHA1:   "",
		MD5:    "",
		"":     "",
	} {
		sum := a.Sum([]byte("a"), []byte("bc"))
		if !strings.HasPrefix(hex.EncodeToString(sum), want) {
			t.Errorf("%s: Sum() = %x, want the prefix %q", a, sum, want)
		}

		if len(sum) != a.Size() {
			t.Errorf("%s: len(sum) = %v, want %v", a, len(sum), a.Size())
		}

		if got := a.IsAccepted(); got != (want != "") {
			t.Errorf("%s: IsAccepted() = %v, want %v", a, got, want != "")
		}
	}
}
