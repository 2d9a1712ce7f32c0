// Package menu shows an enrol.Menu and reads the operator's answers, for `hutong pilot` and
// `hutong province enrol`. Package enrol decides what an answer enrols.
package menu

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// The flags that answer the questions.
const (
	EnrolFlag  = "enrol"
	ManualFlag = "manual"
)

// AddFlags adds EnrolFlag and ManualFlag.
func AddFlags(c *cobra.Command) {
	c.Flags().String(EnrolFlag, "",
		`signers to enrol: numbers, fingerprints or "proposed"; append =CODE or =CODE=NAME to set the authority`)
	c.Flags().String(ManualFlag, "",
		"signers whose authorities manage statuses in the browser, without a connector (default: none)")
}

// A Dialog asks about one menu. Cmd must have the flags of AddFlags.
type Dialog struct {
	Cmd      *cobra.Command
	Prompter *cli.Prompter
	Menu     *enrol.Menu
	// IsPilot is true if the national list will be fitted to the choice. The remarks about what that list
	// does not allow are then left out.
	IsPilot bool
}

// AskForSigners asks which entries to enrol, until check accepts the choice.
func (d *Dialog) AskForSigners(check func(*enrol.Choice) error) (choice *enrol.Choice, err error) {
	question := phrase.New("Which signers do you trust? Ask each authority to confirm its fingerprint, then enter their numbers.")
	if d.Menu.HasProposal() {
		question = phrase.New(`Which signers do you trust? Ask each authority to confirm its fingerprint, then enter their numbers, or "proposed".`)
	}

	form := &authorityForm{Dialog: d, answers: map[int]authorityAnswer{}}
	err = d.Prompter.Ask(EnrolFlag, question, func(answer string) error {
		picks, err := form.pickSigners(answer)
		if err != nil {
			return err
		}

		choice = d.Menu.Choose(picks)
		defer form.forgetRejectedAnswers(choice.Rows)

		return check(choice)
	})

	return choice, err
}

// AskForManual asks which new authorities will have no connector, and reports whether the answer named
// any. Without a terminal or ManualFlag, all of them will have one.
func (d *Dialog) AskForManual(choice *enrol.Choice) (hasManual bool, err error) {
	needsQuestion := d.Prompter.HasTerminal() && choice.HasNewAuthority()
	if !needsQuestion && !d.Cmd.Flags().Changed(ManualFlag) {
		return false, nil
	}

	question := phrase.New("Which of them will manage statuses in the browser instead of connecting a database? Their licences are valid until an officer revokes them, but an officer must first affirm each file that has no licence identifier. No licence of the other authorities is valid until their databases are connected. Enter the numbers, or nothing if all will connect a database.")
	err = d.Prompter.Ask(ManualFlag, question, func(answer string) error {
		names := cli.SplitAnswer(answer)
		hasManual = len(names) > 0
		return choice.MarkManual(names)
	})

	return hasManual, err
}

// PrintRejectedRows warns about the rows that came with the choice, but cannot be imported.
func PrintRejectedRows(w i18n.Printer, choice *enrol.Choice) {
	for _, row := range choice.Rows {
		if row.Err != nil {
			cli.PrintHangingIndent(w, 0, "warning: %q is not enrolled, so the files that need it will not be valid: %s",
				row.Name, row.Err)
		}
	}
}

// Title returns the name under which the menu shows a row.
func Title(row *enrol.Row) string {
	return i18n.Printable(cmp.Or(row.Name, review.DisplaySubject(row.Certificate)))
}

// Print prints the entries of the menu.
func (d *Dialog) Print(w i18n.Printer) {
	for _, row := range d.Menu.Entries {
		w.Printf("\n%d. %s\n", row.Number, Title(row))

		var t cli.Table
		d.addIdentity(&t, row)
		d.addChain(&t, row)
		d.addAdvice(&t, row)
		t.Print(w)

		w.Printf("  %s\n", "SM3 "+row.Certificate.Digest().String())
	}

	w.Printf("\n")
}

