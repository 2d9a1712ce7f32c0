package issuer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A statusImport sends the rows of a spreadsheet of statuses. It keeps no state between runs, and
// cannot know how old the spreadsheet is. So it sends valid only to settle a doubt that still exists.
type statusImport struct {
	*sender
	c     *cobra.Command
	flags *importFlags

	doubts map[string]api.Change // by doubtKey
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

	if err := im.previewRows(ctx, rows); err != nil {
		return err
	}

	changes, err := im.selectChanges(ctx, rows)
	if err != nil {
		return err
	}

	if err := im.confirm(changes); err != nil {
		return err
	}

	sendErr := im.send(ctx, changes)
	if err := im.out.emit(im.c); err != nil { // also the receipts of the batches before an error
		return err
	}

	if sendErr == nil && len(im.out.BadRows) > 0 {
		return cli.ResultError(cli.ExitRefused)
	}

	return sendErr
}

func (im *statusImport) loadDoubts(ctx context.Context) (err error) {
	node, token := im.node, im.token
	if im.flags.doubtsNode != "" {
		if im.flags.doubtsTokenFile == "" { // dial would send the authority's own token there
			return errors.New("--doubts-node needs --doubts-token-file")
		}

		if node, token, err = dial(im.flags.doubtsNode, im.flags.doubtsTokenFile); err != nil {
			return err
		}
		defer node.Close()
	}

	im.doubts, err = readDoubts(ctx, node, token, im.authority)
	return err
}

// resolveSuccessors asks the node for the subject of each successor's identifier.
func (im *statusImport) resolveSuccessors(ctx context.Context, rows []*statusRow) error {
	progress := cli.NewProgress(im.c)
	defer progress.Stop()

	report := progress.Items(phrase.New("looking up successors"))
	for i, row := range rows {
		if row.err != nil || row.successor == "" {
			continue
		}

		report(uint64(i), uint64(len(rows)))
		subject, err := im.Subject(ctx, row.successor)
		switch {
		case err == nil:
			row.event.Successor = &statuslog.Link{Province: im.authority.Province, Subject: subject}
		case cli.ExitCode(err) == cli.ExitRefused:
			row.err = fmt.Errorf("invalid successor: %w", err)
		default:
			return err
		}
	}

	return nil
}

// previewRows sets the preview and the subject of each row that has no error.
func (im *statusImport) previewRows(ctx context.Context, rows []*statusRow) error {
	progress := cli.NewProgress(im.c)
	defer progress.Stop()

	report := progress.Items(phrase.New("checking rows"))
	pending := slices.DeleteFunc(slices.Clone(rows), func(r *statusRow) bool { return r.err != nil })
	for len(pending) > 0 {
		// The node counts an event for each version of an identifier.
		request := api.Events{Authority: im.authority.Authority}
		for i, size := 0, 0; i < len(pending) && size < maxBatchEvents; i++ {
			request.Events = append(request.Events, pending[i].request())
			size += max(statement.Version(pending[i].identifier), 1)
		}

		previews, err := im.previewRequest(ctx, request)
		if err != nil {
			return err
		}

		for i, preview := range previews {
			pending[i].preview = preview
			pending[i].event.Subject = preview.Subject
			if preview.Fault != "" {
				pending[i].err = errors.New(preview.Fault)
			}
		}

		pending = pending[len(previews):]
		report(uint64(len(rows)-len(pending)), uint64(len(rows)))
	}

	return nil
}

// selectChanges returns the rows to send. It counts the others, and reports those that it rejects.
func (im *statusImport) selectChanges(ctx context.Context, rows []*statusRow) (changes []*statusRow, _ error) {
	selected := map[string]*statusRow{}
	for _, row := range rows {
		if row.err != nil {
			im.reject(row, row.err)
			continue
		}

		key := doubtKey(row.event.Kind.String(), row.event.Subject)
		doubt, inDoubt := im.doubts[key]
		isLogged, err := im.isLogged(ctx, row)
		if err != nil {
			return nil, err
		}

		earlier := selected[key]
		rowErr := row.check(doubt, inDoubt)
		switch {
		case isLogged && !inDoubt:
			im.out.Known++
		case rowErr != nil:
			im.reject(row, rowErr)
		case earlier == nil:
			selected[key] = row
			changes = append(changes, row)
		case !reflect.DeepEqual(earlier.event, row.event):
			im.reject(row, fmt.Errorf("row %d is about the same licence; import this row separately", earlier.number))
		}
	}

	return changes, nil
}

