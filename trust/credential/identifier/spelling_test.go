package identifier

import (
	"strings"
	"testing"
)

func TestSpellingsOfOneIdentifier(t *testing.T) {
	const rootless = "11100000000013338W011.11430000006122244L.20230000403.001.U"
	const whole = RootOID + "." + rootless
	for text, want := range map[string]string{
		whole:                                 whole,
		strings.ToLower(whole):                whole,
		rootless:                              whole,
		strings.ToLower(rootless):             whole,
		VerbatimPrefix + rootless:             whole,
		VerbatimPrefix + "1.2.156.3003.2.a_1": "1.2.156.3003.2.A_1",
	} {
		got := Canonical(text)
		err := Check(text)
		if got != want || err != nil {
			t.Errorf("Canonical(%q), Check = %q, %v, want %q, nil", text, got, err, want)
		}
	}
}

func TestOtherTextsAreNotIdentifiers(t *testing.T) {
	const mistyped = "11100000000013338W011.11430000006122244L.20230000404.001.U"
	for _, text := range []string{
		"", "JY23101010000002", "4.403E+17", mistyped, RootOID + "." + mistyped,
		VerbatimPrefix, VerbatimPrefix + "Q R", VerbatimPrefix + "许可",
		VerbatimPrefix + strings.Repeat("Q", maxLicenceLength+1),
	} {
		form := "expected a 证照标识"
		if strings.HasPrefix(text, VerbatimPrefix) {
			form = "visible ASCII characters"
		}

		err := Check(text)
		if err == nil {
			t.Errorf("Check(%q) = nil, want an error", text)
			continue
		}

		if !strings.Contains(err.Error(), form) {
			t.Errorf("Check(%q) = %q, want it to contain %q", text, err, form)
		}

		if text != "" && strings.Contains(err.Error(), text) {
			t.Errorf("Check(%q) = %v, which repeats the text", text, err)
		}
	}
}
