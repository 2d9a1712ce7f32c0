package identifier_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// Identifiers that state bodies published, all with a right check character.
var publishedIdentifiers = []string{
	"1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000403.001.U",
	"1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000403.002.S",
	"1.2.156.3005.2.11100000000013338W009.11330105002500287C.2025052201.002.0",
	"1.2.156.3005.2.11100000000013338W087.11370800MB28559184.37080001202411010001.001.3",
	"1.2.156.3005.2.11100000MB03271699022.340100.000000016.001.9",
}

const specimenCitizenNumber = "11010519491231002X" // printed in GB 11643

// All published identifiers parse. The last one has a region code in place of its issuer's credit
// code, which is a defect.
func TestParseLicenceAccepts(t *testing.T) {
	for i, s := range publishedIdentifiers {
		l, defects, err := identifier.ParseLicence(s)
		if err != nil || l.Text() != s {
			t.Errorf("ParseLicence(%q) = %q, %v", s, l.Text(), err)
		}

		wantNonStandardIssuer := i == len(publishedIdentifiers)-1
		if slices.Contains(defects, identifier.IssuerNotUSCC) != wantNonStandardIssuer ||
			l.IsStandard() == wantNonStandardIssuer {
			t.Errorf("ParseLicence(%q) has defects %q and IsStandard() %v", s, defects, l.IsStandard())
		}
	}
}

func TestParseLicenceRefuses(t *testing.T) {
	for _, c := range []struct {
		s    string
		want identifier.Defect
	}{
		{"", identifier.NotAnIdentifier},
		{strings.Repeat(".", 9), identifier.WrongRoot},
		{"1.2.156.3003.2.11100000000013338W011.11430000006122244L.20230000403.001.U", identifier.WrongRoot},
		{"1.2.156.3005.2.11100000000013338W01.11430000006122244L.20230000403.001.U", identifier.MalformedType},
		{"1.2.156.3005.2.11100000000013338W0A1.11430000006122244L.20230000403.001.U", identifier.MalformedType},
		{"1.2.156.3005.2.11100000000013338W011..20230000403.001.U", identifier.MalformedIssuer},
		{"1.2.156.3005.2.11100000000013338W011.114300-0006122244L.20230000403.001.U", identifier.MalformedIssuer},
		{
			"1.2.156.3005.2.11100000000013338W011." + strings.Repeat("1", 33) + ".20230000403.001.U",
			identifier.MalformedIssuer,
		},
		{"1.2.156.3005.2.11100000000013338W011.11430000006122244L..001.7", identifier.MalformedSerial},
		{"1.2.156.3005.2.11100000000013338W011.11430000006122244L.2023_0000403.001.U", identifier.SeparatorInSerial},
		{"1.2.156.3005.2.11100000000013338W011.11430000006122244L.2023-0000403.001.U", identifier.SeparatorInSerial},
		{"1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000403.01.E", identifier.MalformedVersion},
		{"1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000403.00A.E", identifier.MalformedVersion},
		{"1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000403.001.", identifier.WrongCheckCharacter},
		{"1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000403.001.UU", identifier.WrongCheckCharacter},
		{
			"1.2.156.3005.2.11100000000013661B006.113700000045046442.209FA4E88F9E4C878F3E9BED2CE7EA49.001.M",
			identifier.WrongCheckCharacter,
		},
		{publishedIdentifiers[0] + strings.Repeat("0", 300), identifier.NotAnIdentifier},
		// This identifier is in use, but its type and issuer are non-standard.
		{"1.2.156.3005.2.062301.1101101102.0624_001.001.U", identifier.MalformedType},
	} {
		l, defects, err := identifier.ParseLicence(c.s)
		refused := new(identifier.RefusedError)
		if !errors.As(err, &refused) || refused.Defect != c.want {
			t.Errorf("%q: ParseLicence() = %v, want a refusal with %s", c.s, err, c.want)
		}

		if !slices.Contains(defects, c.want) {
			t.Errorf("%q: defects = %v, want it to contain %v", c.s, defects, c.want)
		}

		if l != (identifier.Licence{}) {
			t.Errorf("%q: licence = %v, want the zero value", c.s, l)
		}
	}
}

