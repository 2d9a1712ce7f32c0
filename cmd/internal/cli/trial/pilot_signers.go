package trial

import (
	"errors"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/province/menu"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

func isSignerWithoutChain(row *enrol.Row) bool { return !row.ChainsToRoot && !row.Certificate.IsCA }

// chooseAnchors asks which signers to enrol and on what terms. It returns their rows, followed by
// the rows that they need.
func (p *pilotCommand) chooseAnchors(pilot *founding.Pilot, survey *enrol.Survey) ([]*enrol.Row, error) {
	signerMenu, err := pilot.NewMenu(survey)
	if err != nil {
		return nil, err
	}

	w := cli.PreviewPrinter(p.cmd)
	dialog := &menu.Dialog{Cmd: p.cmd, Prompter: p.prompter, Menu: signerMenu, IsPilot: true}
	if signerMenu.Register != nil {
		w.Printf("Certificates and grants that the register chooses: %d\n", len(signerMenu.Registered))
	}

	if dialog.ShowsEntries() {
		dialog.Print(w)
	}

	if slices.ContainsFunc(signerMenu.Entries, isSignerWithoutChain) {
		cli.PrintIndented(w, 0, "The province itself vouches for each signer or seal maker without a chain, and will need a grant for that if it joins another federation. It is better to admit the CA: add the CA's certificate to the samples, specify the CA's root with --root, and start again.")
	}

	choice, err := dialog.AskForSigners(func(choice *enrol.Choice) error {
		if signerMenu.Register != nil && !choice.HasNewAuthority() {
			dialog.PrintLeftOut(w, choice)
		}

		if len(choice.Rows) == 0 && !signerMenu.HasProposal() {
			return errors.New("none of these signers is proposed; choose them by number or fingerprint")
		}

		if !choice.HasNewAuthority() {
			return errors.New("choose at least one issuing authority")
		}

		plan, err := pilot.Admit(choice.Rows)
		if err != nil {
			return err
		}

		if err := choice.CheckPicks(); err != nil {
			return err
		}

		menu.PrintRejectedRows(w, choice)
		printWarnings(w, plan)
		return nil
	})
	if err != nil {
		return nil, err
	}

	if signerMenu.Register != nil {
		dialog.PrintLeftOut(w, choice)
	} else if leftOutCount := len(choice.LeftOut()); leftOutCount > 0 && !dialog.ShowsEntries() {
		cli.PrintHangingIndent(w, 0, "Left out: %d. Run `hutong province enrol FOLDER` in the key directory to see and choose them.",
			leftOutCount)
	}

	_, err = dialog.AskForManual(choice)
	return choice.Rows, err
}

func printWarnings(w i18n.Printer, plan *province.ImportPlan) {
	omittedCount := menu.VisitWarnings(plan, false, func(anchor *list.Anchor, warning phrase.Text) {
		cli.PrintHangingIndent(w, 0, "warning: %q: %s", anchor.Name, warning)
	})
	if omittedCount > 0 {
		w.Printf("warning: %d more warnings like these are not shown\n", omittedCount)
	}

	menu.PrintUnnamedTypes(w, plan, nil) // a pilot starts without a catalogue
}
