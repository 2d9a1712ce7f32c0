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

// receiptOutcomes maps each outcome to its headline, and to the result whose exit code it shares.
var receiptOutcomes = map[receipt.Outcome]struct {
	headline phrase.Text
	result   verdict.Result
}{
	receipt.Confirmed:     {phrase.New("RECEIPT CONFIRMED"), verdict.Valid},
	receipt.Refused:       {phrase.New("RECEIPT REFUSED"), verdict.Invalid},
	receipt.Indeterminate: {phrase.New("RECEIPT INDETERMINATE"), verdict.Indeterminate},
	receipt.NotRead:       {phrase.New("RECEIPT NOT READ"), verdict.NotRead},
}

func newVerifyReceiptCommand() *cobra.Command {
	var flags verifyFlags
	c := cli.Command("receipt FILE|-", cobra.ExactArgs(1),
		"Check a receipt from a file or a photo of its code (exit code: 0 confirmed, 1 refused, 2 indeterminate, 4 not read)")
	flags.addNodeOrMirrorFlags(c)
	return cli.SetAction(c, func(args []string) error {
		if err := flags.chooseNodeOrMirror(c); err != nil {
			return err
		}

		data, err := cli.ReadCredentialArg(c, args[0])
		if err != nil {
			return notVerifiedError(err)
		}

		finding, nationalList, err := flags.checkReceipt(c, data)
		if err != nil {
			return notVerifiedError(err)
		}

		if _, ok := receiptOutcomes[finding.Outcome]; !ok { // from a node that runs a newer release
			finding.Outcome = receipt.Indeterminate
		}

		printFinding := func(w i18n.Printer) { printReceipt(w, nationalList.Catalogue, *finding) }
		if err := cli.Emit(c, finding, printFinding); err != nil {
			return err
		}

		return cli.VerdictError(receiptOutcomes[finding.Outcome].result)
	})
}

// checkReceipt checks a receipt, and also returns the national list, which provides the type names.
// When a node is used, the node judges the receipt itself, because it serves its list even when it
// knows that a newer one exists.
func (flags *verifyFlags) checkReceipt(c *cobra.Command, data string) (*receipt.Finding, *national.List, error) {
	if flags.registryDir == "" {
		finding, err := cli.CallNode(flags.nodeAddresses, func(n *client.Client) (*receipt.Finding, error) {
			return n.CheckReceipt(c.Context(), data)
		})
		if err != nil {
			return nil, nil, err
		}

		nationalList, err := flags.loadNationalList(c)
		return finding, nationalList, err
	}

	mirrorData, _, err := flags.openMirrorFolder(c)
	if err != nil {
		return nil, nil, err
	}

	view := mirrorData.View()
	if err := errors.Join(view.CheckNationalListFresh(cli.Now()), mirrorData.Close()); err != nil {
		return nil, nil, err
	}

	nationalList := &view.National.List
	return new(
		receipt.Check([]byte(data), nationalList, budget.New(verdict.MaxWork, c.Context().Done())),
	), nationalList, nil
}

// loadNationalList returns the national list from the mirror's folder, or the node's newest
// national list.
func (flags *verifyFlags) loadNationalList(c *cobra.Command) (*national.List, error) {
	if flags.registryDir != "" {
		mirrorData, _, err := flags.openMirrorFolder(c)
		if err != nil {
			return nil, err
		}

		return &mirrorData.View().National.List, mirrorData.Close()
	}

	return cli.CallNode(flags.nodeAddresses, func(n *client.Client) (*national.List, error) {
		return cli.FetchNationalList(c.Context(), n)
	})
}

func printReceipt(w i18n.Printer, catalogue national.Catalogue, finding receipt.Finding) {
	w.Printf("%s\n", receiptOutcomes[finding.Outcome].headline)
	if finding.Detail != "" {
		cli.PrintIndented(w, 2, "%s", phrase.Message(finding.Detail))
	}

	if b := finding.Batch; b != nil {
		w.Printf("%s logged batch %d of authority %s at position %d, at %s\n  %s\n",
			b.Province, b.Number, b.Authority, b.Position, b.Recorded, b.Digest)
	}

	statedReceipt := finding.Receipt
	if statedReceipt == nil {
		return
	}

	var table cli.Table
	table.AddField("stated result", cli.VerdictLabel(statedReceipt.Result))
	for _, reason := range finding.Reasons {
		table.AddField("  reason", phrase.New("%s: %s", reason.Code, w.Pick(reason.ZH, reason.EN)))
	}

	table.AddField("  as of", statedReceipt.ValidAt)
	if statedReceipt.Credential != (trust.Digest{}) {
		table.AddField("credential", statedReceipt.Credential.String())
	}

	if statedReceipt.Type != "" {
		table.AddField("  type", statedReceipt.Type)
	}

	if statedReceipt.Issuer != "" {
		table.AddField("  issuer", string(statedReceipt.IssuedIn)+": "+statedReceipt.Issuer)
	}

	if homeResponse := statedReceipt.Home; homeResponse != nil {
		table.AddField("basis", phrase.New("response from %s to query %s", statedReceipt.IssuedIn, homeResponse.Query))
		if homeResponse.Match != "" {
			table.AddField("  match", phrase.New("%s: %s",
				phrase.TermOf("outcome", homeResponse.Match), strings.Join(homeResponse.Compared, ", ")))
		}

		for _, status := range slices.Sorted(maps.Keys(homeResponse.Types)) {
			var typeNames []string
			for _, code := range homeResponse.Types[status] {
				t, _ := catalogue.Find(code)
				typeNames = append(typeNames, typeName(w, code, t.NameZH, t.NameEN))
			}

			table.AddRow("  "+licenceStatusWord(w, status), strings.Join(typeNames, ", "))
		}
	}

	table.AddField("signed",
		phrase.New("%s by node %s of %s", statedReceipt.EvaluatedAt, statedReceipt.Node, statedReceipt.Province))
	table.AddField("evidence", evidenceText(&verdict.Verdict{Evidence: statedReceipt.Evidence.Evidence()}))
	table.Print(w)
}
