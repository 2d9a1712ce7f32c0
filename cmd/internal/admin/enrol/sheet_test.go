package enrol

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/unicode"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// allDigits is a credit code that a spreadsheet program takes for a number.
const allDigits = "113100000000000017"

func sampleRow(t ofdtest.T) *Row {
	return &Row{
		HasConsent: true,
		AnchorSpec: province.AnchorSpec{
			HasProposedTerms: true,
			Certificate:      ofdtest.NewRootCA(t, "示例").Certificate,
			ID:               "office",
			Name:             `示例局, "一"处`,
			Authority:        allDigits,
			CRLAddresses: []string{
				"ldap://ca.example/cn=crl1, o=SM2 CA?certificateRevocationList;binary",
				"http://ca.example/1.crl",
			},
			AnchorGrant: province.AnchorGrant{
				Roles:             []list.Role{list.RoleIssuer, list.RoleSealMaker},
				Types:             []string{allDigits + "001"},
				Formats:           []string{"OFD"},
				StatusSigner:      list.SignerOperator,
				HeartbeatInterval: province.DefaultHeartbeatInterval,
				GrantedSince:      ofdtest.SignedAt + 8*3600,
			},
		},
	}
}

func parseCSV(t *testing.T, file []byte) [][]string {
	t.Helper()
	records, err := csv.NewReader(bytes.NewReader(bytes.TrimPrefix(file, []byte(sheet.ByteOrderMark)))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}

	return records
}

func saveAsCSV(records [][]string, comma rune) []byte {
	var file bytes.Buffer
	w := csv.NewWriter(&file)
	w.Comma = comma
	w.UseCRLF = true
	_ = w.WriteAll(records)
	return file.Bytes()
}

func TestReadsWhatSpreadsheetProgramsSave(t *testing.T) {
	want := sampleRow(t)
	written := EncodeSheet([]*Row{want}, i18n.ZH)
	if !bytes.HasPrefix(written, []byte(sheet.ByteOrderMark+"同意,")) ||
		!bytes.Contains(written, []byte(",'"+allDigits+",")) {
		t.Errorf("EncodeSheet = %.300q, want a byte order mark, Chinese names and a protected code", written)
	}

	cells := parseCSV(t, written)
	mustEncode := func(file []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}

		return file
	}

	reordered := [][]string{
		append(slices.Clone(cells[0]), "联系人"),
		append(slices.Clone(cells[1]), "王"),
		make([]string, len(columns)+1),
	}
	slices.Reverse(reordered[0])
	slices.Reverse(reordered[1])
	withDate := func(text string) []byte {
		return bytes.Replace(written, []byte("2025-01-01 08:00:00"), []byte(text), 1)
	}

	for name, file := range map[string][]byte{
		"as written":             written,
		"in English":             EncodeSheet([]*Row{want}, i18n.EN),
		"semicolons":             saveAsCSV(cells, ';'),
		"reordered and extended": saveAsCSV(reordered, ','),
		"GB 18030":               mustEncode(simplifiedchinese.GB18030.NewEncoder().Bytes(saveAsCSV(cells, ','))),
		"GB 18030 with a mark":   mustEncode(simplifiedchinese.GB18030.NewEncoder().Bytes(written)),
		"Unicode text": mustEncode(
			unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(saveAsCSV(cells, '\t')),
		),
		"a short date":   withDate("2025/1/1 8:00"),
		"a Chinese date": withDate("2025年1月1日 8:00"),
		"RFC 3339":       withDate("2025-01-01T00:00:00Z"),
	} {
		rows, declined, err := ReadSheet(file)
		if err != nil || len(rows) != 1 {
			t.Errorf("ReadSheet(%s) = %v, %v, want one row", name, rows, err)
			continue
		}

		if len(declined) != 0 {
			t.Errorf("ReadSheet(%s): %d rows declined, want 0", name, len(declined))
		}

		if rows[0].Err != nil {
			t.Errorf("ReadSheet(%s): row error: %v", name, rows[0].Err)
			continue
		}

		got := rows[0].AnchorSpec
		if got.Certificate.Digest() == want.Certificate.Digest() {
			got.Certificate = want.Certificate
		}

		if !reflect.DeepEqual(got, want.AnchorSpec) {
			t.Errorf("ReadSheet(%s) = %+v, want %+v", name, got, want.AnchorSpec)
		}
	}
}

