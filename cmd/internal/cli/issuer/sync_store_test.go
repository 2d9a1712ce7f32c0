package issuer

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/tools/connector"
)

// runCommand returns the exit code and all output of a command line.
func runCommand(c *cobra.Command, line string) (code int, output string) {
	var out strings.Builder
	code = clitest.Run(c, strings.Fields(line), strings.NewReader(""), &out, &out)
	return code, out.String()
}

func TestStoreRefusesOtherCredentials(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFiles(t, ".", map[string]string{"profiles/a.profile": profileText("310000", "a", firstNode)})
	for flags, want := range map[string]string{
		"--token-file x":       "--token-file cannot be combined",
		"--dir x":              "--dir cannot be combined",
		"--node " + secondNode: "only to their own nodes",
		"--node " + firstNode:  "absent.csv: no such file",
		"":                     "absent.csv: no such file",
	} {
		code, output := runCommand(newSyncCommand(), "sync absent.csv --whole --profiles profiles "+flags)
		if code != cli.ExitCouldNotRun || !strings.Contains(output, want) {
			t.Errorf("sync %s = %d and %q, want %d and %q", flags, code, output, cli.ExitCouldNotRun, want)
		}
	}
}

func TestResultOfStorePass(t *testing.T) {
	type counts = connector.StoreCounts
	failing := connector.AuthorityOutcome{Name: "a.profile", State: connector.StateFailing, Error: "refused"}

	// Each of these appears only in the tests that name it.
	remarks := []string{"manual review", "Nothing is sent", "To confirm", "refused", foodBureau}
	for _, test := range []struct {
		name        string
		counts      counts
		reported    int
		authority   connector.AuthorityOutcome
		isDryRun    bool
		wantCode    int
		wantRemarks []string
	}{
		{name: "all in order"},
		{name: "all in order in a dry run", isDryRun: true},
		{name: "revoked strays", counts: counts{StrayRows: 3}},
		{
			name:        "a valid stray",
			counts:      counts{ValidStrays: 1},
			wantCode:    2,
			wantRemarks: []string{"Nothing is sent"},
		},
		{name: "a reported row", reported: 1, wantCode: 2, wantRemarks: []string{"manual review"}},
		{
			name:        "a hold and a reported row",
			counts:      counts{Waiting: 1},
			reported:    1,
			wantCode:    1,
			wantRemarks: []string{"manual review", "To confirm"},
		},
		{name: "a hold in a dry run", counts: counts{Waiting: 1}, isDryRun: true, wantCode: 1},
		{
			name:        "a failure and a hold",
			counts:      counts{Failing: 1, Waiting: 1},
			authority:   failing,
			wantCode:    3,
			wantRemarks: []string{"To confirm", "refused"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := &syncFlags{Config: connector.Config{StateDir: t.TempDir(), DryRun: test.isDryRun}}
			store := &connector.StoreOutcome{
				StoreCounts: test.counts,
				Authorities: []connector.AuthorityOutcome{{Authority: foodBureau}, test.authority},
			}
			code, output := finishPass(f, &connector.PassOutcome{Reported: test.reported, Store: store}, nil)
			if code != test.wantCode {
				t.Errorf("exit code = %d, want %d", code, test.wantCode)
			}

			for _, remark := range remarks {
				if want := slices.Contains(test.wantRemarks, remark); strings.Contains(output, remark) != want {
					t.Errorf("the output has %q: %t, want %t\n%s", remark, !want, want, output)
				}
			}

			for _, text := range []string{"that are ready", "authorities-dry-run.csv", "AUTHORITY/dry-run.csv"} {
				if strings.Contains(output, text) != test.isDryRun {
					t.Errorf("the output has %q: %t, want %t\n%s", text, !test.isDryRun, test.isDryRun, output)
				}
			}
		})
	}
}

func finishPass(f *syncFlags, outcome *connector.PassOutcome, passErr error) (code int, output string) {
	c := cli.Command("finish", cobra.NoArgs, "")
	cli.SetAction(c, func([]string) error { return f.finishStorePass(c, outcome, passErr) })
	return runCommand(c, "finish")
}

func TestFailedStorePassPrintsNoTotals(t *testing.T) {
	f := &syncFlags{Config: connector.Config{StateDir: t.TempDir()}}
	code, output := finishPass(f, &connector.PassOutcome{Store: new(connector.StoreOutcome)}, errors.New("no table"))
	if code != cli.ExitCouldNotRun || strings.Contains(output, "up to date") {
		t.Errorf("a failed pass = %d and %q, want %d and only the error", code, output, cli.ExitCouldNotRun)
	}
}

func TestEachFailureIsPrintedOnce(t *testing.T) {
	var authorities []connector.AuthorityOutcome
	addFailures := func(name, err string, count int) {
		failure := connector.AuthorityOutcome{Name: name, State: connector.StateFailing, Error: err}
		authorities = append(authorities, slices.Repeat([]connector.AuthorityOutcome{failure}, count)...)
	}

	for name := range strings.FieldsSeq("a b c d e f") {
		addFailures(name, "no interval for "+name, 1)
	}

	addFailures("g", "refused", 3000)

	var output strings.Builder
	printFailures(i18n.EN.NewPrinter(&output), &connector.StoreOutcome{Authorities: authorities})
	const want = `  g and 2999 more: refused
  a: no interval for a
  b: no interval for b
  c: no interval for c
  d: no interval for d
  other errors, which are only in the spreadsheet: 2
`
	if got := output.String(); got != want {
		t.Errorf("printFailures() = %q, want %q", got, want)
	}
}

func TestStoreStatus(t *testing.T) {
	for _, test := range []struct {
		authorityCount int
		counts         connector.StoreCounts
		wantPrefix     string
	}{
		{0, connector.StoreCounts{}, "reading the profiles"},
		{2, connector.StoreCounts{UpToDate: 1, Loading: 1}, "authorities up to date: 1; loading: 1;"},
		{2, connector.StoreCounts{UpToDate: 1, Waiting: 1}, "WAITING FOR CONFIRMATION: "},
		{2, connector.StoreCounts{Failing: 1, Waiting: 1}, "NOT UP TO DATE: "},
	} {
		store := &connector.StoreOutcome{
			StoreCounts: test.counts,
			Authorities: make([]connector.AuthorityOutcome, test.authorityCount),
		}
		got := i18n.EN.Sprintf("%s", new(syncFlags).serviceStatus(connector.PassOutcome{Store: store}, nil))
		if !strings.HasPrefix(got, test.wantPrefix) {
			t.Errorf("status with %+v = %q, want the prefix %q", test.counts, got, test.wantPrefix)
		}
	}
}
