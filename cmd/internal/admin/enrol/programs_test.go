package enrol_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/access"
)

func TestProgramSheetNamesEachToken(t *testing.T) {
	for cell, want := range map[string]string{
		"11310000700000001N":  "store-11310000700000001N",
		" 11310000700000001n": "store-11310000700000001N",
		"'11310000700000001N": "store-11310000700000001N",
		"113100007000118000":  "store-113100007000118000", // genuine, although it ends in zeros
		"113100007000119000":  "",
		"1.131E+17":           "",
		"310000":              "",
	} {
		s, err := enrol.ReadProgramSheet("sheets/store.csv", []byte("name,authority\nBureau,"+cell+"\n"))
		if err != nil {
			t.Fatal(err)
		}

		got := s.Programs[0]
		if got.Principal.Name != want || (got.Err != nil) != (want == "") {
			t.Errorf("the cell %q gives the name %q and the error %v, want %q", cell, got.Principal.Name, got.Err, want)
		}
	}
}

func TestProgramSheetNeedsAPlainName(t *testing.T) {
	for _, path := range []string{".csv", "..csv", "a?b.csv", strings.Repeat("a", 65) + ".csv"} {
		if _, err := enrol.ReadProgramSheet(path, []byte("authority\n11310000700000001N\n")); err == nil {
			t.Errorf("ReadProgramSheet(%q) = nil, want an error", path)
		}
	}
}

func TestProgramSheetNeedsAnAuthority(t *testing.T) {
	_, err := enrol.ReadProgramSheet("store.csv", []byte("name,authority\n,\n"))
	assertContains(t, fmt.Sprint(err), "has no authorities")
}

func TestProgramsAreCheckedAgainstTheDraft(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	must(0, w.province.CreateProfiles(t.TempDir(), []access.Principal{
		province.SheetPrincipal("old", bureauCode),
		{Name: "officers-" + bureauCode, Authority: bureauCode},
	}, func(int) {}))

	for _, test := range []struct {
		name, file, code, wantErr string
		wantToken                 bool
	}{
		{"a new token", "new.csv", bureauCode, "<nil>", false},
		{"the same spreadsheet again", "old.csv", bureauCode, "<nil>", true},
		{"an officer has the name", "officers.csv", bureauCode, "a different entry is named", false},
		{"an unlisted authority", "new.csv", taxCode, "has no anchor", false},
		{"a mistyped code", "new.csv", "310000", "is not a 统一社会信用代码", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := must(enrol.ReadProgramSheet(test.file, []byte("authority\n"+test.code+"\n")))
			must(0, s.CheckAgainstDraft(w.province))
			assertContains(t, fmt.Sprint(s.Programs[0].Err), test.wantErr)
			assertEqual(t, "HasToken", s.Programs[0].HasToken, test.wantToken)
		})
	}

	repeated := must(enrol.ReadProgramSheet("new.csv", []byte("authority\n"+bureauCode+"\n"+bureauCode+"\n")))
	assertEqual(t, "programs of a repeated code", len(repeated.Programs), 1)
}