// The check character detects every single substitution and adjacent transposition.
func TestCheckCharacterDetectsTypos(t *testing.T) {
	const alphabet = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	for _, s := range publishedIdentifiers {
		l, _, err := identifier.ParseLicence(s)
		if err != nil {
			t.Fatal(err)
		}

		body := fmt.Sprintf("%s%s%s%03d", l.Type, l.Issuer, l.Serial, l.Version)
		whole := body + string(l.CheckCharacter)
		hasValidCheckCharacter := func(s string) bool {
			check, ok := identifier.CheckCharacter(s[:len(s)-1])
			return ok && check == s[len(s)-1]
		}
		if !hasValidCheckCharacter(whole) {
			t.Fatalf("CheckCharacter(%q) is not %c", body, l.CheckCharacter)
		}

		for i := range len(whole) {
			for _, c := range alphabet {
				if byte(c) != whole[i] && hasValidCheckCharacter(whole[:i]+string(c)+whole[i+1:]) {
					t.Errorf("%s: character %d as %c is not noticed", s, i, c)
				}
			}

			if i+1 < len(whole) && whole[i] != whole[i+1] &&
				hasValidCheckCharacter(whole[:i]+whole[i+1:i+2]+whole[i:i+1]+whole[i+2:]) {
				t.Errorf("%s: exchange of characters %d and %d is not noticed", s, i, i+1)
			}
		}
	}
}

func TestCreditCodeDetectsTypos(t *testing.T) {
	const (
		code     = "11430000006122244L"
		alphabet = "0123456789ABCDEFGHJKLMNPQRTUWXY"
	)
	for i := range len(code) {
		for _, c := range alphabet {
			if _, err := identifier.ParseUSCC(code[:i] + string(c) + code[i+1:]); byte(c) != code[i] && err == nil {
				t.Errorf("character %d as %c is not noticed", i, c)
			}
		}

		if i+1 < len(code) && code[i] != code[i+1] {
			if _, err := identifier.ParseUSCC(code[:i] + code[i+1:i+2] + code[i:i+1] + code[i+2:]); err == nil {
				t.Errorf("exchange of characters %d and %d is not noticed", i, i+1)
			}
		}
	}
}

// NewLicence builds a published identifier from its type, issuer, serial number and version.
func TestNewLicence(t *testing.T) {
	l, err := identifier.NewLicence("11100000000013338W011", "11430000006122244L", "20230000403", 2)
	if err != nil || l.Text() != publishedIdentifiers[1] {
		t.Errorf("NewLicence = %q, %v, want %q", l.Text(), err, publishedIdentifiers[1])
	}

	for _, version := range []int{0, -1, 1000} {
		if _, err := identifier.NewLicence("11100000000013338W011", "11430000006122244L", "1", version); err == nil {
			t.Errorf("NewLicence with version %d was made, want an error", version)
		}
	}
}

func TestLicencePrintsWithoutSerial(t *testing.T) {
	l, _, err := identifier.ParseLicence(publishedIdentifiers[0])
	if err != nil {
		t.Fatal(err)
	}

	var log strings.Builder
	slog.New(slog.NewJSONHandler(&log, nil)).Info("read", "licence", l)
	for _, text := range []string{l.String(), fmt.Sprintf("%v %+v %#v %s", l, l, l, l), log.String()} {
		if strings.Contains(text, l.Serial) || !strings.Contains(text, l.Type) {
			t.Errorf("a licence prints as %q, want its type and not its serial", text)
		}
	}
}

// No way of printing or logging a citizen number reveals the number or its date of birth, 19491231.
func TestCitizenIsMasked(t *testing.T) {
	c, err := identifier.ParseCitizenNumber(specimenCitizenNumber)
	if err != nil {
		t.Fatal(err)
	}

	if got := c.Number(); got != specimenCitizenNumber {
		t.Fatalf("Number() = %v, want %v", got, specimenCitizenNumber)
	}

	if got := c.Province(); got != "110000" {
		t.Fatalf("Province() = %q, want \"110000\"", got)
	}

	type holder struct{ citizen identifier.CitizenNumber }
	var log strings.Builder
	slog.New(slog.NewTextHandler(&log, nil)).Info("read", "citizen", c, "holder", holder{c})
	slog.New(slog.NewJSONHandler(&log, nil)).
		Info("read", "citizen", c, "holder", struct{ C identifier.CitizenNumber }{c})
	asJSON, _ := json.Marshal(struct{ C identifier.CitizenNumber }{c})
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
		fmt.Fprintf(&log, verb+verb, c, holder{c})
	}

	printed := log.String() + string(asJSON)
	for _, secret := range []string{specimenCitizenNumber, "19491231", fmt.Sprintf("%x", specimenCitizenNumber)} {
		if strings.Contains(printed, secret) {
			t.Errorf("printing shows %s", secret)
		}
	}

	if _, err := json.Marshal(c); err == nil {
		t.Error("json.Marshal of a citizen number succeeded, want an error")
	}
}

