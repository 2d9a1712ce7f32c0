package trial

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// minFingerprintDigits keeps an attacker from making a certificate with the same prefix.
const minFingerprintDigits = 16

// A signerMenu holds the rows that the user chooses from: the issuers, then the timestamping
// services. Seal makers and CAs come with the signers that need them. A row's Number is its
// position, counted from 1.
type signerMenu []*enrol.Row

func isIssuer(row *enrol.Row) bool { return slices.Contains(row.Roles, list.RoleIssuer) }

func hasNoChain(row *enrol.Row) bool { return !row.ChainsToRoot }

// signerTitle returns the name under which the menu shows a signer.
func signerTitle(row *enrol.Row) string {
	return i18n.Printable(cmp.Or(row.Name, row.Certificate.SubjectText))
}

func newSignerMenu(rows []*enrol.Row) (menu signerMenu) {
	for _, role := range []list.Role{list.RoleIssuer, list.RoleTimestamp} {
		for _, row := range rows {
			if slices.Contains(row.Roles, role) {
				menu = append(menu, row)
				row.Number = len(menu)
			}
		}
	}

	return menu
}

func (m signerMenu) hasProposedSigner() bool {
	return slices.ContainsFunc(m, func(row *enrol.Row) bool { return row.HasConsent })
}

// chooseAnchors asks which signers to enrol and on what terms. It returns their rows, followed by
// the rows that they need.
func (p *pilotCommand) chooseAnchors(pilot *founding.Pilot, survey *enrol.Survey) ([]*enrol.Row, error) {
	proposedRows, err := pilot.Propose(survey)
	if err != nil {
		return nil, err
	}

	w := cli.PreviewPrinter(p.cmd)
	menu := newSignerMenu(proposedRows)
	menu.print(w)

	switch {
	case !slices.ContainsFunc(withNeededRows(menu), hasNoChain):
	case pilot.ListsOwnSingleSigners():
		cli.PrintIndented(w, 0, "The province itself vouches for each signer or seal maker without a chain, and will need a grant for that if it joins another federation. It is better to admit the CA: add the CA's certificate to the samples, specify the CA's root with --root, and start again.")
	default:
		cli.PrintIndented(w, 0, "Each signer or seal maker without a chain takes a place in the national list. It is better to admit its CA: add the CA's certificate to the samples, specify the CA's root with --root, and start again.")
		cli.PrintParagraphs(w, pilot.DescribeRootCapacity())
	}

	var chosen, rows []*enrol.Row
	form := &authorityForm{command: p, menu: menu, answers: map[int]authorityAnswer{}}
	question := phrase.New("Which signers do you trust? Ask each authority to confirm its fingerprint, then enter their numbers.")
	if menu.hasProposedSigner() {
		question = phrase.New(`Which signers do you trust? Ask each authority to confirm its fingerprint, then enter their numbers, or "proposed".`)
	}

	err = p.ask("enrol", question, func(answer string) (err error) {
		if chosen, err = form.chooseSigners(answer); err != nil {
			return err
		}

		rows = withNeededRows(mergeDuplicateRows(chosen))
		plan, err := pilot.Admit(rows)
		if err != nil {
			return err
		}

		form.forgetRejectedAnswers(chosen)
		return reportFindings(w, rows, plan)
	})
	if err != nil {
		return nil, err
	}

	if slices.ContainsFunc(rows, hasNoChain) && !pilot.ListsOwnSingleSigners() {
		cli.PrintParagraphs(w, pilot.DescribeRootCapacity())
	}

	if p.terminal == nil && !p.cmd.Flags().Changed("manual") {
		return rows, nil
	}

	question = phrase.New("Which of them will manage statuses in the browser instead of connecting a database? Their licences are valid until an officer revokes them, but an officer must first affirm each file that has no licence identifier. No licence of the other authorities is valid until their databases are connected. Enter the numbers, or nothing if all will connect a database.")
	return rows, p.ask("manual", question, func(answer string) error { return menu.markManual(chosen, answer) })
}

func (m signerMenu) print(w i18n.Printer) {
	for _, row := range m {
		w.Printf("\n%d. %s\n", row.Number, signerTitle(row))
		var t cli.Table
		t.AddField("  subject", i18n.Printable(row.Certificate.SubjectText))
		if !isIssuer(row) {
			t.AddField("  role", phrase.New("timestamping service"))
		} else if row.Authority == "" {
			t.AddField("  credit code", phrase.New("not stated; you will need it to enrol this signer"))
		} else {
			t.AddField("  credit code", row.Authority)
		}

		kinds := strings.Join(slices.Concat(row.Formats, row.Types), " ")
		t.AddField("  samples", fmt.Sprintf("%d (%s)", row.SampleCount, kinds))
		t.AddField("  certified by", i18n.Printable(row.Certificate.IssuerText))
		t.AddField("  chain", describeChain(row))
		for _, address := range row.CRLAddresses {
			if row.ChainsToRoot { // nodes fetch no CRL for a signer that is admitted individually
				t.AddRow("  CRL", address)
			}
		}

		for _, needed := range row.Needs {
			if slices.Contains(needed.Roles, list.RoleSealMaker) {
				name := phrase.New("%s", i18n.Printable(needed.Name))
				t.AddField("  its seal maker", phrase.Join(name, describeChain(needed)))
				t.AddRow("", "SM3 "+needed.Certificate.Digest().String()[:2*minFingerprintDigits]+"…")
			}
		}

		for _, caution := range row.Cautions {
			t.AddField("  caution", caution)
		}

		if row.HasConsent {
			t.AddField("  proposed", phrase.New("a CA has certified it as this state organ"))
		}

		t.Print(w)
		w.Printf("  %s\n", "SM3 "+row.Certificate.Digest().String())
	}

	w.Printf("\n")
}

