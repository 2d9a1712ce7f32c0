package national

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

type showOutput struct {
	List    *national.List `json:"list,omitzero"` // absent until the first list is published
	Digest  trust.Digest   `json:"digest,omitzero"`
	Signers []trust.KeyID  `json:"signers,omitzero"`
	Drafts  []shownDraft   `json:"drafts"`

	document *national.Document
}

type shownDraft struct {
	Number  uint64        `json:"number"`
	Digest  trust.Digest  `json:"digest,omitzero"` // absent until the first signature freezes it
	Missing int           `json:"missing"`         // signatures
	Changes []phrase.Text `json:"changes"`
	Signers []trust.KeyID `json:"signers,omitzero"` // only from a node

	preview *signing.Preview
}

func newShowCommand() *cobra.Command {
	c := cli.Command("show [FILE | changes [CODE]]", cobra.MaximumNArgs(2),
		"Show a national list and the drafts that follow it, or the members' changes")
	c.Long = `Fetches any newer lists, then shows the coordinator's newest list and its draft. With --node
alone, or outside the coordinator's directory, the command shows the node's list instead, with
the drafts that were signed through that node.

FILE: shows the list in that file.

changes [CODE]: shows anything suspicious in the members' trust lists, and the history of
changes to those lists.`
	ws := addWorkspaceFlags(c)
	ws.isReadOnly = true
	number := c.Flags().Uint64("number", 0, "show the list with this number instead of the newest")
	showAll := c.Flags().Bool("all", false, "show every field of the list")
	return cli.SetAction(c, func(args []string) (err error) {
		out := showOutput{Drafts: []shownDraft{}}
		switch {
		case len(args) == 2, len(args) == 1 && args[0] == "changes":
			return dispatchAction(c, args, newShowChangesAction(ws))
		case len(args) == 1 && *number > 0:
			return errors.New("--number cannot be used with a file, which contains only one list; omit --number")
		case len(args) == 1:
			out.document, err = userfile.Parse(args[0], userfile.MaxSmallBytes, national.Read)
		default:
			err = ws.runInDir(func() error { return out.load(ws, *number) })
		}

		if d := out.document; err == nil && d != nil {
			out.List = &d.List
			out.Digest = d.Digest
			out.Signers, err = d.Signers()
		}

		if err != nil {
			return err
		}

		return cli.Emit(c, out, func(w i18n.Printer) { out.print(w, *showAll) })
	})
}

func (o *showOutput) load(ws *workspace, number uint64) error {
	switch {
	case ws.coord == nil && ws.nodeAddresses == "":
		return errors.New("no node is configured, and this is not the coordinator's directory; specify --node, --dir or a file")
	case ws.coord == nil, ws.isFlagSet("node") && !ws.isFlagSet("dir"):
		return o.loadFromNode(ws.listSource(), number)
	case ws.isFlagSet("node") && ws.nodeErr != nil:
		return ws.nodeErr
	}

	ws.warnIfSyncFailed()
	return o.loadFromDir(ws.coord, number)
}

func (o *showOutput) loadFromDir(coord *coordinator.Coordinator, number uint64) (err error) {
	if number > 0 {
		o.document, err = coord.PublishedList(number)
		return err
	}

	o.document = coord.LastPublished()
	nextList, err := coord.NextList(cli.Now(), signing.DefaultLifetimeDays)
	if err != nil {
		return err
	}

	preview, err := coord.Preview(cli.Now(), signing.DefaultLifetimeDays)
	if err != nil {
		return err
	}

	nextDraft := shownDraft{
		Number:  nextList.Sequence,
		Missing: nextList.Threshold,
		Changes: preview.Changes,
		preview: preview,
	}
	switch p, err := coord.PendingProgress(); {
	case err == nil:
		nextDraft.Digest = p.Digest
		nextDraft.Missing = max(p.Threshold-p.Signatures, p.BeforeThreshold-p.Before, 0)
	case !errors.Is(err, signing.ErrNothingPending):
		return err
	case !coord.HasDraftChanges() && coord.ListInProgress() == nil:
		return nil
	}

	o.Drafts = append(o.Drafts, nextDraft)
	return nil
}

func (o *showOutput) loadFromNode(src listSource, number uint64) (err error) {
	if o.document, err = src.FetchList(number); err != nil {
		return err
	}

	if number > 0 {
		return nil
	}

	envelopes, err := src.FetchDrafts()
	if err != nil {
		return err
	}

	for _, d := range draft.Collect(o.document, envelopes) {
		preview, err := coordinator.PreviewListCopy(d.Document, d.Predecessor)
		if err != nil {
			return err
		}

		o.Drafts = append(
			o.Drafts,
			shownDraft{d.Sequence, d.Digest, d.SignaturesNeeded(), preview.Changes, d.SignedBy, preview},
		)
	}

	return nil
}

func (o *showOutput) print(w i18n.Printer, showAll bool) {
	if d := o.document; d != nil {
		w.Printf("national list %d of %s\n", d.Sequence, d.Operator)
		w.Printf("digest %s\n", d.Digest)
		w.Printf("valid from %s to %s\n", d.Issued, d.NextUpdate)
		w.Printf("%d of %d signatures\n", len(o.Signers), d.Threshold)
		if showAll {
			cli.PrintChanges(w, phrase.New("all fields:"), national.Diff(nil, &d.List))
		} else {
			o.printSummary(w)
		}
	}

	for _, d := range o.Drafts {
		if d.Digest.IsZero() {
			w.Printf("\nDRAFT, not signed yet\n")
		} else {
			w.Printf("\nDRAFT %s; missing signatures: %d\n", d.Digest.Short(), d.Missing)
		}

		for _, id := range d.Signers {
			w.Printf("  key %s has signed\n", id.Short())
		}

		cli.PrintPreview(w, d.preview)
	}
}

func (o *showOutput) printSummary(w i18n.Printer) {
	doc := o.document
	for _, k := range doc.Keys {
		if id := k.Key.ID(); slices.Contains(o.Signers, id) {
			w.Printf("  key %s has signed\n", id.Short())
		} else {
			w.Printf("  key %s\n", id.Short())
		}
	}

	w.Printf("roots: %d, credential types: %d\n\n", len(doc.Roots), len(doc.Catalogue))
	newPolicyOutput(doc.Policy, doc.Provinces).print(w)
	w.Printf("\n")
	var t cli.Table
	t.AddHeader("member", "status", "epoch", "may grant")
	var mayListSingleSigners []string
	for _, p := range doc.Provinces {
		if p.SingleSigners {
			mayListSingleSigners = append(mayListSingleSigners, string(p.Code))
		}

		t.AddRow(
			string(p.Code)+" "+cli.Truncate(w.Pick(p.NameZH, p.NameEN), maxNameWidth),
			phrase.Word(p.Status),
			p.Epoch,
			strings.Join(p.Types, " "),
		)
	}

	t.Print(w)
	if len(mayListSingleSigners) > 0 {
		cli.PrintHangingIndent(w, 0, "may list their own single signers: %s", strings.Join(mayListSingleSigners, " "))
	}
}
