package issuer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/tools/statusimport"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A statusImport sends the rows of a spreadsheet of statuses.
type statusImport struct {
	*sender
	c     *cobra.Command
	flags *importFlags

	doubts map[string]api.Change
	out    submitOutput
}

// run checks all rows, asks for confirmation, and sends the rows that change something. A rejected
// row does not hold back the others.
func (im *statusImport) run(rows []*statusRow) error {
	ctx := im.c.Context()
	if err := im.chooseSigner(im.c); err != nil {
		return err
	}

	if slices.ContainsFunc(rows, func(r *statusRow) bool { return r.bySubject }) {
		if err := im.loadDoubts(ctx); err != nil {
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
			im.out.BadRows = append(im.out.BadRows, row.Number)
			im.notices.Printf("row %d: %v\n", row.Number, phrase.Message(cli.ErrorMessage(row.Err)))
		}
	}

	if err := im.confirm(changes); err != nil {
		return err
	}

	sendErr := im.send(ctx, changes)
	if err := im.out.emit(im.c); err != nil { // even after an error, print the receipts of the batches that were sent
		return err
	}

	if sendErr == nil && len(im.out.BadRows) > 0 {
		return cli.ExitCodeError(cli.ExitRefused)
	}

	return sendErr
}

func (im *statusImport) loadDoubts(ctx context.Context) (err error) {
	node, token := im.node, im.token
	if im.flags.doubtsNode != "" {
		if im.flags.doubtsTokenFile == "" { // dial would send the authority's own token there
			return errors.New("--doubts-node requires --doubts-token-file")
		}

		if node, token, err = dial(im.flags.doubtsNode, im.flags.doubtsTokenFile); err != nil {
			return err
		}

		defer node.Close()
	}

	im.doubts, err = statusimport.ReadDoubts(ctx, node, token, im.authority.Province, im.authority.Authority)
	return err
}

// resolveSuccessors asks the node for the subject of each successor's identifier.
func (im *statusImport) resolveSuccessors(ctx context.Context, rows []*statusRow) error {
	progress := cli.NewProgress(im.c)
	defer progress.Stop()

	report := progress.TrackItems(phrase.New("looking up successors"))
	for i, row := range rows {
		if row.Err != nil || row.successor == "" {
			continue
		}

		report(uint64(i), uint64(len(rows)))
		subject, err := im.LookupSubject(ctx, row.successor)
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
func (im *statusImport) selectChanges(ctx context.Context, rows []*statusRow) (changes []*statusimport.Row, err error) {
	progress := cli.NewProgress(im.c)
	defer progress.Stop()

	candidates := make([]*statusimport.Row, len(rows))
	for i, row := range rows {
		candidates[i] = &row.Row
	}

	planner := statusimport.Planner{
		Client:      im.node,
		Token:       im.token,
		Authority:   im.authority.Authority,
		DoubtsByKey: im.doubts,
		OnProgress:  progress.TrackItems(phrase.New("checking rows")),
	}
	changes, im.out.Known, err = planner.Plan(ctx, candidates)
	return changes, err
}

// confirm prints the number of changes for each status, and asks whether to send them.
func (im *statusImport) confirm(changes []*statusimport.Row) error {
	im.notices.Printf("rows to send: %d; already in the log: %d; rejected: %d\n",
		len(changes), im.out.Known, len(im.out.BadRows))
	if len(changes) == 0 {
		return nil
	}

	counts := map[statuslog.Status]int{}
	warnings := map[string]bool{}
	for _, row := range changes {
		counts[row.Event.Status]++
		for _, warning := range row.Preview.Warnings {
			warnings[warning] = true
		}
	}

	for _, status := range slices.Sorted(maps.Keys(counts)) {
		im.notices.Printf("  %s: %d\n", im.notices.Pick(status.Chinese(), status.String()), counts[status])
	}

	for _, warning := range slices.Sorted(maps.Keys(warnings)) {
		im.notices.Printf("WARNING: %s\n", phrase.Message(warning))
	}

	return cli.Confirm(im.c, im.flags.assumeYes, "Send these changes?")
}

// send submits the changes with the events that they imply. Changes that need a second officer get
// batches of their own, so that the others take effect at once.
func (im *statusImport) send(ctx context.Context, changes []*statusimport.Row) (err error) {
	progress := im.newProgress(im.c)
	defer progress.Stop()

	report := progress.TrackItems(phrase.New("preparing rows"))
	var directTargets, proposedTargets []*target
	for i, row := range changes {
		report(uint64(i), uint64(len(changes)))
		t := &target{events: []statuslog.Event{row.Event}}
		if row.Preview.Implied > 0 {
			statements := []statement.Statement{{Event: row.Event, Identifier: row.Identifier}}
			if t.events, _, err = statement.Expand(statements, remoteLog{ctx, im.sender}, cli.Now()); err != nil {
				return err
			}
		}

		if im.clusterSigns && row.Preview.Approval {
			proposedTargets = append(proposedTargets, t)
		} else {
			directTargets = append(directTargets, t)
		}
	}

	report = progress.TrackItems(phrase.New("sending rows"))
	sentRows := 0
	for _, b := range slices.Concat(packBatches(directTargets), packBatches(proposedTargets)) {
		// The earlier batches may have used up the daily allowance of changes that need no second
		// officer.
		previews, err := im.preview(ctx, b.events)
		if err != nil {
			return err
		}

		if err := im.submit(ctx, b.events, previews, &im.out); err != nil {
			return err
		}

		im.out.Events += len(b.events)
		sentRows += len(b.targets)
		report(uint64(sentRows), uint64(len(changes)))
	}

	return nil
}
