package issuer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/issuing/statustable"
	"github.com/hutong-project/hutong/node/tools/statusimport"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A statusImporter sends the rows of a spreadsheet of statuses.
type statusImporter struct {
	*sender
	cmd   *cobra.Command
	flags *importFlags

	statusesInDoubt map[string]api.Change
	output          submitOutput
}

// run checks all rows, asks for confirmation, and sends the rows that change something. A rejected
// row does not hold back the others.
func (im *statusImporter) run(table *statustable.Table) error {
	printIgnoredColumns(im.notices, table.IgnoredColumns)
	rows := make([]*statusimport.Row, len(table.Rows))
	freeTextCount := 0
	for i, row := range table.Rows {
		rows[i] = &statusimport.Row{Row: *row}
		if row.HadFreeText {
			freeTextCount++
		}
	}

	if freeTextCount > 0 {
		im.notices.Printf("rows whose remarks are left out: %d; only these reasons are published: %s\n",
			freeTextCount, strings.Join(statement.Reasons, " "))
	}

	ctx := im.cmd.Context()
	if err := im.chooseSigner(im.cmd); err != nil {
		return err
	}

	if slices.ContainsFunc(rows, func(r *statusimport.Row) bool { return r.HasExplicitSubject }) {
		if err := im.fetchStatusesInDoubt(ctx); err != nil {
			return fmt.Errorf("reading the statuses in doubt: %w", err)
		}
	}

	if err := im.resolveSuccessors(ctx, rows); err != nil {
		return err
	}

	changes, err := im.selectChanges(ctx, rows)
	if err != nil {
		return err
	}

	for _, row := range rows {
		if row.Err != nil {
			im.output.BadRows = append(im.output.BadRows, row.Number)
			im.printRejection(row)
		}
	}

	if err := im.confirmChanges(changes); err != nil {
		return err
	}

	sendErr := im.sendChanges(ctx, changes)
	// even after an error, print the receipts of the batches that were sent
	if err := im.output.emit(im.cmd); err != nil {
		return err
	}

	if sendErr == nil && len(im.output.BadRows) > 0 {
		return cli.ExitCodeError(cli.ExitRefused)
	}

	return sendErr
}

func printIgnoredColumns(w i18n.Printer, headings []string) {
	if len(headings) > 0 {
		w.Printf("columns not read: %s\n", i18n.Printable(strings.Join(headings, " ")))
	}
}

func (im *statusImporter) printRejection(row *statusimport.Row) {
	message := phrase.Message(cli.ErrorMessage(row.Err))
	if row.InvalidColumn == "" {
		im.notices.Printf("row %d: %v\n", row.Number, message)
	} else {
		im.notices.Printf("row %d, column %s: %v\n", row.Number, row.InvalidColumn, message)
	}
}

func (im *statusImporter) fetchStatusesInDoubt(ctx context.Context) (err error) {
	node, token := im.nodeClient, im.token
	if im.flags.doubtsNodeAddress != "" {
		if im.flags.doubtsTokenFile == "" { // openNodeClient would send the authority's own token there
			return errors.New("--doubts-node requires --doubts-token-file")
		}

		if node, token, err = openNodeClient(im.flags.doubtsNodeAddress, im.flags.doubtsTokenFile); err != nil {
			return err
		}

		defer node.Close()
	}

	im.statusesInDoubt, err = statusimport.ReadDoubts(ctx, node, token, im.authority.Province, im.authority.Authority)
	return err
}

// resolveSuccessors asks the node for the subject of each successor's identifier.
func (im *statusImporter) resolveSuccessors(ctx context.Context, rows []*statusimport.Row) error {
	progress := cli.NewProgress(im.cmd)
	defer progress.Stop()

	reportProgress := progress.TrackItems(phrase.New("looking up successors"))
	for i, row := range rows {
		if row.Err != nil || row.SuccessorIdentifier == "" {
			continue
		}

		reportProgress(uint64(i), uint64(len(rows)))
		subject, err := im.LookupSubject(ctx, row.SuccessorIdentifier)
		switch {
		case err == nil:
			row.Event.Successor = &statuslog.Link{Province: im.authority.Province, Subject: subject}
		case cli.ExitCode(err) == cli.ExitRefused:
			row.Err = fmt.Errorf("invalid successor: %w", err)
		default:
			return err
		}
	}

	return nil
}

// selectChanges returns the rows to send, and sets the error of each row that is rejected.
func (im *statusImporter) selectChanges(
	ctx context.Context,
	rows []*statusimport.Row,
) (changes []*statusimport.Row, err error) {
	progress := cli.NewProgress(im.cmd)
	defer progress.Stop()

	planner := statusimport.Planner{
		Client:      im.nodeClient,
		Token:       im.token,
		Authority:   im.authority.Authority,
		DoubtsByKey: im.statusesInDoubt,
		OnProgress:  progress.TrackItems(phrase.New("checking rows")),
	}
	changes, im.output.Known, err = planner.Plan(ctx, rows)
	return changes, err
}

// confirmChanges prints the number of changes for each status, and asks whether to send them.
func (im *statusImporter) confirmChanges(changes []*statusimport.Row) error {
	im.notices.Printf("rows to send: %d; already in the log: %d; rejected: %d\n",
		len(changes), im.output.Known, len(im.output.BadRows))
	if len(changes) == 0 {
		return nil
	}

	countsByStatus := map[statuslog.Status]int{}
	warnings := map[string]bool{}
	for _, row := range changes {
		countsByStatus[row.Event.Status]++
		for _, warning := range row.Preview.Warnings {
			warnings[warning] = true
		}
	}

	for _, status := range slices.Sorted(maps.Keys(countsByStatus)) {
		im.notices.Printf("  %s: %d\n", status, countsByStatus[status])
	}

	for _, warning := range slices.Sorted(maps.Keys(warnings)) {
		im.notices.Printf("WARNING: %s\n", phrase.Message(warning))
	}

	return cli.Confirm(im.cmd, im.flags.assumeYes, "Send these changes?")
}

// sendChanges submits the changes with the events that they imply. Changes that need a second
// officer get batches of their own, so that the others take effect at once.
func (im *statusImporter) sendChanges(ctx context.Context, changes []*statusimport.Row) (err error) {
	progress := im.newProgress(im.cmd)
	defer progress.Stop()

	reportProgress := progress.TrackItems(phrase.New("preparing rows"))
	var directTargets, proposedTargets []*target
	for i, row := range changes {
		reportProgress(uint64(i), uint64(len(changes)))
		t := &target{events: []statuslog.Event{row.Event}}
		if row.Preview.Implied > 0 {
			statements := []statement.Statement{{Event: row.Event, Identifier: row.Identifier}}
			if t.events, _, err = im.expandWithCopies(ctx, statements); err != nil {
				return err
			}
		}

		if im.clusterSigns && row.Preview.Approval {
			proposedTargets = append(proposedTargets, t)
		} else {
			directTargets = append(directTargets, t)
		}
	}

	reportProgress = progress.TrackItems(phrase.New("sending rows"))
	sentRowCount := 0
	for _, b := range slices.Concat(splitIntoBatches(directTargets), splitIntoBatches(proposedTargets)) {
		// The earlier batches may have used up the daily allowance of changes that need no second
		// officer.
		previews, err := im.previewEvents(ctx, b.events)
		if err != nil {
			return err
		}

		if err := im.submitBatch(ctx, b.events, previews, &im.output); err != nil {
			return err
		}

		im.output.Events += len(b.events)
		sentRowCount += len(b.targets)
		reportProgress(uint64(sentRowCount), uint64(len(changes)))
	}

	return nil
}
