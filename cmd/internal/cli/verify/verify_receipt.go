package verify

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/ops/words"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// A receiptCheck is the output of verify receipt.
type receiptCheck struct {
	Result  verdict.Result   `json:"result"` // about the receipt, not about the credential
	Detail  string           `json:"detail,omitzero"`
	Receipt *receipt.Receipt `json:"receipt,omitzero"` // present if a signature verified
	Batch   *receipt.Batch   `json:"batch,omitzero"`   // in its place, for the receipt of a status batch
}

var receiptWords = map[verdict.Result]phrase.Text{
	verdict.Valid: phrase.New("RECEIPT CONFIRMED"), verdict.Invalid: phrase.New("RECEIPT REFUSED"),
	verdict.Indeterminate: phrase.New("RECEIPT UNDECIDED"), verdict.NotRead: phrase.New("RECEIPT NOT READ"),
}

func verifyReceiptCommand() *cobra.Command {
	var flags verifyFlags
	c := cli.Command("receipt FILE|- (--node URL | --registry FILE --national DIGEST)", cobra.ExactArgs(1),
		"Check a receipt, as a file or a photo of its code; exit code 0 confirmed, 1 refused, 2 undecided, 4 not read")
	c.Flags().StringVar(&flags.node, "node", "", "address of a node that you trust, in any province")
	c.Flags().StringVar(&flags.registry, "registry", "", "check without a node, by a file that hutong federation export wrote")
	c.Flags().StringVar(&flags.national, "national", "", "with --registry: the digest of a national list that you trust")
	cli.ExactlyOne(c, "node", "registry")
	c.MarkFlagsRequiredTogether("registry", "national")
	return cli.Does(c, func(args []string) error {
		data, err := cli.CredentialText(c, args[0])
		if err != nil {
			return notVerified(err)
		}
		out, err := flags.checkReceipt(c, []byte(data))
		if err != nil {
			return notVerified(err)
		}
		if err := cli.Emit(c, out, out.print); err != nil {
			return err
		}
		return cli.ResultOf(out.Result)
	})
}

// checkReceipt confirms a receipt only under the national list in force. A key that has left the list may have been stolen, and a
// thief can backdate receipts.
func (flags *verifyFlags) checkReceipt(c *cobra.Command, data []byte) (receiptCheck, error) {
	var good receiptCheck
	var verify func(*national.List) error
	var named uint64
	if d, err := receipt.ReadBatch(data); err == nil {
		good.Batch, verify, named = &d.Batch, d.Verify, d.NationalList
	} else if d, err := receipt.Read(data, budget.New(verdict.MaxWork, c.Context().Done())); err == nil {
		good.Receipt, verify, named = &d.Receipt, d.Verify, d.Evidence.NationalList
	} else {
		return receiptCheck{Result: verdict.NotRead, Detail: err.Error()}, nil
	}
	l, err := flags.nationalList(c, "")
	if err != nil {
		return receiptCheck{}, err
	}
	if err = verify(l); err == nil {
		good.Result = verdict.Valid
		return good, nil
	}
	out := receiptCheck{Result: verdict.Invalid, Detail: err.Error()}
	switch refusal, _ := trust.AsRefusal(err); {
	case refusal.Code != trust.UnknownKey || named == l.Sequence || named == 0:
	case flags.node == "" || named > l.Sequence:
		out.Result = verdict.Indeterminate
		out.Detail += fmt.Sprintf("; ask a node that has list %d, which the receipt names", named)
	default:
		if l, err = flags.nationalList(c, fmt.Sprint("?sequence=", named)); err != nil {
			return receiptCheck{}, err
		}
		if verify(l) == nil {
			out.Result, out.Receipt, out.Batch = verdict.Indeterminate, good.Receipt, good.Batch
			out.Detail += fmt.Sprintf("; list %d did, and the signature is good: ask the province why the key was retired", l.Sequence)
		}
	}
	return out, nil
}

// nationalList returns the list of the registry file, or the node's list that query selects.
func (flags *verifyFlags) nationalList(c *cobra.Command, query string) (*national.List, error) {
	if flags.registry != "" {
		held, err := flags.openCopy(c)
		if err != nil {
			return nil, err
		}
		return &held.View.National.List, nil
	}
	return cli.CallNode(flags.node, func(n *client.Client) (*national.List, error) { return cli.NationalListOf(c.Context(), n, query) })
}

func (out receiptCheck) print(w words.Printer) {
	w.Printf("%s\n", receiptWords[out.Result])
	if out.Detail != "" {
		cli.Indented(w, 2, "%s", phrase.Message(out.Detail))
	}
	if b := out.Batch; b != nil {
		w.Printf("%s logged batch %d of authority %s at position %d, at %s\n  %s\n", b.Province, b.Number, b.Authority, b.Position, b.Recorded, b.Digest)
	}
	r := out.Receipt
	if r == nil {
		return
	}
	var about cli.Table
	about.Field("it says", cli.ResultWords[r.Result])
	for _, code := range r.Reasons {
		zh, en, _ := verdict.Message(code)
		about.Field("  reason", phrase.New("%s: %s", code, w.Pick(zh, en)))
	}
	about.Field("  as of", r.ValidAt)
	if r.Credential != (trust.Digest{}) {
		about.Field("credential", r.Credential.String())
	}
	if r.Type != "" {
		about.Field("  type", r.Type)
	}
	if r.Issuer != "" {
		about.Field("  issuer", string(r.IssuedIn)+": "+r.Issuer)
	}
	if h := r.Home; h != nil {
		about.Field("basis", phrase.New("the answer of %s to question %s", r.IssuedIn, h.Question))
		if h.Match != "" {
			about.Field("  match", string(h.Match)+": "+strings.Join(h.Compared, ", "))
		}
		for _, status := range slices.Sorted(maps.Keys(h.Types)) {
			about.Row("  "+statusWord(w, status), strings.Join(h.Types[status], ", "))
		}
	}
	about.Field("signed", phrase.New("%s by node %s of %s", r.EvaluatedAt, r.Node, r.Province))
	about.Field("evidence", evidence(&verdict.Verdict{Evidence: r.Evidence}))
	about.Print(w)
}
