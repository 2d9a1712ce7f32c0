package province

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/rollout"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/phrase"
)

// An accessRemoval holds the state of one run of `hutong province access remove`.
type accessRemoval struct {
	Removed int                  `json:"removed"` // number of entries removed from the draft or on the nodes
	Nodes   []rollout.NodeReport `json:"nodes,omitzero"`
	// RowsWithoutEffect has the numbers of a spreadsheet's rows for which no token was found.
	RowsWithoutEffect []int `json:"rowsWithoutEffect,omitzero"`

	cmd                *cobra.Command
	argument           string
	sheet              *enrol.ProgramSheet // nil unless the argument is a spreadsheet
	selection          access.Selection
	foundNames         map[string]bool     // of the selected entries that the nodes or the draft had
	stampsAfterRemoval []api.SettingsStamp // from the nodes that have removed an entry
	isCallerLockedOut  bool                // the caller has lost their own access
	report             rollout.Report
}

func newAccessRemoveCommand() *cobra.Command {
	c := cli.Command("remove NAME|DIGEST|AUTHORITIES.csv", cobra.ExactArgs(1),
		"Immediately remove tokens and certificates from all nodes, by name, by digest, or by the spreadsheet that was added with --machine (no key or key directory is required)")
	withKeyDirOrProfile(c, func(p *province.Province, flags *nodeFlags, args []string) error {
		r, err := newAccessRemoval(c, args[0])
		if err != nil {
			return err
		}

		if p == nil {
			if err := r.removeOnNodes(nil, flags); err != nil {
				return err
			}
		} else {
			// Update the nodes first, so that a locked or invalid draft cannot keep a stolen token
			// in force.
			lastSettings, err := p.LastSettings()
			mayBeInForce := lastSettings != nil || err != nil
			if mayBeInForce {
				if err := r.removeOnNodes(p, flags); err != nil {
					r.report.AddFailure(err,
						"%s; `hutong province publish` also removes the entry, and does not need a token",
						rollout.ErrorText(err))
				}
			}

			cli.PrintTargetDir(c, p.Dir())
			r.report.AddError(cli.ProvinceKeyDir.RunLocked(r.cmd, p.Dir(), r.removeFromDraft))
		}

		if r.Removed == 0 && len(r.report.Problems) == 0 {
			return r.nothingFoundError()
		}

		rowsErr := r.reportRowsWithoutEffect()
		if err := r.emitResult(); err != nil {
			return err
		}

		return rowsErr
	}).addWaitFlag(c)

	return c
}

// newAccessRemoval selects the entries that argument stands for. An invalid row of a spreadsheet does
// not keep the tokens of the other rows in force.
func newAccessRemoval(c *cobra.Command, argument string) (_ *accessRemoval, err error) {
	r := &accessRemoval{cmd: c, argument: argument, selection: access.Select(), foundNames: map[string]bool{}}
	if !isSpreadsheetName(argument) {
		r.selection[argument] = true
		return r, nil
	}

	if r.sheet, err = readProgramSheet(argument); err != nil {
		return nil, err
	}

	for _, program := range r.sheet.Programs {
		if program.Err == nil {
			r.selection[program.Principal.Name] = true
		}
	}

	return r, nil
}

func (r *accessRemoval) namesOrDigests() []string { return slices.Sorted(maps.Keys(r.selection)) }

func (r *accessRemoval) nothingFoundError() error {
	if r.sheet == nil {
		return errors.New("no entry has this name or digest; `hutong province access list` shows the entries")
	}

	printBadRows(r.cmd, r.sheet.Programs)
	return fmt.Errorf("no token is named %s-CODE with a code from this spreadsheet; the file must have the name under which it was added with --machine; `hutong province access list` shows the entries",
		r.sheet.Name)
}

// reportRowsWithoutEffect prints the rows of the spreadsheet that have removed nothing, and returns
// an error if there are any.
func (r *accessRemoval) reportRowsWithoutEffect() error {
	if r.sheet == nil {
		return nil
	}

	haveAllNodesAnswered := len(r.report.Problems) == 0
	for _, program := range r.sheet.Programs {
		if program.Err == nil && haveAllNodesAnswered && !r.foundNames[program.Principal.Name] {
			program.Err = fmt.Errorf("no token is named %s", program.Principal.Name)
		}

		if program.Err != nil {
			r.RowsWithoutEffect = append(r.RowsWithoutEffect, program.Number)
		}
	}

	if count := printBadRows(r.cmd, r.sheet.Programs); count > 0 {
		return trust.Refuse(trust.Malformed, "rows that removed nothing: %d of %d; the tokens of the other rows were removed",
			count, len(r.sheet.Programs))
	}

	return nil
}

