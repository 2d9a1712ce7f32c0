package menu

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// ReadRegister returns the register that RegisterFlag names, or nil without that flag. It warns about
// each row that chooses nothing.
func ReadRegister(c *cobra.Command) (*enrol.Register, error) {
	flag := c.Flag(RegisterFlag)
	if !flag.Changed {
		return nil, nil
	}

	path := flag.Value.String()
	file, err := userfile.Read(path, userfile.MaxSheetBytes)
	if err != nil {
		return nil, err
	}

	register, err := enrol.ReadRegister(path, file)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}

	w := cli.PreviewPrinter(c)
	w.Printf("authorities in the register: %d\n", register.Count())
	for _, err := range register.Unused {
		cli.PrintHangingIndent(w, 0, "warning: %s", err)
	}

	return register, nil
}

// groupBySigner returns the rows of each certificate and role, in the order of their first rows. A
// platform has a row for each of its authorities.
func groupBySigner(rows []*enrol.Row) (groups [][]*enrol.Row) {
	type signer struct {
		certificate trust.Digest
		isIssuer    bool
	}

	positions := map[signer]int{}
	for _, row := range rows {
		key := signer{row.Certificate.Digest(), row.IsIssuer()}
		if _, isSeen := positions[key]; !isSeen {
			positions[key] = len(groups)
			groups = append(groups, nil)
		}

		groups[positions[key]] = append(groups[positions[key]], row)
	}

	return groups
}

// maxNamedAuthorities is the number of examples of authorities without a signer.
const maxNamedAuthorities = 5

// PrintLeftOut lists each signer that a choice with a register leaves out, and says why. It also names the
// register's authorities that have no signer.
func (d *Dialog) PrintLeftOut(w i18n.Printer, choice *enrol.Choice) {
	if names := choice.AuthoritiesWithoutSigner(); len(names) > 0 {
		cli.PrintHangingIndent(w, 0, "Authorities in the register without an enrolled signer: %d, such as %s",
			len(names), strings.Join(names[:min(len(names), maxNamedAuthorities)], " "))
	}

	groups := groupBySigner(choice.LeftOut())
	if len(groups) == 0 {
		return
	}

	w.Printf("Signers left out: %d\n", len(groups))
	for _, rows := range groups {
		row := rows[0]
		sampleCount := 0
		for _, r := range rows {
			sampleCount += r.SampleCount
		}

		fingerprint := row.Certificate.Digest().String()[:enrol.MinFingerprintDigits]
		w.Printf("  %d. %.40q, SM3 %s\n", row.Number, titleOfSigner(rows), fingerprint)
		cli.PrintHangingIndent(w, 4, "samples: %d; %s", sampleCount, d.explainLeftOut(rows))
		d.printFolderClaims(w, rows)
	}

	cli.PrintIndented(w, 0,
		"Their licences will be turned away. Anybody who can write to the store can plant a file, so have the owner confirm a fingerprint before you pass it to `hutong province enrol` with --enrol.")
}

// explainLeftOut gives the first reason why the register has not chosen the rows of one signer.
func (d *Dialog) explainLeftOut(rows []*enrol.Row) phrase.Text {
	row := rows[0]
	isRegistered := func(r *enrol.Row) bool { return d.Menu.Register.NameOf(r.Authority) != "" }
	isUnidentified := row.HasOpenAuthority() && !row.IsRegistered
	switch {
	case len(d.folderClaims(rows)) == len(rows):
		return phrase.New("its files name no authority")
	case row.Err != nil:
		return phrase.New("%s", row.Err)
	case !row.ChainsToRoot:
		return phrase.New("no chain leads to a national root")
	case isUnidentified && !slices.ContainsFunc(rows, isRegistered):
		return phrase.New("its samples belong to no authority in the register")
	case isUnidentified && len(rows) > 1:
		return describePlatform(rows)
	case isUnidentified:
		return phrase.New("its certificate has neither the certified code nor exactly the name of %q",
			d.Menu.Register.NameOf(row.Authority))
	case len(row.Remarks) > 0:
		return row.Remarks[0]
	}

	return phrase.New("no chosen signer needs it")
}

// titleOfSigner returns the name of the certificate that rows share. The name of a row may be an authority's.
func titleOfSigner(rows []*enrol.Row) string {
	if len(rows) == 1 {
		return Title(rows[0])
	}

	return i18n.Printable(rows[0].Certificate.DisplayName())
}

// describePlatform counts the authorities for which one signer has samples. A renewal also has rows for others.
func describePlatform(rows []*enrol.Row) phrase.Text {
	count := 0
	for _, row := range rows {
		if row.SampleCount > 0 {
			count++
		}
	}

	return phrase.New("it has sealed for %d authorities, as a platform would", count)
}

// folderClaims returns the number and the authority's name of each row of one signer that its fingerprint does not
// choose, although that authority is registered.
func (d *Dialog) folderClaims(rows []*enrol.Row) (claims []string) {
	for _, row := range rows {
		name := d.Menu.Register.NameOf(row.Authority)
		isOpen := row.HasOpenAuthority() && row.ChainsToRoot && !row.IsRegistered
		if isOpen && row.IsClaimedOnlyByFolder && name != "" {
			claims = append(claims, fmt.Sprint(row.Number, " ", name))
		}
	}

	return claims
}

func (d *Dialog) printFolderClaims(w i18n.Printer, rows []*enrol.Row) {
	if claims := d.folderClaims(rows); len(claims) > 0 {
		cli.PrintIndented(w, 4,
			"Only the table says that it seals for these authorities. If one denies that, correct its rows. For those that confirm it, give their numbers with the fingerprint: %s",
			strings.Join(claims, "; "))
	}
}
