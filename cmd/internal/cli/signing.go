package cli

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// SignFlags are the flags of every command that signs with an offline key.
type SignFlags struct {
	Key  string
	yes  bool
	Days int  // lists only
	All  bool // show every change instead of a summary
}

// AddSignFlags adds --key and --yes, and --days for a list.
func AddSignFlags(c *cobra.Command, isList bool) *SignFlags {
	f := new(SignFlags)
	c.Flags().StringVar(&f.Key, "key", "", "file with the signing key")
	c.Flags().BoolVar(&f.yes, "yes", false, "sign without asking")
	if isList {
		c.Flags().IntVar(&f.Days, "days", signing.DefaultDays, "number of days for which the list is valid")
	}
	return f
}

// Approve asks the signer to confirm what has been shown, and returns the passphrase.
func (f *SignFlags) Approve(c *cobra.Command) (keyfile.Guard, error) {
	guard, err := ReadGuard(c)
	if err != nil {
		return guard, err
	}
	return guard, f.Confirm(c)
}

// Show prints the previews of the lists that are to be signed.
func (f *SignFlags) Show(c *cobra.Command, previews ...*signing.Preview) error {
	return f.page(c, func(w words.Printer) {
		for _, p := range previews {
			PrintPreview(w, p)
		}
	})
}

// Confirm asks the signer to confirm what has been shown.
func (f *SignFlags) Confirm(c *cobra.Command) error { return Confirm(c, f.yes, "Sign this?") }

// SignList shows the next list, asks for confirmation and adds one signature. nextStep is printed once the list is complete.
func SignList[D any](c *cobra.Command, l *signing.Lifecycle[D], f *SignFlags, nextStep phrase.Text) error {
	at := Now() // the same for both steps, so that the signer signs exactly what was shown
	preview, err := l.Preview(at, f.Days)
	if err != nil {
		return err
	}
	if f.All {
		preview.Summary = nil
	}
	if err := f.Show(c, preview); err != nil {
		return err
	}
	guard, err := f.Approve(c)
	if err != nil {
		return err
	}
	progress, err := l.Sign(f.Key, guard, at, f.Days)
	if err != nil {
		return err
	}
	return EmitSigned(c, preview, progress, nextStep)
}

type signOutput struct {
	signing.Progress
	NextUpdate trust.Time    `json:"nextUpdate"`
	Changes    []phrase.Text `json:"changes"`
}

// EmitSigned prints the result of a signature on a list.
func EmitSigned(c *cobra.Command, preview *signing.Preview, p *signing.Progress, nextStep phrase.Text) error {
	return Emit(c, signOutput{*p, preview.NextUpdate, preview.Changes}, func(w words.Printer) { PrintProgress(w, p, nextStep) })
}

// PrintProgress prints the count of signatures, and nextStep once there are enough.
func PrintProgress(w words.Printer, p *signing.Progress, nextStep phrase.Text) {
	if p.Again {
		w.Printf("this key has already signed and counts once\n")
	}
	w.Printf("%d of %d signatures\n", p.Signatures, p.Threshold)
	if p.BeforeThreshold > 0 {
		w.Printf("%d of %d signatures of the previous list's keys\n", p.Before, p.BeforeThreshold)
	}
	w.Printf("digest %s\n", p.Digest)
	if p.Complete {
		w.Printf("complete: %s\n", nextStep)
	}
}

// PrintChanges prints the changes to a list under a heading.
func PrintChanges(w words.Printer, heading phrase.Text, changes []phrase.Text) {
	w.Printf("%s\n", heading)
	if len(changes) == 0 {
		w.Printf("  only the dates change\n")
	}
	for _, line := range changes {
		Hanging(w, 2, "%s", line)
	}
}

type publishOutput struct {
	Number uint64          `json:"number"`
	Digest trust.Digest    `json:"digest"`
	Nodes  []publishedNode `json:"nodes"`
}

type publishedNode struct {
	Node   string `json:"node"`
	Taken  bool   `json:"taken"`
	Before bool   `json:"before"` // the node had it already
	Error  string `json:"error,omitzero"`
}

// PublishList sends the newest complete list to each node and returns the first failure. One success publishes the list,
// because the other nodes fetch it from that node. send reports whether the node already had the list.
func PublishList[D any](c *cobra.Command, l *signing.Lifecycle[D], nodes []string, send func(*client.Client, *D) (bool, error)) error {
	d, err := l.ToPublish()
	if err != nil {
		return err
	}
	name, h := l.Describe(d)
	out := publishOutput{Number: h.Number, Digest: h.Digest}
	var failed error
	for _, address := range nodes {
		before, err := CallNode(address, func(n *client.Client) (bool, error) { return send(n, d) })
		result := publishedNode{Node: address, Taken: err == nil, Before: before}
		if err != nil {
			result.Error, failed = err.Error(), cmp.Or(failed, err)
		} else if err := l.Published(); err != nil {
			return err
		}
		out.Nodes = append(out.Nodes, result)
	}
	err = Emit(c, out, func(w words.Printer) {
		for _, n := range out.Nodes {
			if n.Before {
				w.Printf("%s already has %s %d\n", n.Node, phrase.Word(name), out.Number)
			} else if n.Taken {
				w.Printf("%s accepted %s %d\n", n.Node, phrase.Word(name), out.Number)
			}
		}
	})
	return cmp.Or(err, failed)
}

// DiscardCommand returns the discard command of a list. entry is the placeholder for one entry of the draft.
// revert resets the entry named in args, or the whole draft, and returns the line to print.
func DiscardCommand[T any](dir KeyDir[T], entry string, discard func(T, bool) error, revert func(T, []string) (phrase.Text, error)) *cobra.Command {
	c := Command("discard [--draft ["+entry+"]]", cobra.MaximumNArgs(1), "Drop the list that is being signed, or revert changes to the draft")
	never := c.Flags().Bool("never-published", false, "also drop a fully signed list; no node may ever have received it")
	draft := c.Flags().Bool("draft", false, "reset one entry of the draft, or all, to the last published list")
	c.MarkFlagsMutuallyExclusive("draft", "never-published")
	return dir.With(Changes(c), func(loaded T, args []string) (err error) {
		done := phrase.New("dropped; the draft is unchanged")
		switch {
		case *draft:
			done, err = revert(loaded, args)
		case len(args) > 0:
			err = fmt.Errorf("discard: %s requires --draft; a list that is being signed is dropped whole", entry)
		default:
			if err = discard(loaded, *never); errors.Is(err, signing.ErrComplete) {
				err = fmt.Errorf("%w; if you are sure that no node has it, add --never-published", err)
			}
		}
		if err != nil {
			return err
		}
		return Emitf(c, struct{}{}, "%s\n", done)
	})
}
