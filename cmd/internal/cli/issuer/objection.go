package issuer

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// ObjectionCommand returns `hutong objection`.
func ObjectionCommand() *cobra.Command {
	return cli.Group("objection", "File, follow and decide objections to the content of a credential",
		objectionFile(), objectionList(), objectionShow(), objectionDecide())
}

func objectionFile() *cobra.Command {
	var claim api.Complaint
	c := cli.Command("file --node URL --item NAME --ground TEXT IDENTIFIER", cobra.ExactArgs(1), "Send an objection to the credential's home province")
	c.Flags().StringVar(&claim.Item, "item", "", "name of the faulty item, such as certificateHolderName")
	c.Flags().StringVar(&claim.Ground, "ground", "", "what is wrong, in at most 500 characters")
	cli.Require(c, "item", "ground")
	cli.ParsedFlag(c, &claim.Evidence, trust.ParseDigest, "evidence", "", "SM3 of a file with evidence, in hexadecimal")
	key := c.Flags().String("key", "", "idempotency key; the same key files the objection only once (default: random)")
	return withObjection(c, func(n client.Objections, args []string) (api.Objection, error) {
		claim.Identifier = args[0]
		return n.File(c.Context(), cmp.Or(*key, client.NewKey()), claim)
	})
}

func objectionShow() *cobra.Command {
	c := cli.Command("show --node URL ID", cobra.ExactArgs(1), "Show an objection with its steps and its deadline")
	return withObjection(c, func(n client.Objections, args []string) (api.Objection, error) {
		return n.Find(c.Context(), args[0])
	})
}

func objectionDecide() *cobra.Command {
	var d api.Decision
	c := cli.Command("decide --node URL ID STATE", cobra.ExactArgs(2),
		"As the issuer, set the state: accepted or refused; then checking, corrected, upheld or unsettled")
	c.Flags().StringVar(&d.Note, "note", "", "reason for the filer; required for refused, upheld and unsettled")
	c.Flags().StringVar(&d.Successor, "successor", "", "identifier of the new credential; required for corrected")
	c.Flags().BoolVar(&d.Supersede, "supersede", false, "with corrected: also log the old credential as superseded, which is final")
	return withObjection(c, func(n client.Objections, args []string) (api.Objection, error) {
		d.State = api.ObjectionState(args[1])
		return n.Decide(c.Context(), args[0], d)
	})
}

func objectionList() *cobra.Command {
	c := cli.Command("list --node URL", cobra.NoArgs, "List the objections that you filed or received, newest first")
	before := c.Flags().String("before", "", "continue from the cursor that an earlier call printed")
	return cli.WithNode(c, "the access token", func(n *client.Client, token string, _ []string) error {
		page, err := client.Objections{Client: n, Token: token}.List(c.Context(), *before)
		if err != nil {
			return err
		}
		return cli.Emit(c, page, func(w words.Printer) { printObjections(w, page) })
	})
}

func withObjection(c *cobra.Command, call func(client.Objections, []string) (api.Objection, error)) *cobra.Command {
	return cli.WithNode(c, "the access token", func(n *client.Client, token string, args []string) error {
		o, err := call(client.Objections{Client: n, Token: token}, args)
		if err != nil {
			return err
		}
		return cli.Emit(c, o, func(w words.Printer) { printObjection(w, o) })
	})
}

func printObjections(w words.Printer, page api.ObjectionPage) {
	for _, o := range page.Objections {
		w.Printf("%s\n  %s → %s  %s  %s  %s\n", o.ID, o.From, o.Home, phrase.Word(o.State), o.Claim.Item, objectionDeadline(o))
	}
	if page.Unreadable > 0 {
		w.Printf("incomplete: the node lacks the key of %d objections\n", page.Unreadable)
	} else if len(page.Objections) == 0 {
		w.Printf("no objections\n")
	}
	if page.Next != (trust.Digest{}) {
		w.Printf("there are more: --before %s\n", page.Next)
	}
}

func printObjection(w words.Printer, o api.Objection) {
	w.Printf("objection %s\n", o.ID)
	w.Printf("%s\n%s\n%s: %s\n", w.Pick(o.ZH, o.EN), o.Claim.Identifier, o.Claim.Item, o.Claim.Ground)
	var rows cli.Table
	for _, step := range o.Steps {
		rows.Row(step.Time, phrase.Word(step.State), step.Note, step.Successor)
	}
	rows.Print(w)
	w.Printf("%s\n", objectionDeadline(o))
}

func objectionDeadline(o api.Objection) phrase.Text {
	switch {
	case o.Overdue && o.HolidaysUnknown:
		return phrase.New("overdue since %s, unless holidays intervened; the calendar lacks that year", o.Due)
	case o.HolidaysUnknown:
		return phrase.New("due %s, unless holidays intervene; the calendar lacks that year", o.Due)
	case o.Overdue:
		return phrase.New("overdue since %s", o.Due)
	case o.Due.IsZero():
		return phrase.New("closed")
	}
	return phrase.New("due %s", o.Due)
}