func TestCorruptCellsAreReportedByRow(t *testing.T) {
	cells := parseCSV(t, EncodeSheet([]*Row{sampleRow(t)}, i18n.EN))
	cells[1][slices.Index(cells[0], "remarks")] = "two\nlines"
	for _, c := range []struct{ column, cell, wantErr string }{
		{"authority", "1.131E+17", "rounded"},
		{"authority", "113100000000000000", "rounded"},
		{"types", "1.131E+20", "rounded"},
		{"types", "113100000000000000000", "rounded"},
		{"since", "3/1/2025 8:00", "column since"},
		{"since", "45717.33", "column since"},
		{"consent", "ja", "column consent"},
		{"interval", "15", "column interval"},
		{"interval", "-1m", "column interval"},
		{"since", "1960-01-01 08:00", "column since"},
		{"interval", "1.5s", "column interval"},
		{"name", "????", "column name"},
		{"name", "#NAME?", "column name"},
		{"fingerprint", "sm3:00", "fingerprint"},
		{"certificate", cells[1][len(columns)-1][:256], "column certificate"},
	} {
		bad := slices.Clone(cells[1])
		bad[slices.Index(cells[0], c.column)] = c.cell
		rows, _, err := ReadSheet(saveAsCSV([][]string{cells[0], cells[1], bad}, ','))
		if err != nil {
			t.Fatalf("ReadSheet(%s = %.20s): %v", c.column, c.cell, err)
		}

		if len(rows) != 2 {
			t.Fatalf("ReadSheet(%s = %.20s): len(rows) = %v, want 2", c.column, c.cell, len(rows))
		}

		if rows[0].Err != nil {
			t.Errorf("ReadSheet(%s = %.20s): rows[0].Err = %v, want nil", c.column, c.cell, rows[0].Err)
		}

		if rows[1].Number != 3 {
			t.Errorf("ReadSheet(%s = %.20s): rows[1].Number = %v, want 3", c.column, c.cell, rows[1].Number)
		}

		if rows[1].Name == "" {
			t.Errorf("ReadSheet(%s = %.20s): rows[1].Name is empty", c.column, c.cell)
		}

		if rows[1].Err == nil || !strings.Contains(rows[1].Err.Error(), c.wantErr) {
			t.Errorf("ReadSheet(%s = %.20s): rows[1].Err = %v, want %q", c.column, c.cell, rows[1].Err, c.wantErr)
		}
	}

	tooManyRows := strings.Join(cells[0], ",") + strings.Repeat("\nyes", maxRows+1)
	for file, wantErr := range map[string]string{
		tooManyRows:        "a trust list cannot hold",
		"PK\x03\x04…":      "Save As",
		"\xd0\xcf\x11\xe0": "Save As",
		"\x81":             "GB 18030",
		"":                 "the spreadsheet is empty",
		"consent,name\n":   "once: authority",
		strings.Join(cells[0], ",") + ",同意\n": "once: consent",
	} {
		if _, _, err := ReadSheet([]byte(file)); err == nil || !strings.Contains(err.Error(), wantErr) {
			t.Errorf("ReadSheet(%.20q) = %v, want an error with %q", file, err, wantErr)
		}
	}
}

func TestNamesAreNotFormulas(t *testing.T) {
	r := sampleRow(t)
	for _, r.Name = range []string{"=cmd|'/c calc'!A1", "+1", "-1", "@SUM(1)", "'a", "1131E12"} {
		file := EncodeSheet([]*Row{r}, i18n.EN)
		cells := parseCSV(t, file)
		rows, _, _ := ReadSheet(file)
		if cell := cells[1][slices.Index(cells[0], "name")]; cell != sheet.TextPrefix+r.Name || rows[0].Name != r.Name {
			t.Errorf("the name %q is written as %q and read as %q, want a mark only in the file",
				r.Name, cell, rows[0].Name)
		}
	}
}