// addIdentity adds who the signer is, and what choosing it would grant.
func (d *Dialog) addIdentity(t *cli.Table, row *enrol.Row) {
	if !d.IsPilot {
		t.AddField("  change", describeChange(row))
	}

	t.AddField("  subject", i18n.Printable(review.DisplaySubject(row.Certificate)))
	switch {
	case !row.IsIssuer():
		t.AddField("  role", describeRole(row.Roles[0]))
	case row.Authority != "" && (row.IsListed || row.IsCodeInCertificate()):
		t.AddField("  credit code", row.Authority)
	case row.Authority != "":
		t.AddField("  credit code", phrase.New("%s, which the certificate does not state", row.Authority))
	case row.HasOpenAuthority():
		t.AddField("  credit code", phrase.New("not stated; you will need it to enrol this signer"))
	}

	samples := fmt.Sprint(row.SampleCount)
	if grants := slices.Concat(row.Formats, row.Types); len(grants) > 0 {
		samples += " (" + strings.Join(grants, " ") + ")"
	}

	t.AddField("  samples", samples)
}

func describeChange(row *enrol.Row) phrase.Text {
	switch {
	case row.GainsChain:
		return phrase.New("anchor %s now has a chain, and stops being a single signer", row.ID)
	case row.IsListed:
		return phrase.New("changes anchor %s", row.ID)
	case row.Renews == "":
		return phrase.New("adds a new anchor")
	case !row.HasConsent:
		return phrase.New("resembles %s, whose terms it would get", row.Renews)
	case row.KeepsKey():
		return phrase.New("renews %s with the same key", row.Renews)
	}

	return phrase.New("renews %s with a new key", row.Renews)
}

func describeRole(role list.Role) phrase.Text {
	if role == list.RoleTimestamp {
		return phrase.New("timestamping service")
	}

	return phrase.New("%s", phrase.TermOf("anchor", role))
}

// addChain adds who vouches for the signer, and the seal makers that come with it.
func (d *Dialog) addChain(t *cli.Table, row *enrol.Row) {
	t.AddField("  certified by", i18n.Printable(row.Certificate.IssuerText))
	t.AddField("  chain", d.describeChain(row))
	if row.ChainsToRoot { // nodes fetch no CRL for a single signer
		for _, address := range row.CRLAddresses {
			t.AddRow("  CRL", address)
		}
	}

	for _, needed := range row.Needs {
		if needed.Number > 0 && slices.Contains(needed.Roles, list.RoleSealMaker) {
			name := phrase.New("%s", i18n.Printable(needed.Name))
			t.AddField("  its seal maker", phrase.Join(name, d.describeChain(needed)))
			t.AddRow("", "SM3 "+needed.Certificate.Digest().String()[:2*enrol.MinFingerprintDigits]+"…")
		}
	}
}

func (d *Dialog) describeChain(row *enrol.Row) phrase.Text {
	switch {
	case row.IsSingleSigner() && row.ChainsToRoot:
		return phrase.New("NO CHAIN to a root; it is listed as a single signer")
	case row.ChainsToRoot && d.IsPilot:
		return phrase.New("leads to a root that you specified")
	case row.ChainsToRoot:
		return phrase.New("leads to the national list")
	case !d.Menu.CanChoose(row):
		return phrase.New("NO CHAIN to a root, so it cannot be chosen")
	}

	return phrase.New("NO CHAIN to a root; if you enrol it, no CA vouches for it and no CRL is checked")
}

// addAdvice adds what speaks against the signer, or for it.
func (d *Dialog) addAdvice(t *cli.Table, row *enrol.Row) {
	for _, remark := range row.Remarks {
		isCaution := slices.ContainsFunc(row.Cautions, func(c phrase.Text) bool { return c.Format == remark.Format })
		if isCaution {
			t.AddField("  caution", remark)
		} else if !d.IsPilot {
			t.AddField("  remark", remark)
		}
	}

	switch {
	case !row.HasConsent:
	case row.HasOpenAuthority():
		t.AddField("  proposed", phrase.New("a CA has certified it as this state organ"))
	case row.IsIssuer() && !row.IsListed && !row.IsCodeInCertificate():
		t.AddField("  proposed",
			phrase.New("only its name and CA link it to the listed seal, so confirm the fingerprint with the authority"))
	default:
		t.AddField("  proposed", phrase.New("no check has found a reason against it"))
	}
}