// warnOfRemainingTokens compares the draft's entries before the removal with the spreadsheet.
// lastSettings may be nil.
func (r *accessRemoval) warnOfRemainingTokens(entries []access.Principal, lastSettings *settings.SignedDocument) {
	signedByDigest := indexByDigest(cmp.Or(lastSettings, new(settings.SignedDocument)).Access)
	hasOtherToken := map[string]bool{}
	leftoverCount := 0
	for _, e := range entries {
		if r.selection.Contains(e) {
			continue
		}

		if province.SheetNameOf(e) == r.sheet.Name {
			leftoverCount++
		}

		if e.Machine && len(signedByDigest[e.Digest]) > 0 {
			hasOtherToken[e.Authority] = true
		}
	}

	strandedCount := 0
	for _, e := range entries {
		if r.selection.Contains(e) && len(signedByDigest[e.Digest]) > 0 && !hasOtherToken[e.Authority] {
			strandedCount++
		}
	}

	if leftoverCount > 0 {
		cli.Stderr(r.cmd).Printf("warning: tokens that remain because their rows are no longer in the spreadsheet: %d; `hutong province access list %s` shows them\n",
			leftoverCount, r.sheet.Name)
	}

	if strandedCount > 0 {
		cli.Stderr(r.cmd).Printf("warning: authorities that now have no published token for a program: %d; their connector cannot report until you add and publish new tokens\n",
			strandedCount)
	}
}

// removeFromDraft removes the entries from access.yaml.
func (r *accessRemoval) removeFromDraft(p *province.Province) error {
	entries, err := access.ListPrincipals(p.AccessFilePath())
	if err != nil {
		return err
	}

	if !slices.ContainsFunc(entries, r.selection.Contains) {
		return nil
	}

	removedCount, err := access.RemovePrincipals(p.AccessFilePath(), r.namesOrDigests()...)
	if err != nil {
		return err
	}

	for _, e := range entries {
		if r.selection.Contains(e) {
			r.foundNames[e.Name] = true
		}
	}

	r.Removed = max(r.Removed, removedCount)
	operatorRemains := slices.ContainsFunc(
		entries,
		func(e access.Principal) bool { return e.IsOperator() && !r.selection.Contains(e) },
	)
	r.isCallerLockedOut = r.isCallerLockedOut || !operatorRemains
	cli.PreviewPrinter(r.cmd).Printf("entries removed from the draft: %d\n", removedCount)

	lastSettings, err := p.LastSettings()
	if err != nil {
		return err
	}

	if r.sheet != nil {
		r.warnOfRemainingTokens(entries, lastSettings)
	}

	unknownToNodes := len(r.stampsAfterRemoval) == 0 && len(r.report.Problems) == 0
	if unknownToNodes && lastSettings != nil && slices.ContainsFunc(lastSettings.Access, r.selection.Contains) {
		r.report.AddPending(
			"the entry is in province settings %d, which are signed but have not reached the nodes yet; replace them with `hutong province publish`",
			lastSettings.Number)
	}

	return nil
}

