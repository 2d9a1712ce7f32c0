package issuer

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust/phrase"
)

// syncStore is the action of sync with --profiles.
func (f *syncFlags) syncStore(c *cobra.Command) error {
	for _, name := range []string{"token-file", "login", "dir"} {
		if c.Flags().Changed(name) {
			return fmt.Errorf("--%s cannot be combined with --profiles, which supplies each authority's token", name)
		}
	}

	folder, err := openProfileFolder(f.profileDir)
	if err != nil {
		return err
	}

	addresses := strings.Join(folder.connection.Nodes, ",")
	if explicit := cli.ExplicitNodeAddresses(c); len(explicit) > 0 {
		addresses = strings.Join(explicit, ",")
	}

	if !folder.connection.HasAddresses(addresses) {
		return fmt.Errorf("the profiles' tokens are sent only to their own nodes, and not to %s; omit --node and unset HUTONG_NODE",
			addresses)
	}

	if f.Client, err = nodeclient.OpenWithProfile(folder.connection, addresses); err != nil {
		return err
	}

	defer f.Client.Close()

	cli.Stderr(c).Printf("at %s (profiles in %s)\n", addresses, f.profileDir)
	f.Profiles = folder.read
	f.bufferServiceLog(c)
	return f.sync(c, cli.NewProgress(c), fmt.Sprint(folder.connection.Province, " store"))
}

// sheetPath returns the path of the spreadsheet with the state of each authority.
func (f *syncFlags) sheetPath() string {
	if f.DryRun {
		return filepath.Join(f.StateDir, dryRunSheetFile)
	}

	return filepath.Join(f.StateDir, authoritySheetFile)
}

// finishStorePass reports the result of a single pass over a store, and returns the command's error.
func (f *syncFlags) finishStorePass(c *cobra.Command, outcome *connector.PassOutcome, passErr error) error {
	store := outcome.Store
	sheet := authoritySheet{path: f.sheetPath(), language: cli.Stdout(c).Language, isDryRun: f.DryRun}
	if err := errors.Join(passErr, sheet.update(store)); err != nil {
		return err
	}

	err := cli.Emit(c, outcome, func(w i18n.Printer) { f.printStoreOutcome(w, outcome) })
	switch {
	case err != nil:
		return err
	case store.Failing > 0:
		return cli.ExitCodeError(cli.ExitCouldNotRun)
	case store.Waiting > 0:
		return cli.ExitCodeError(cli.ExitRefused)
	case outcome.Reported > 0, store.ValidStrays > 0, f.failsForGaps(outcome):
		return cli.ExitCodeError(cli.ExitIndeterminate)
	}

	return nil
}

func (f *syncFlags) printStoreOutcome(w i18n.Printer, outcome *connector.PassOutcome) {
	store := outcome.Store
	reportPattern := "AUTHORITY/" + connector.ReportFile
	if f.DryRun {
		reportPattern = "AUTHORITY/" + connector.DryRunReportFile
	}

	f.printTotals(w, outcome, filepath.Join(f.StateDir, reportPattern))
	if f.DryRun {
		w.Printf("authorities that are ready: %d; that would wait for a confirmation: %d; failing: %d\n",
			store.UpToDate, store.Waiting, store.Failing)
	} else {
		w.Printf("authorities up to date: %d; waiting for a confirmation: %d; failing: %d\n",
			store.UpToDate, store.Waiting, store.Failing)
	}

	w.Printf("rows that belong to no connected authority: %d, of which valid: %d\n",
		store.StrayRows, store.ValidStrays)
	if outcome.Reported > 0 {
		w.Printf("rows that need manual review: %d, listed in %s\n",
			outcome.Reported, filepath.Join(f.StateDir, reportPattern))
	}

	w.Printf("each authority is listed in %s\n", f.sheetPath())
	printFailures(w, store)
	if store.ValidStrays > 0 {
		w.Printf("Nothing is sent for a row that belongs to no connected authority, so the holder of its licence is turned away. Add the authority's profile, or correct the column authority.\n")
	}

	if !f.DryRun && store.Waiting > 0 {
		w.Printf("If the table or the export is wrong, repair it and do not confirm. To confirm a hold, read the authority's report, write yes in the column consent, run `hutong issuer confirm %s`, and then run this command again.\n",
			f.sheetPath())
	}
}

// maxPrintedFailures is the number of different errors that the result of a pass shows.
const maxPrintedFailures = 5

// printFailures prints each error once, the most common first, so that one error cannot hide the others.
func printFailures(w i18n.Printer, store *connector.StoreOutcome) {
	var examples []connector.AuthorityOutcome // the first authority with each error
	countByError := map[string]int{}
	for _, a := range store.Authorities {
		if a.State != connector.StateFailing {
			continue
		}

		if countByError[a.Error] == 0 {
			examples = append(examples, a)
		}

		countByError[a.Error]++
	}

	slices.SortStableFunc(examples, func(a, b connector.AuthorityOutcome) int {
		return countByError[b.Error] - countByError[a.Error]
	})

	for _, a := range examples[:min(len(examples), maxPrintedFailures)] {
		name := strings.TrimSpace(a.Authority + " " + a.Name)
		if others := countByError[a.Error] - 1; others > 0 {
			w.Printf("  %s and %d more: %s\n", name, others, w.TranslateMessage(a.Error))
		} else {
			w.Printf("  %s: %s\n", name, w.TranslateMessage(a.Error))
		}
	}

	if omitted := len(examples) - maxPrintedFailures; omitted > 0 {
		w.Printf("  other errors, which are only in the spreadsheet: %d\n", omitted)
	}
}

// storeStatus returns the status line of a store's service whose last pass has succeeded.
func (f *syncFlags) storeStatus(outcome *connector.PassOutcome) phrase.Text {
	store := outcome.Store
	counts := phrase.New("authorities up to date: %d; loading: %d; waiting: %d; failing: %d; rows of no connected authority: %d, valid: %d; rows that need manual review: %d; see %s",
		store.UpToDate, store.Loading, store.Waiting, store.Failing, store.StrayRows, store.ValidStrays,
		outcome.Reported, f.sheetPath())
	switch {
	case len(store.Authorities) == 0:
		return phrase.New("reading the profiles")
	case store.Failing > 0:
		return phrase.New("NOT UP TO DATE: %v", counts)
	case store.Waiting > 0:
		return phrase.New("WAITING FOR CONFIRMATION: %v", counts)
	}

	return counts
}
