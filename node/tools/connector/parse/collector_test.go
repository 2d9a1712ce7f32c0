package parse

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/memo"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func configOf(p *parser) Config {
	return Config{Authority: p.authority, Store: p.store, Zone: p.zone, OnParsed: func(int) {}}
}

// parseExport parses an export as a comparison does, and saves the memo. It returns the number of skipped rows too.
func parseExport(t *testing.T, cfg Config, export string) (_ *Result, skippedRows int) {
	reader := snapshot.Reader{
		Source:  source.File{Content: strings.NewReader(export)},
		Zone:    cfg.Zone,
		TempDir: t.TempDir(),
		OnRead:  func(int, int) {},
	}
	s := reader.Read(t.Context(), time.Time{}, snapshot.SingleRouter{})
	defer s.Close()
	trusttest.Must(0, s.Err)

	v := cfg.Store.NewView()
	defer v.Close()

	m := memo.Load(memo.Config{Store: cfg.Store, View: v, Share: s.ShareOf(""), Now: dayOne, Terms: cfg.Terms()})
	defer m.Close()

	result := trusttest.Must(Changed(t.Context(), cfg, m))
	result.Rows.Close()
	trusttest.Must(0, m.Save(t.Context()))
	return result, m.Skipped().Rows
}

func TestSkippedRowsCountAsBefore(t *testing.T) {
	p, seal := newParserAndSealer(t)
	file, digest := seal(pdftest.Document())
	path := filepath.Join(t.TempDir(), "licence.pdf")
	trusttest.Must(0, os.WriteFile(path, file.Data, 0o600))
	id := licenceOf(localAuthority)
	handle := strings.Repeat("0f", 16)

	for _, test := range []struct {
		name        string
		row         string // identifier, handle, file, digest, status and expires
		want        Counts
		wantSkipped bool
	}{
		{"a dated licence", id + ",,,,valid,2999-01-01", Counts{Valid: 1}, true},
		{"an undated licence", id + ",,,,valid,", Counts{Valid: 1, Undated: 1}, true},
		{"a revoked licence", id + ",,,,revoked,", Counts{}, true},
		{"a code needs no date", "," + handle + ",,,valid,", Counts{Valid: 1}, true},
		{"a digest", id + ",,," + statement.FormatRange(digest) + ",valid,", Counts{Valid: 1, Undated: 1}, true},
		{"a path", ",," + path + ",,valid,长期", Counts{Valid: 1}, false},
		{"a handle and a path", "," + handle + "," + path + ",,valid,", Counts{Valid: 1}, false},
		{"a printed number beside a file", "N1,," + path + ",,valid,长期", Counts{Valid: 1}, false},
		{"a licence on paper", ",,,,valid,", Counts{EmptyNames: 1}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			cfg := configOf(p)
			cfg.Store = newStore(t)
			test.want.Rows = 1
			export := "identifier,handle,file,digest,status,expires\n" + test.row
			first, _ := parseExport(t, cfg, export)
			second, skippedRows := parseExport(t, cfg, export)
			if first.Counts != test.want || second.Counts != test.want || (skippedRows == 1) != test.wantSkipped {
				t.Errorf("counts = %+v, and then %+v with %d rows skipped, want %+v, skipped: %t",
					first.Counts, second.Counts, skippedRows, test.want, test.wantSkipped)
			}
		})
	}
}

func TestTotalBelowTheTableIsNoLicence(t *testing.T) {
	p, _ := newParserAndSealer(t)
	result, _ := parseExport(t, configOf(p), "identifier,status\n"+licenceOf(localAuthority)+",valid\n,1 in all")
	if err := result.CheckStatusWords(); err != nil || result.Census.Total() != 1 {
		t.Errorf("CheckStatusWords() = %v with %d licences in force, want nil and 1", err, result.Census.Total())
	}
}

func TestProgressCoversEveryRow(t *testing.T) {
	p, _ := newParserAndSealer(t)
	cfg := configOf(p)
	var reports []int
	cfg.OnParsed = func(count int) { reports = append(reports, count) }

	plainRows := strings.Repeat(licenceOf(localAuthority)+",,valid,长期\n", rowsPerReport+10)
	fileRow := "," + statement.FormatRange(trust.Digest{1}) + ",valid,长期"
	export := "identifier,digest,status,expires\n" + plainRows + fileRow
	for _, want := range [][]int{{0, rowsPerReport, 10, 1}, {rowsPerReport + 11}} { // the second comparison skips all
		reports = nil
		parseExport(t, cfg, export)
		if !slices.Equal(reports, want) {
			t.Errorf("OnParsed() gets %v, want %v", reports, want)
		}
	}
}

// With several subject keys, a licence's first subject depends on whether its type is issued as a QR code.
func TestTermsHaveOnlyTheTypesIssuedAsCodes(t *testing.T) {
	cfg := configOf(newParserWithKeys(2, 1))
	termsWith := func(codeTypes map[string]bool) string {
		cfg.Authority.Shared.CodeTypes = codeTypes
		return cfg.Terms()
	}

	plain := termsWith(nil)
	if plain != termsWith(map[string]bool{"a": false}) || plain == termsWith(map[string]bool{"a": true}) {
		t.Errorf("Terms() = %q, and must change with a new type only if that is issued as a code", plain)
	}
}
