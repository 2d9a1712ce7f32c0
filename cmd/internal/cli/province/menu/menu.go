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
	EnrolFlag    = "enrol"
	ManualFlag   = "manual"
	RegisterFlag = "authorities"
)

// LongMenuRows is the number of entries above which a menu is hard to read.
const LongMenuRows = 20

// AddFlags adds the flags that answer the questions.
func AddFlags(c *cobra.Command) {
	c.Flags().String(EnrolFlag, "",
		`signers to enrol: numbers, ranges, fingerprints or "proposed"; append =CODE or =CODE=NAME to set the authority`)
	c.Flags().String(ManualFlag, "",
		"signers whose authorities manage statuses in the browser, without a connector (default: none)")
	c.Flags().String(RegisterFlag, "",
		"the province's register of credit codes and official names, as CSV; enrols the signers that match it, so it must not come from the store")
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

// NeedsAnswer reports whether a person at the terminal must still choose among the entries.
func (d *Dialog) NeedsAnswer() bool {
	return !d.Cmd.Flags().Changed(EnrolFlag) && d.Prompter.HasTerminal() && len(d.Menu.OpenEntries()) > 0
}

// ShowsEntries reports whether Print is useful. A long menu is not, once EnrolFlag has answered it.
// With a register, PrintLeftOut takes its place unless a person must answer.
func (d *Dialog) ShowsEntries() bool {
	if d.Menu.Register != nil {
		return d.NeedsAnswer()
	}

	return !d.Cmd.Flags().Changed(EnrolFlag) || len(d.Menu.Entries) <= LongMenuRows
}

// AskForSigners asks which entries to enrol, until check accepts the choice. A register is an answer too.
func (d *Dialog) AskForSigners(check func(*enrol.Choice) error) (choice *enrol.Choice, err error) {
	question := phrase.New("Which signers do you trust? Ask each authority to confirm its fingerprint, then enter their numbers.")
	if d.Menu.HasProposal() {
		question = phrase.New(`Which signers do you trust? Ask each authority to confirm its fingerprint, then enter their numbers, or "proposed".`)
	}

	if d.Menu.Register != nil {
		if !d.NeedsAnswer() && !d.Cmd.Flags().Changed(EnrolFlag) {
			choice = d.Menu.Choose(nil)
			return choice, check(choice)
		}

		question = phrase.New("The register does not choose these signers. Which do you trust? Have each owner confirm its fingerprint. Then enter the fingerprints of platforms and the numbers of other signers, or nothing.")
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
// any. Without ManualFlag, all of them will have one if there is a register or no terminal.
func (d *Dialog) AskForManual(choice *enrol.Choice) (hasManual bool, err error) {
	needsQuestion := d.Prompter.HasTerminal() && choice.HasNewAuthority() && d.Menu.Register == nil
	if !needsQuestion && !d.Cmd.Flags().Changed(ManualFlag) {
		return false, nil
	}

	question := phrase.New("Which of them will manage statuses in the browser instead of connecting a database? An officer must affirm each of their licences, which is then valid until it expires or is revoked. No licence of the other authorities is valid until their databases are connected. Enter the numbers, or nothing if all will connect a database.")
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

// Print prints the entries that the register does not choose. With a register, it prints only the first
// entry of each signer.
func (d *Dialog) Print(w i18n.Printer) {
	entries := d.Menu.OpenEntries()
	groups := slices.Collect(slices.Chunk(entries, 1))
	if d.Menu.Register != nil {
		groups = groupBySigner(entries)
	}

	for _, rows := range groups {
		row := rows[0]
		w.Printf("\n%d. %s\n", row.Number, titleOfSigner(rows))

		var t cli.Table
		d.addIdentity(&t, row)
		d.addChain(&t, row)
		d.addAdvice(&t, row)
		if len(rows) > 1 {
			t.AddField("  caution", describePlatform(rows))
		}

		t.Print(w)

		w.Printf("  %s\n", "SM3 "+row.Certificate.Digest().String())
		d.printFolderClaims(w, rows)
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
