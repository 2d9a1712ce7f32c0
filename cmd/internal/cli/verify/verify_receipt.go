package verify

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// receiptOutcomes gives each outcome its word, and the result whose exit code it shares.
var receiptOutcomes = map[receipt.Outcome]struct {
	word phrase.Text
	exit verdict.Result
}{
	receipt.Confirmed:     {phrase.New("RECEIPT CONFIRMED"), verdict.Valid},
	receipt.Refused:       {phrase.New("RECEIPT REFUSED"), verdict.Invalid},
	receipt.Indeterminate: {phrase.New("RECEIPT INDETERMINATE"), verdict.Indeterminate},
	receipt.NotRead:       {phrase.New("RECEIPT NOT READ"), verdict.NotRead},
}

func verifyReceiptCommand() *cobra.Command {
	var flags verifyFlags
	c := cli.Command(
		"receipt FILE|-",
		cobra.ExactArgs(1),
		"Check a receipt, as a file or a photo of its code; exit code 0 confirmed, 1 refused, 2 indeterminate, 4 not read",
	)
	flags.addSource(c)
	return cli.SetAction(c, func(args []string) error {
		if err := flags.chooseSource(c); err != nil {
			return err
		}

		data, err := cli.ReadCredentialArg(c, args[0])
		if err != nil {
			return notVerified(err)
		}

		out, l, err := flags.checkReceipt(c, data)
		if err != nil {
			return notVerified(err)
		}

		if _, known := receiptOutcomes[out.Outcome]; !known { // from a later node
			out.Outcome = receipt.Indeterminate
		}

		if err := cli.Emit(c, out, func(w i18n.Printer) { printReceipt(w, l.Catalogue, *out) }); err != nil {
			return err
		}

		return cli.VerdictError(receiptOutcomes[out.Outcome].exit)
	})
}

// checkReceipt also returns the national list, for the names of types. A node judges for itself,
// because it serves its list even when it knows that a newer one exists.
func (flags *verifyFlags) checkReceipt(c *cobra.Command, data string) (*receipt.Finding, *national.List, error) {
	if flags.registry == "" {
		out, err := cli.CallNode(flags.node, func(n *client.Client) (*receipt.Finding, error) {
			return n.CheckReceipt(c.Context(), data)
		})
		if err != nil {
			return nil, nil, err
		}

		l, err := flags.nationalList(c)
		return out, l, err
	}

	held, _, err := flags.openFolder(c)
	if err != nil {
		return nil, nil, err
	}

	view := held.View()
	if err := errors.Join(view.CheckNationalListFresh(cli.Now()), held.Close()); err != nil {
		return nil, nil, err
	}

	l := &view.National.List
	return new(receipt.Check([]byte(data), l, budget.New(verdict.MaxWork, c.Context().Done()))), l, nil
}

// nationalList returns the list of the mirror's folder, or the node's newest.
func (flags *verifyFlags) nationalList(c *cobra.Command) (*national.List, error) {
	if flags.registry != "" {
		held, _, err := flags.openFolder(c)
		if err != nil {
			return nil, err
		}

		return &held.View().National.List, held.Close()
	}

	return cli.CallNode(flags.node, func(n *client.Client) (*national.List, error) {
		return cli.FetchNationalList(c.Context(), n)
	})
}

func printReceipt(w i18n.Printer, types national.Catalogue, out receipt.Finding) {
	w.Printf("%s\n", receiptOutcomes[out.Outcome].word)
	if out.Detail != "" {
		cli.PrintIndented(w, 2, "%s", phrase.Message(out.Detail))
	}

	if b := out.Batch; b != nil {
		w.Printf("%s logged batch %d of authority %s at position %d, at %s\n  %s\n",
			b.Province, b.Number, b.Authority, b.Position, b.Recorded, b.Digest)
	}

	r := out.Receipt
	if r == nil {
		return
	}

	var about cli.Table
	about.AddField("it says", cli.ResultWord(r.Result))
	for _, reason := range out.Reasons {
		about.AddField("  reason", phrase.New("%s: %s", reason.Code, w.Pick(reason.ZH, reason.EN)))
	}

	about.AddField("  as of", r.ValidAt)
	if r.Credential != (trust.Digest{}) {
		about.AddField("credential", r.Credential.String())
	}

	if r.Type != "" {
		about.AddField("  type", r.Type)
	}

	if r.Issuer != "" {
		about.AddField("  issuer", string(r.IssuedIn)+": "+r.Issuer)
	}

	if h := r.Home; h != nil {
		about.AddField("basis", phrase.New("the answer of %s to query %s", r.IssuedIn, h.Query))
		if h.Match != "" {
			about.AddField("  match", string(h.Match)+": "+strings.Join(h.Compared, ", "))
		}

		for _, status := range slices.Sorted(maps.Keys(h.Types)) {
			var names []string
			for _, code := range h.Types[status] {
				t, _ := types.Find(code)
				names = append(names, typeName(w, code, t.NameZH, t.NameEN))
			}

			about.AddRow("  "+statusWord(w, status), strings.Join(names, ", "))
		}
	}

	about.AddField("signed", phrase.New("%s by node %s of %s", r.EvaluatedAt, r.Node, r.Province))
	about.AddField("evidence", evidence(&verdict.Verdict{Evidence: r.Evidence.Evidence()}))
	about.Print(w)
}
