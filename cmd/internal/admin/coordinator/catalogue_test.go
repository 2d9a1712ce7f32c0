package coordinator_test

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/simplifiedchinese"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const typesCSV = "序号;证照类型名称;证照类型代码;证照定义机构;敏感\r\n1;示例甲证;'T1;示例部;\r\n;;;;\r\n2;示例乙证;T2;示例部;是\r\n"

// typesCSV describes the types T1 and T2. It is read in UTF-8, with a byte order mark and in GBK,
// and the known type T1 keeps its English name. Malformed files are refused.
func TestReadTypes(t *testing.T) {
	known := national.Catalogue{{Code: "T1", NameZH: "旧名", NameEN: "Example", DefinedBy: "旧部", Sensitive: true}}
	want := []national.CredentialType{
		{Code: "T1", NameZH: "示例甲证", NameEN: "Example", DefinedBy: "示例部", Sensitive: true},
		{Code: "T2", NameZH: "示例乙证", DefinedBy: "示例部", Sensitive: true},
	}
	for _, file := range []string{
		typesCSV,
		"\ufeff" + typesCSV,
		trusttest.Must(simplifiedchinese.GBK.NewEncoder().String(typesCSV)),
	} {
		if got, err := coordinator.ReadCredentialTypes([]byte(file), known); err != nil || !slices.Equal(got, want) {
			t.Errorf("ReadCredentialTypes(%q) = %v, %v, want %v", file, got, err, want)
		}
	}

	const header = "code,name,defined-by,sensitive\n"
	for file, want := range map[string]string{
		"code,name\nT1,证\n":                 "defined-by",
		header:                              "no credential types",
		"PK\x03\x04":                        "workbook",
		header + "T1,证,部,\nT1,证,部,\n":       "row 3: duplicate code, already used in row 2",
		header + "T1,<b>证</b>,部,\n":         "< or >",
		header + "T1,证\x1b[2J,部,\n":         "unprintable",
		header + "1.11E+20,证,部,\n":          "rounded",
		header + "T1,???,部,\n":              "has changed the name",
		header + "T1,证,部,perhaps\nT2,,部,\n": "row 3",
	} {
		got, err := coordinator.ReadCredentialTypes([]byte(file), nil)
		if got != nil {
			t.Errorf("ReadCredentialTypes(%q): got %v, want no types", file, got)
		}

		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ReadCredentialTypes(%q): got %v, want an error with %q", file, err, want)
		}
	}
}

func FuzzReadTypes(f *testing.F) {
	f.Add([]byte(typesCSV))
	f.Fuzz(func(t *testing.T, file []byte) {
		entries, err := coordinator.ReadCredentialTypes(file, nil)
		for _, entry := range entries {
			if entry.Check() != nil {
				t.Errorf("ReadCredentialTypes returned %v", entry)
			}
		}

		if err != nil && strings.Contains(err.Error(), "\x1b") {
			t.Errorf("the error has a terminal escape: %q", err)
		}
	})
}

func TestOnlyAStandardTypeCodeIsCapitalised(t *testing.T) {
	for code, want := range map[string]string{
		"11100000000013338w011": "11100000000013338W011",
		"residence-permit":      "residence-permit",
	} {
		got, err := coordinator.ReadCredentialTypes([]byte("code,name,defined-by\n"+code+",示例证,示例部"), nil)
		if err != nil || got[0].Code != want {
			t.Errorf("ReadCredentialTypes(%s) = %v, %v, want the code %s", code, got, err, want)
		}
	}
}