func TestParseCitizenRefuses(t *testing.T) {
	for _, c := range []struct {
		number string
		want   identifier.Defect
	}{
		{"", identifier.MalformedCode},
		{"11010519491231002x", identifier.MalformedCode},
		{"110105194912310021", identifier.WrongCheckCharacter},
		{"330000180002300013", identifier.WrongDate},
		{"999999180001010016", identifier.UnknownProvince},
	} {
		_, err := identifier.ParseCitizenNumber(c.number)
		refused := new(identifier.RefusedError)
		if !errors.As(err, &refused) || refused.Defect != c.want {
			t.Errorf("ParseCitizenNumber = %v, want %s", err, c.want)
		}
	}

	got := (identifier.CitizenNumber{})
	if got.Number() != "" {
		t.Errorf("the zero CitizenNumber: Number() = %q, want \"\"", got.Number())
	}

	if got.Province() != "" {
		t.Errorf("the zero CitizenNumber: Province() = %q, want \"\"", got.Province())
	}
}

func TestProvinceNamesAndHomeProvince(t *testing.T) {
	all := identifier.Provinces()
	if len(all) != 35 {
		t.Errorf("Provinces() = %d codes, want 34 units and the central bodies", len(all))
	}

	for _, p := range all {
		if !p.Valid() {
			t.Errorf("Province(%q).Valid() = false, want true", p)
		}

		zh, en, ok := identifier.ProvinceName(p)
		if !ok {
			t.Errorf("ProvinceName(%s) finds no province", p)
		}

		if zh == "" || en == "" {
			t.Errorf("ProvinceName(%s) = %q, %q, want both names", p, zh, en)
		}
	}

	for _, p := range []trust.Province{"", "CN", "310100", "990000", "660000"} {
		if zh, _, ok := identifier.ProvinceName(p); ok {
			t.Errorf("ProvinceName(%s) = %q, want none", p, zh)
		}
	}

	for code, want := range map[string]trust.Province{
		"11430000006122244L": "430000",
		"11100000000013338W": "100000",
		"11370800MB28559184": "370000",
		"340100":             "340000",
		"1500001":            "",
		"":                   "",
		"119900000000133380": "",
		"11A00000000013338W": "",
		"1143000000612224４L": "",
	} {
		if got, ok := identifier.HomeProvince(code); got != want || ok != (want != "") {
			t.Errorf("HomeProvince(%q) = %q, %v, want %q", code, got, ok, want)
		}
	}
}

func FuzzParseLicence(f *testing.F) {
	for _, s := range publishedIdentifiers {
		f.Add(s)
	}

	f.Add("1.2.156.3005.2.062301.1101101102.0624_001.001.U")
	f.Fuzz(func(t *testing.T, s string) {
		l, defects, err := identifier.ParseLicence(s)
		if refuses := slices.ContainsFunc(defects, identifier.Defect.IsFatal); refuses != (err != nil) {
			t.Fatalf("ParseLicence(%q) = %v with defects %q", s, err, defects)
		}

		if err == nil && l.Text() != s {
			t.Fatalf("ParseLicence(%q).Text() = %q", s, l.Text())
		}

		_ = l.String()
	})
}

func FuzzParseUSCC(f *testing.F) {
	f.Add("11100000000013338W")
	f.Add("11330000MAF0004770")
	f.Fuzz(func(t *testing.T, s string) {
		u, err := identifier.ParseUSCC(s)
		if err != nil {
			return
		}

		again, err := identifier.MakeUSCC(s[:2], s[2:8], s[8:16])
		if u.OrganizationCodeOK() != (err == nil && again == u) {
			t.Fatalf("MakeUSCC of the parts of %q = %q, %v", s, again, err)
		}
	})
}

func FuzzParseCitizen(f *testing.F) {
	f.Add(specimenCitizenNumber)
	f.Add("330000180002300013")
	f.Fuzz(func(t *testing.T, s string) {
		c, err := identifier.ParseCitizenNumber(s)
		if err == nil && (c.Number() != s || c.Province() == "") {
			t.Fatal("an accepted number is changed, or has no province")
		}
	})
}