func (im *statusImport) reject(row *statusRow, err error) {
	im.out.BadRows = append(im.out.BadRows, row.number)
	im.notices.Printf("row %d: %v\n", row.number, phrase.Message(cli.Message(err)))
}

// isLogged reports whether the licence already has the row's status, effective time and successor.
func (im *statusImport) isLogged(ctx context.Context, row *statusRow) (bool, error) {
	timeMatches := row.event.Effective.IsZero() || row.preview.Logged
	if row.preview.Previous != row.event.Status || !timeMatches {
		return false, nil
	}

	if row.event.Successor == nil {
		return row.preview.Logged || !row.statesValid(), nil
	}

	history, err := whileBusy(ctx, im.notices, func() (api.History, error) {
		return im.node.History(ctx, im.token, api.HistoryRequest{Subject: &row.event.Subject})
	})
	hasSuccessor := func(logged api.LoggedEvent) bool {
		return !logged.Void && reflect.DeepEqual(logged.Event.Successor, (*api.Link)(row.event.Successor))
	}

	return slices.ContainsFunc(history.Events, hasSuccessor), err
}

var errNotInDoubt = errors.New(
	"the subject is not in doubt, so its status stays as it is; if the spreadsheet came from another province's node, specify --doubts-node",
)

// check returns why a previewed row must not be sent, or nil.
func (r *statusRow) check(doubt api.Change, inDoubt bool) error {
	// The list of doubts may lag behind the log, so the preview has the last word.
	previous := r.preview.Previous
	isAdverseNow := previous != 0 && previous != statuslog.StatusValid && previous != statuslog.StatusInDoubt
	needsDoubt := r.statesValid() || r.event.Kind != statuslog.KindCredential
	isDateInDoubt := !doubt.InDoubtAfter.IsZero()
	switch {
	case (needsDoubt && !inDoubt) || (r.statesValid() && isAdverseNow):
		return errNotInDoubt
	case r.statesValid() && isDateInDoubt && r.event.Expires.IsZero():
		return statement.ErrNoExpiry
	case r.statesValid() && !isDateInDoubt && !r.event.Expires.IsZero():
		return errChangesExpiry
	case r.preview.Status != r.event.Status:
		return fmt.Errorf("the row would have no effect, because the status stays %s", r.preview.Status)
	case r.preview.Logged && !r.event.Effective.IsZero() && previous == statuslog.StatusValid && !inDoubt:
		return errors.New("this change was sent before, and has been lifted since; to repeat it, leave effective empty")
	}

	return nil
}

// confirm prints the number of changes for each status, and asks whether to send them.
func (im *statusImport) confirm(changes []*statusRow) error {
	im.notices.Printf("rows to send: %d; already in the log: %d; rejected: %d\n",
		len(changes), im.out.Known, len(im.out.BadRows))
	if len(changes) == 0 {
		return nil
	}

	counts := map[statuslog.Status]int{}
	warnings := map[string]bool{}
	for _, row := range changes {
		counts[row.event.Status]++
		for _, warning := range row.preview.Warnings {
			warnings[warning] = true
		}
	}

	for _, status := range slices.Sorted(maps.Keys(counts)) {
		im.notices.Printf("  %s: %d\n", im.notices.Pick(status.Chinese(), status.String()), counts[status])
	}

	for _, warning := range slices.Sorted(maps.Keys(warnings)) {
		im.notices.Printf("WARNING: %s\n", phrase.Message(warning))
	}

	return cli.Confirm(im.c, im.flags.yes, "Send these changes?")
}

// send submits the changes with the events that they imply. Changes that need a second officer get
// batches of their own, so that the others take effect at once.
func (im *statusImport) send(ctx context.Context, changes []*statusRow) (err error) {
	progress := im.newProgress(im.c)
	defer progress.Stop()

	report := progress.Items(phrase.New("preparing rows"))
	var direct, proposed []*target
	for i, row := range changes {
		report(uint64(i), uint64(len(changes)))
		t := &target{events: []statuslog.Event{row.event}}
		if row.preview.Implied > 0 {
			stated := []statement.Statement{{Event: row.event, Name: row.identifier}}
			if t.events, _, err = statement.Expand(stated, nodeStates{ctx, im.sender}, cli.Now()); err != nil {
				return err
			}
		}

		if im.operator && row.preview.Approval {
			proposed = append(proposed, t)
		} else {
			direct = append(direct, t)
		}
	}

	report = progress.Items(phrase.New("sending rows"))
	sentRows := 0
	for _, b := range slices.Concat(batchesOf(direct), batchesOf(proposed)) {
		// The earlier batches may have used up the day's allowance without a second officer.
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
