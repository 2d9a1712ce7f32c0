package statuslog

import "testing"

func TestSealSubject(t *testing.T) {
	const code = "31010100000001"

	// Computed with OpenSSL, as docs/formats/signed-values.md describes.
	got := SealSubject(code, "").String()
	want := "6b11620b4873d9d8da637c1ff6820d87d0d6927701b16392288672dbebc707b5"
	if got != want {
		t.Errorf("SealSubject(%s) = %s, want %s", code, got, want)
	}

	got = SealSubject("esID", "证照专用章（1）").String()
	want = "a897b5f8aaf7c150e82400c1ca8a86f94535822d19a56b6b68520e9af5bc72bf"
	if got != want {
		t.Errorf("SealSubject(esID) = %s, want %s", got, want)
	}

	for _, c := range []struct {
		name string
		a, b [2]string
		same bool
	}{
		{"standard code ignores the name", [2]string{code, "甲"}, [2]string{code + " ", "乙"}, true},
		{"longer code includes the name", [2]string{code + "1", "甲"}, [2]string{code + "1", "乙"}, false},
		{"other ID includes the name", [2]string{"esID", "甲"}, [2]string{"esID", "乙"}, false},
		{"name is normalised", [2]string{"esID", "甲 （1）"}, [2]string{"esID", "甲(1)"}, true},
		{"ID and name are kept apart", [2]string{"ab", "c"}, [2]string{"a", "bc"}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if same := SealSubject(c.a[0], c.a[1]) == SealSubject(c.b[0], c.b[1]); same != c.same {
				t.Errorf("%q and %q are one seal: %v, want %v", c.a, c.b, same, c.same)
			}
		})
	}
}

func TestParseSealStatus(t *testing.T) {
	for word, want := range map[string]string{"停用": "suspended", "ended": "cancelled", "吊销": "revoked"} {
		t.Run(word, func(t *testing.T) {
			if got, err := ParseSealStatus(word); err != nil || got.String() != want {
				t.Errorf("ParseSealStatus(%q) = %s, %v, want %s", word, got, err, want)
			}
		})
	}
}