func describeChain(row *enrol.Row) phrase.Text {
	if row.ChainsToRoot {
		return phrase.New("leads to a root that you specified")
	}

	return phrase.New("NO CHAIN to a root; if you enrol it, no CA vouches for it and no CRL is checked")
}

// find returns the rows that a number, a prefix of a fingerprint or the word "proposed" names.
func (m signerMenu) find(name string) ([]*enrol.Row, error) {
	if name == "proposed" && !m.hasProposedSigner() {
		return nil, errors.New("none of these signers is proposed; choose them by number or fingerprint")
	}

	rows := slices.DeleteFunc(slices.Clone(m), func(row *enrol.Row) bool {
		switch {
		case name == "proposed":
			return !row.HasConsent
		case len(name) >= minFingerprintDigits:
			return !strings.HasPrefix(row.Certificate.Digest().String(), strings.ToLower(name))
		}

		return name != strconv.Itoa(row.Number)
	})
	if len(rows) == 0 {
		return nil, fmt.Errorf("no signer matches %.70q; enter a number from 1 to %d, or at least %d digits of a fingerprint",
			name, len(m), minFingerprintDigits)
	}

	return rows, nil
}

// mergeDuplicateRows returns one row for each anchor id. A certificate appears twice in the menu if
// only some of its samples name the authority. The first row then gains the grants of the second.
func mergeDuplicateRows(chosen []*enrol.Row) (rows []*enrol.Row) {
	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	for _, row := range chosen {
		i := slices.IndexFunc(rows, func(r *enrol.Row) bool {
			return r.ID == row.ID && r.Certificate.Digest() == row.Certificate.Digest()
		})
		if i < 0 {
			rows = append(rows, row)
			continue
		}

		first := rows[i]
		first.Types = union(first.Types, row.Types)
		first.Formats = union(first.Formats, row.Formats)
		first.Needs = slices.Concat(first.Needs, row.Needs)
		first.PositiveCoverage = first.PositiveCoverage || row.PositiveCoverage
	}

	return rows
}

// withNeededRows returns chosen, followed by their seal makers and CAs.
func withNeededRows(chosen []*enrol.Row) []*enrol.Row {
	rows := slices.Clone(chosen)
	for i := 0; i < len(rows); i++ {
		for _, needed := range rows[i].Needs {
			if !slices.Contains(rows, needed) {
				rows = append(rows, needed)
			}
		}
	}

	return rows
}

// reportFindings prints the warnings about the chosen rows. It fails if a chosen signer cannot
// be listed. A seal maker or CA that cannot be listed is only reported, because the user has no way
// to leave it out.
func reportFindings(w i18n.Printer, rows []*enrol.Row, plan *province.ImportPlan) error {
	var signerErrs []error
	for _, row := range rows {
		if row.Err != nil && row.Number > 0 {
			signerErrs = append(signerErrs, fmt.Errorf("signer %d cannot be enrolled; correct its credit code or leave it out: %w",
				row.Number, row.Err))
		}
	}

	if len(signerErrs) > 0 {
		return errors.Join(signerErrs...)
	}

	for _, row := range rows {
		if row.Err != nil {
			cli.PrintHangingIndent(w, 0, "warning: %q is not enrolled, so the files that need it will not be valid: %s",
				row.Name, row.Err)
		}
	}

	for _, result := range plan.Results {
		for _, warning := range slices.Concat(result.Notes, result.Warnings) {
			cli.PrintHangingIndent(w, 0, "warning: %q: %s", result.Anchor.Name, warning)
		}
	}

	return nil
}

// markManual removes the heartbeat interval from all chosen rows of the authorities that answer
// names. It changes nothing if it fails.
func (m signerMenu) markManual(chosen []*enrol.Row, answer string) error {
	isManual := map[string]bool{} // by credit code
	for _, item := range splitAnswer(answer) {
		rows, err := m.find(item)
		if err != nil {
			return err
		}

		for _, menuRow := range rows {
			i := slices.IndexFunc(chosen, func(r *enrol.Row) bool { return r.Number == menuRow.Number && isIssuer(r) })
			if i < 0 {
				return fmt.Errorf("signer %d is not one of the authorities that you have chosen", menuRow.Number)
			}

			isManual[chosen[i].Authority] = true
		}
	}

	for _, row := range chosen {
		if isManual[row.Authority] {
			row.HeartbeatInterval = 0
			row.PositiveCoverage = false
		}
	}

	return nil
}
