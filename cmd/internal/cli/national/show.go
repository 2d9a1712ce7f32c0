package national

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

type showOutput struct {
	List    *national.List `json:"list,omitzero"` // absent before the first is published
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

func nationalShow() *cobra.Command {
	c := cli.Command("show (--dir DIR | --node URL | --list FILE)", cobra.NoArgs, "Show a national list, and the drafts that follow it")
	var node string
	dir, file := c.Flags().String("dir", "", coordinatorDir.Usage), c.Flags().String("list", "", "file with a national list")
	nodeclient.Flag(c.Flags(), &node, "address of a node; it shows only the drafts that were signed through it")
	number := c.Flags().Uint64("number", 0, "show this earlier list instead of the newest")
	all := c.Flags().Bool("all", false, "show every field of the list")
	cli.ExactlyOne(c, "dir", "node", "list")
	c.MarkFlagsMutuallyExclusive("list", "number")
	return cli.Does(c, func([]string) (err error) {
		out := showOutput{Drafts: []shownDraft{}}
		switch {
		case *file != "":
			out.document, err = keydir.Parse(*file, national.Read)
		case *dir != "":
			err = coordinatorDir.Change(*dir, func(f *coordinator.Coordinator) error { return out.fromDir(f, *number) })
		default:
			err = out.fromNode(source{c.Context(), node}, *number)
		}
		if d := out.document; err == nil && d != nil {
			out.List, out.Digest = &d.List, d.Digest
			out.Signers, err = d.Signers()
		}
		if err != nil {
			return err
		}
		return cli.Emit(c, out, func(w words.Printer) { out.print(w, *all) })
	})
}

func (o *showOutput) fromDir(f *coordinator.Coordinator, number uint64) (err error) {
	if number > 0 {
		o.document, err = f.List(number)
		return err
	}
	o.document = f.Last()
	next, err := f.Next(cli.Now(), signing.DefaultDays)
	if err != nil {
		return err
	}
	preview, err := f.Preview(cli.Now(), signing.DefaultDays)
	if err != nil {
		return err
	}
	d := shownDraft{Number: next.Sequence, Missing: next.Threshold, Changes: preview.Changes, preview: preview}
	switch p, err := f.Pending(); {
	case err == nil:
		d.Digest, d.Missing = p.Digest, max(p.Threshold-p.Signatures, p.BeforeThreshold-p.Before, 0)
	case !errors.Is(err, signing.ErrNothingPending):
		return err
	case !f.Changed():
		return nil
	}
	o.Drafts = append(o.Drafts, d)
	return nil
}

func (o *showOutput) fromNode(n source, number uint64) (err error) {
	if o.document, err = n.List(number); err != nil || number > 0 {
		return err
	}
	envelopes, err := n.Drafts()
	if err != nil {
		return err
	}
	for _, d := range draft.Collect(o.document, envelopes) {
		preview, err := coordinator.PreviewCopy(d.Document, d.Before)
		if err != nil {
			return err
		}
		o.Drafts = append(o.Drafts, shownDraft{d.Sequence, d.Digest, d.Missing(), preview.Changes, d.Signed, preview})
	}
	return nil
}

func (o *showOutput) print(w words.Printer, all bool) {
	if d := o.document; d != nil {
		w.Printf("national list %d of %s\n", d.Sequence, d.Operator)
		w.Printf("digest %s\n", d.Digest)
		w.Printf("valid from %s to %s\n", d.Issued, d.NextUpdate)
		w.Printf("%d of %d signatures\n", len(o.Signers), d.Threshold)
		if all {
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

func (o *showOutput) printSummary(w words.Printer) {
	d := o.document
	for _, k := range d.Keys {
		if id := k.Key.ID(); slices.Contains(o.Signers, id) {
			w.Printf("  key %s has signed\n", id.Short())
		} else {
			w.Printf("  key %s\n", id.Short())
		}
	}
	w.Printf("roots: %d, credential types: %d\n\n", len(d.Roots), len(d.Catalogue))
	policyOf(d.Policy, d.Provinces).print(w)
	w.Printf("\n")
	var t cli.Table
	t.Header("member", "status", "session", "may grant")
	for _, p := range d.Provinces {
		t.Row(string(p.Code)+" "+cli.Cut(w.Pick(p.NameZH, p.NameEN), nameColumns), phrase.Word(p.Status), p.Session, strings.Join(p.Types, " "))
	}
	t.Print(w)
}
