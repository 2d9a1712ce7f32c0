package issuer

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	foodBureau   = "11310000700000001N"
	marketBureau = "11310000700000028E"
)

// sheetLines writes the spreadsheet of a store, and returns its lines after the header.
func sheetLines(t *testing.T, store *connector.StoreOutcome, isDryRun bool) []string {
	t.Helper()
	s := authoritySheet{path: filepath.Join(t.TempDir(), authoritySheetFile), language: i18n.EN, isDryRun: isDryRun}
	if err := s.update(store); err != nil {
		t.Fatal(err)
	}

	return strings.Split(strings.TrimSpace(string(trusttest.Must(os.ReadFile(s.path)))), "\r\n")[1:]
}

func TestAuthorityLines(t *testing.T) {
	type outcome = connector.AuthorityOutcome
	undated := outcome{State: connector.StateUpToDate, Undated: 4}
	held := outcome{State: connector.StateWaiting, Hold: &connector.Hold{Code: "3-00aa", TakenOver: true}}
	const cause = `"another connector has taken over; remove the profile, or stop that connector and confirm"`
	for _, test := range []struct {
		name     string
		outcome  outcome
		isDryRun bool
		want     string // the state, the cause, the code and the consent
	}{
		{"in order", outcome{State: connector.StateUpToDate}, true, "up to date,,,"},
		{"loading", outcome{State: connector.StateLoading}, false, "loading,,,"},
		{"failing", outcome{State: connector.StateFailing, Error: "refused"}, false, "not up to date,refused,,"},
		{"held", held, false, "waiting for confirmation," + cause + ",3-00aa,"},
		{"held in a dry run", held, true, "waiting for confirmation," + cause + ",,"},
		{"rows without a date", undated, false, "up to date,valid rows without an expiry date: 4,,"},
	} {
		a := test.outcome
		a.Authority = foodBureau
		a.Name = "食药监局"
		a.Rows = 30
		a.Reported = 2
		got := sheetLines(t, &connector.StoreOutcome{Authorities: []outcome{a}}, test.isDryRun)[0]
		if want := foodBureau + ",食药监局,30,2," + test.want; got != want {
			t.Errorf("%s: the line is %q, want %q", test.name, got, want)
		}
	}
}

func TestStrayLines(t *testing.T) {
	lines := sheetLines(t, &connector.StoreOutcome{
		Authorities: []connector.AuthorityOutcome{{Authority: foodBureau}},
		Strays:      []connector.StrayCount{{Rows: 5, Valid: 1}, {Authority: marketBureau, Rows: 7, Valid: 2}},
	}, false)
	for i, want := range []string{
		",,5,,not connected,the column authority is empty or not a credit code; valid rows: 1,,",
		marketBureau + ",,7,,not connected,no usable profile has this code; valid rows: 2,,",
	} {
		if got := lines[i+1]; got != want {
			t.Errorf("line of stray %d = %q, want %q", i, got, want)
		}
	}
}

func TestDescribeHold(t *testing.T) {
	counts := connector.ChangeCounts{Adverse: 1, Lifted: 2, Missing: 3, Flawed: 4}
	for _, test := range []struct {
		hold connector.Hold
		want string
	}{
		{connector.Hold{Rows: 9, Replaces: true, TakenOver: true}, "another connector has taken over"},
		{connector.Hold{Rows: 9, Replaces: true, WithoutRow: 5}, "then confirm; valid files or licences without a row"},
		{connector.Hold{Rows: 9, AddsSource: true}, "sources with other names"},
		{connector.Hold{Rows: 9, WithoutRow: 5}, "indeterminate when you confirm: 5"},
		{connector.Hold{}, "no row of this authority"},
		{connector.Hold{Rows: 9, ChangeCounts: counts, Contained: true}, "not affected; no longer valid: 1;"},
		{connector.Hold{Rows: 9, ChangeCounts: counts}, "missing: 3; bad rows: 4"},
	} {
		a := &connector.AuthorityOutcome{Hold: &test.hold}
		if got := i18n.EN.Sprintf("%s", describeHold(a)); !strings.Contains(got, test.want) {
			t.Errorf("describeHold(%+v) = %q, want %q in it", test.hold, got, test.want)
		}
	}
}

func TestSheetIsWrittenOnlyAfterChanges(t *testing.T) {
	dir := t.TempDir()
	s := authoritySheet{path: filepath.Join(dir, authoritySheetFile), language: i18n.ZH}
	assertUpdateLeaves := func(want string, authorities ...connector.AuthorityOutcome) {
		t.Helper()
		writeFiles(t, dir, map[string]string{authoritySheetFile: "untouched"})
		if err := s.update(&connector.StoreOutcome{Authorities: authorities}); err != nil {
			t.Fatal(err)
		}

		if got := string(trusttest.Must(os.ReadFile(s.path))); !strings.Contains(got, want) {
			t.Errorf("the file has %q, want %q in it", got, want)
		}
	}

	assertUpdateLeaves("untouched") // the profiles have not been read yet
	assertUpdateLeaves("确认码,同意", connector.AuthorityOutcome{State: connector.StateLoading})
	assertUpdateLeaves("untouched", connector.AuthorityOutcome{State: connector.StateLoading})
	assertUpdateLeaves("已同步", connector.AuthorityOutcome{State: connector.StateUpToDate})
}
