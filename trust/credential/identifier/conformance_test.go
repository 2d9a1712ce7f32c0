//go:build integration

package identifier_test

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

type vectors struct {
	ELicence struct {
		StrictRegex string
		Vectors     []struct {
			ID, Expect, CheckExpected, IssuerProvinceCode, Why string
			StrictFormat                                       bool
			Parts                                              *struct {
				Root, Type, Issuer, Serial, Version,
				Check string
			}
			Flags []identifier.Defect
		}
	}
	UnifiedSocialCreditCode struct {
		Vectors []struct {
			Code, Expect, CheckExpected, OrgCodeCheckExpected, AreaCode, Why string
			FormatOK, CheckOK, OrgCodeCheckOK                                bool
		}
	}
	CitizenID struct {
		Vectors []struct {
			Number, Why                              string
			FormatOK, CheckOK, DateOK, ProvinceKnown bool
		}
	}
}

func readVectors(t *testing.T) (v vectors) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(conformance.Dir(t), "identifiers.json"))
	if errors.Is(err, fs.ErrNotExist) {
		t.Fatal("the conformance data has no identifiers.json")
	}

	if err != nil {
		t.Fatal(err)
	}

	if err := json.Unmarshal(data, &v); err != nil {
		t.Fatal(err)
	}

	if len(v.ELicence.Vectors)+len(v.UnifiedSocialCreditCode.Vectors)+len(v.CitizenID.Vectors) == 0 {
		t.Fatal("identifiers.json has no vector of a kind that is known")
	}

	return v
}

// ParseLicence agrees with the vectors of identifiers.json on validity, defects and parts.
func TestConformanceLicences(t *testing.T) {
	v := readVectors(t)
	strict := regexp.MustCompile(v.ELicence.StrictRegex)
	for _, c := range v.ELicence.Vectors {
		l, defects, err := identifier.ParseLicence(c.ID)
		if accepted := c.Expect != "invalid"; (err == nil) != accepted {
			t.Errorf("ParseLicence(%q) = %v, want %s: %s", c.ID, err, c.Expect, c.Why)
			continue
		}

		for _, flag := range c.Flags {
			if !slices.Contains(defects, flag) {
				t.Errorf("ParseLicence(%q) has defects %q, want %q among them", c.ID, defects, flag)
			}
		}

		if c.Parts != nil && c.CheckExpected != "" {
			check, ok := identifier.CheckCharacter(c.Parts.Type + c.Parts.Issuer + c.Parts.Serial + c.Parts.Version)
			if !ok || string(check) != c.CheckExpected {
				t.Errorf("CheckCharacter of %q = %q, %v, want %q", c.ID, check, ok, c.CheckExpected)
			}
		}

		if err != nil {
			if !slices.ContainsFunc(defects, identifier.Defect.IsFatal) {
				t.Errorf("ParseLicence(%q) refuses with defects %q, want one that refuses", c.ID, defects)
			}

			continue
		}

		if len(defects) != len(c.Flags) {
			t.Errorf("ParseLicence(%q) has defects %q, want %q", c.ID, defects, c.Flags)
		}

		if l.Text() != c.ID {
			t.Errorf("ParseLicence(%q).Text() = %q", c.ID, l.Text())
		}

		if l.IsStandard() != c.StrictFormat || l.IsStandard() != strict.MatchString(c.ID) {
			t.Errorf("ParseLicence(%q).IsStandard() = %v, want %v", c.ID, l.IsStandard(), c.StrictFormat)
		}

		if l.Type != c.Parts.Type {
			t.Errorf("%q: Type = %v, want %v", c.ID, l.Type, c.Parts.Type)
		}

		if l.Issuer != c.Parts.Issuer {
			t.Errorf("%q: Issuer = %v, want %v", c.ID, l.Issuer, c.Parts.Issuer)
		}

		if l.Serial != c.Parts.Serial {
			t.Errorf("%q: Serial = %v, want %v", c.ID, l.Serial, c.Parts.Serial)
		}

		if string(l.CheckCharacter) != c.Parts.Check {
			t.Errorf("%q: CheckCharacter = %q, want %q", c.ID, string(l.CheckCharacter), c.Parts.Check)
		}

		if home, _ := identifier.HomeProvince(l.Issuer); string(home) != c.IssuerProvinceCode {
			t.Errorf("HomeProvince(%q) = %q, want %q", l.Issuer, home, c.IssuerProvinceCode)
		}
	}
}

func TestConformanceCreditCodes(t *testing.T) {
	for _, c := range readVectors(t).UnifiedSocialCreditCode.Vectors {
		u, err := identifier.ParseUSCC(c.Code)
		if (err == nil) != (c.Expect != "invalid") || (err == nil) != (c.FormatOK && c.CheckOK) {
			t.Errorf("ParseUSCC(%q) = %v, want %s: %s", c.Code, err, c.Expect, c.Why)
			continue
		}

		if err != nil {
			want := identifier.MalformedCode
			if c.FormatOK {
				want = identifier.WrongCheckCharacter
			}

			if refused := new(identifier.RefusedError); !errors.As(err, &refused) || refused.Defect != want {
				t.Errorf("ParseUSCC(%q) = %v, want %s", c.Code, err, want)
			}

			continue
		}

		if u.Region() != c.AreaCode {
			t.Errorf("%s.Region() = %s, want %s", c.Code, u.Region(), c.AreaCode)
		}

		if u.OrganizationCodeOK() != c.OrgCodeCheckOK || (len(u.Defects()) > 0) != (c.Expect == "valid-flagged") {
			t.Errorf("%s: organization code right = %v, defects %q, want %v, %s",
				c.Code, u.OrganizationCodeOK(), u.Defects(), c.OrgCodeCheckOK, c.Expect)
		}

		again, err := identifier.MakeUSCC(c.Code[:2], c.Code[2:8], c.Code[8:16])
		if c.OrgCodeCheckOK && (err != nil || again != u) {
			t.Errorf("MakeUSCC of the parts of %s = %s, %v", c.Code, again, err)
		}
	}
}

func TestConformanceCitizenNumbers(t *testing.T) {
	for _, c := range readVectors(t).CitizenID.Vectors {
		want := identifier.CitizenChecks{
			FormOK:     c.FormatOK,
			ChecksumOK: c.CheckOK,
			DateOK:     c.DateOK,
			ProvinceOK: c.ProvinceKnown,
		}
		if got := identifier.CheckCitizenNumber(c.Number); got != want {
			t.Errorf("CheckCitizenNumber = %+v, want %+v: %s", got, want, c.Why)
		}

		n, err := identifier.ParseCitizenNumber(c.Number)
		if (err == nil) != want.OK() {
			t.Errorf("ParseCitizenNumber = %v, want accepted: %v: %s", err, want.OK(), c.Why)
		}

		if err == nil && n.Number() != c.Number {
			t.Errorf("Number() is not what was parsed: %s", c.Why)
		}

		if err != nil && c.Number != "" && strings.Contains(err.Error(), c.Number) {
			t.Errorf("the error repeats the number: %s", c.Why)
		}
	}
}