// removeOnNodes sends the removal to all nodes concurrently, so that a dead machine does not delay
// the others, and waits until each node has confirmed it.
func (r *accessRemoval) removeOnNodes(p *province.Province, flags *nodeFlags) error {
	nodes, err := flags.openTargets(r.cmd, p)
	if err != nil {
		return err
	}
	defer nodes.Close()

	token, err := nodes.ReadToken()
	if err != nil {
		return err
	}

	cli.PrintTargetNode(r.cmd, flags.addresses)
	responses := make([]api.RemovalResponse, len(nodes.All))
	nodes.ForEachReachable(func(t *rollout.Node) {
		nodes.RefreshState(r.cmd.Context(), t)
		if t.StateErr == nil {
			ctx, cancel := context.WithTimeout(r.cmd.Context(), max(flags.maxWait, defaultWait))
			defer cancel()
			responses[slices.Index(nodes.All, t)], t.SettingsErr = client.RetryWhileBusy(
				ctx,
				func() (api.RemovalResponse, error) {
					return t.RemoveAccess(ctx, token, r.namesOrDigests()...)
				},
			)
		}
	})

	callerDigest := sm3.Sum([]byte(token)).String()
	removesCaller := func(removal api.Removal) bool { return removal.Entry == callerDigest }
	for _, resp := range responses {
		for _, removal := range resp.Removals {
			r.foundNames[removal.Name] = true
		}

		if len(resp.Removals) > 0 {
			r.Removed = max(r.Removed, len(resp.Removals))
			r.stampsAfterRemoval = append(r.stampsAfterRemoval, resp.State.InForce)
			r.isCallerLockedOut = r.isCallerLockedOut || slices.ContainsFunc(resp.Removals, removesCaller)
		}
	}

	// A node may reject the request because the removal of the caller's own token has reached it
	// first. The node's state then confirms the removal.
	if len(r.stampsAfterRemoval) > 0 {
		nodes.WaitForNodes(r.cmd.Context(), r.isConfirmedBy, r.isReflectedIn)
	}

	r.addNodeReports(nodes, p != nil)
	return nil
}

func (r *accessRemoval) isReflectedIn(stamp api.SettingsStamp) bool {
	return slices.ContainsFunc(r.stampsAfterRemoval, stamp.Matches)
}

// isConfirmedBy reports whether t refuses the entries. That includes a node that never had them.
func (r *accessRemoval) isConfirmedBy(t *rollout.Node) bool {
	if t.StateErr != nil {
		return false
	}

	problem, isProblem := errors.AsType[*client.ProblemError](t.SettingsErr)
	neverHadEntries := isProblem && problem.Status == http.StatusNotFound
	return t.SettingsErr == nil || neverHadEntries || r.isReflectedIn(t.SettingsState().InForce)
}

func (r *accessRemoval) addNodeReports(nodes *rollout.Nodes, hasKeyDir bool) {
	retryAdvice := phrase.New("repeat this command")
	if hasKeyDir {
		retryAdvice = phrase.New("repeat this command, or run `hutong province publish`, which needs no token")
	}

	confirmedText := phrase.New("refuses %q", r.argument)
	if r.sheet != nil {
		confirmedText = phrase.New("refuses the tokens of %s (%d)", r.argument, r.Removed)
	}

	unconfirmedText := phrase.New("did not confirm")
	for _, t := range nodes.All {
		entry := rollout.NodeReport{Node: t.Address, Taken: r.isConfirmedBy(t), Summary: confirmedText}
		if !entry.Taken {
			err := t.FirstError()
			entry.Error = err.Error()
			entry.Summary = unconfirmedText
			r.report.AddFailure(err, "%s: %s; %s", t.Address, rollout.ErrorText(err), retryAdvice)
		}

		r.report.Nodes = append(r.report.Nodes, entry)
	}

	if len(r.stampsAfterRemoval) == 0 {
		return // no node has a removal to pass on
	}

	for _, peer := range nodes.IndirectPeers() {
		entry := rollout.NodeReport{
			Node:    peer.Name,
			Mirror:  peer.Mirror,
			Taken:   r.isReflectedIn(peer.Has),
			Summary: confirmedText,
		}
		switch {
		case entry.Taken:
		case peer.Mirror:
			entry.Summary = phrase.New("is a mirror, and will learn of the removal with its next report")
		default:
			entry.Summary = unconfirmedText
			r.report.AddFailure(rollout.ErrNotConfirmed, "%s: %s; %s", peer.Name, unconfirmedText, retryAdvice)
		}

		r.report.Nodes = append(r.report.Nodes, entry)
	}
}

func (r *accessRemoval) emitResult() error {
	r.Nodes = r.report.Nodes
	err := cli.Emit(r.cmd, r, func(w i18n.Printer) {
		printNodes(w, &r.report)
		if r.isCallerLockedOut {
			cli.PrintIndented(w, 0,
				"You have removed operator access that you still need. In the key directory, run `hutong province access add NAME --operator --out hutong.profile` and `hutong province publish`; neither needs a token.")
		}
	})

	resultErr := reportProblems(r.cmd, &r.report) // prints the problems even if standard output has failed
	if err != nil {
		return err
	}

	return resultErr
}