func FuzzReadSheet(f *testing.F) {
	f.Add(EncodeSheet([]*Row{sampleRow(f)}, i18n.ZH))
	f.Fuzz(func(t *testing.T, file []byte) {
		rows, _, _ := ReadSheet(file)
		for _, r := range rows {
			if r.Err == nil && (!r.HasConsent || r.Certificate == nil) {
				t.Errorf("row %d has no fault, but is missing consent or a certificate", r.Number)
			}
		}
	})
}

func TestStatusTermsOfARow(t *testing.T) {
	header := parseCSV(t, EncodeSheet([]*Row{sampleRow(t)}, i18n.EN))
	for _, test := range []struct{ name, roles, interval, want string }{
		{"an issuer", "issuer", "", "operator 900"},
		{"no role", "", "", "operator 900"},
		{"a seal maker", "sealMaker", "15m", " 0"},
		{"an interval in seconds", "issuer", "90s", "operator 90"},
	} {
		row := slices.Clone(header[1])
		cells := map[string]string{
			"roles":    test.roles,
			"signer":   "",
			"interval": test.interval,
		}
		for column, cell := range cells {
			row[slices.Index(header[0], column)] = cell
		}

		rows, _, err := ReadSheet(saveAsCSV([][]string{header[0], row}, ','))
		if err != nil {
			t.Fatal(err)
		}

		r := rows[0]
		if got := fmt.Sprintf("%s %d", r.StatusSigner, r.HeartbeatInterval); got != test.want {
			t.Errorf("%s: terms = %q, want %q", test.name, got, test.want)
		}
	}
}

func TestCellsOfARow(t *testing.T) {
	for _, test := range []struct {
		column, want string
		change       func(*Row)
	}{
		{"interval", "15m", func(*Row) {}},
		{"interval", "0", func(r *Row) { r.HeartbeatInterval = 0 }},
		{"interval", "90s", func(r *Row) { r.HeartbeatInterval = 90 }},
		{"interval", "", func(r *Row) { r.Renews = fingerprint(r.Certificate) }},
		{"first-licence", "", func(*Row) {}},
	} {
		row := sampleRow(t)
		test.change(row)
		cells := parseCSV(t, EncodeSheet([]*Row{row}, i18n.EN))
		if got := cells[1][slices.Index(cells[0], test.column)]; got != test.want {
			t.Errorf("column %s = %q, want %q", test.column, got, test.want)
		}
	}
}

func TestDeclinedRowsKeepTheirCertificates(t *testing.T) {
	row := sampleRow(t)
	row.HasConsent = false
	cells := parseCSV(t, EncodeSheet([]*Row{row}, i18n.EN))
	note := make([]string, len(cells[0]))
	note[slices.Index(cells[0], "name")] = "ask the bureau"

	// This column is optional.
	cells[0][slices.Index(cells[0], "renews")] = "b"

	rows, declined, err := ReadSheet(saveAsCSV(append(cells, note), ','))
	if err != nil || len(rows) != 0 || len(declined) != 1 {
		t.Fatalf("ReadSheet = %d rows, %d declined, %v; want 0, 1, nil", len(rows), len(declined), err)
	}

	if got, want := declined[0].Certificate.Digest(), row.Certificate.Digest(); got != want {
		t.Errorf("the declined certificate = %s, want %s", got, want)
	}
}

func TestColumnsForCoverageAreIgnored(t *testing.T) {
	for lang, names := range map[i18n.Language][]string{i18n.EN: {"coverage", "positive"}, i18n.ZH: {"状态覆盖", "全量登记"}} {
		cells := parseCSV(t, EncodeSheet([]*Row{sampleRow(t)}, lang))
		cells[0] = append(cells[0], names...)
		cells[1] = append(cells[1], "none", "no")

		rows, _, err := ReadSheet(saveAsCSV(cells, ','))
		if err != nil || len(rows) != 1 {
			t.Fatalf("ReadSheet(with %q) = %d rows, %v; want 1, nil", names, len(rows), err)
		}

		if rows[0].Err != nil || !rows[0].IsCoveredByLog() {
			t.Errorf("with %q: Err = %v, IsCoveredByLog() = %t; want nil, true", names, rows[0].Err, rows[0].IsCoveredByLog())
		}
	}
}
