package province

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

type sheetImportOutput struct {
	Added     []string `json:"added"`     // ids of anchors
	Extended  []string `json:"extended"`  // ids of listed anchors that gained types or formats
	Unchanged int      `json:"unchanged"` // number of rows
	Declined  int      `json:"declined"`  // rows without consent
	Tokens    []string `json:"tokens"`    // codes of the authorities that get a new token
}

// importSheet imports either all rows that have consent or none of them, and then writes the
// profiles. If it is interrupted, running it again completes the import.
func (i *anchorImport) importSheet(c *cobra.Command, p *province.Province, content []byte) error {
	rows, declined, err := enrol.ReadSheet(content)
	if err != nil {
		return err
	}

	if len(rows) == 0 {
		return errors.New("no row has consent; enter yes in the consent column of each row that you want to import")
	}

	for _, r := range rows {
		r.Force = i.Force
	}

	if i.AllowSingle && p.NationalList != nil { // PlanImport reports a missing list
		enrol.AllowSingleSigners(p.TrustList, rows, declined)
	}

	now := cli.Now()
	stopWait := cli.ShowWait(c, phrase.New("checking %d rows against the draft", len(rows)))
	plan, err := enrol.PlanImport(p.TrustList, rows, now)
	stopWait()
	if err != nil {
		return err
	}

	if err := reportBadRows(cli.Stderr(c), rows); err != nil {
		var rowErrs []error
		for _, r := range rows {
			rowErrs = append(rowErrs, r.Err)
		}

		i.printImportAdvice(c, p, rowErrs...)
		return err
	}

	out := sheetImportOutput{Declined: len(declined)}
	for _, r := range plan.Results {
		switch {
		case r.IsNew:
			out.Added = append(out.Added, r.Anchor.ID)
		case r.ChangesDraft():
			out.Extended = append(out.Extended, r.Anchor.ID)
		default:
			out.Unchanged++
		}
	}

	if i.profileDir != "" {
		if out.Tokens, err = p.AuthoritiesWithoutToken(plan); err != nil {
			return err
		}

		// An authority without a heartbeat interval may still use commands or an export. But a token that
		// bypasses the second officer must not be created just in case.
		if p.TrustList.Draft.ApprovalAbove > 0 {
			out.Tokens = plan.WithoutBrowserOnly(out.Tokens)
		}
	}

	i.printPlan(cli.PreviewPrinter(c), p.NationalList.TypeCatalogue(), plan, &out)
	printDeclinedRows(cli.PreviewPrinter(c), declined)
	printNewSingleSigners(cli.PreviewPrinter(c), plan.Results)
	if out.Unchanged == len(plan.Results) && len(out.Tokens) == 0 {
		return cli.Emitf(c, out, "nothing to change\n")
	}

	if err := cli.Confirm(c, i.skipConfirm, "Import these changes?"); err != nil {
		return err
	}

	stopWait = cli.ShowWait(c, phrase.New("saving the draft"))
	err = plan.Save(now)
	stopWait()
	if err != nil {
		return err
	}

	display := cli.NewProgress(c)
	report := display.TrackItems(phrase.New("writing profiles"))
	err = p.CreateAuthorityProfiles(i.profileDir, out.Tokens, func(done int) {
		report(uint64(done), uint64(len(out.Tokens)))
	})
	display.Stop()
	if err != nil {
		return err
	}

	return cli.Emit(c, out, func(w i18n.Printer) {
		if len(out.Tokens) > 0 {
			w.Printf("Give each authority its profile from %s, then delete your copy, because it contains the token in plaintext.\n",
				i.profileDir)
			w.Printf("These profiles are for programs. To sign in to the console, each officer needs a token from `hutong province access add`.\n")
		}

		printPublishReminder(w, p)
	})
}

// printDeclinedRows names the first rows without consent, and says how to import them.
func printDeclinedRows(w i18n.Printer, rows []*enrol.Row) {
	if len(rows) == 0 {
		return
	}

	const maxShown = 10
	for _, r := range rows[:min(len(rows), maxShown)] {
		w.Printf("skipped row %d %.40q: no consent\n", r.Number, r.Name)
	}

	if len(rows) > maxShown {
		w.Printf("%s\n", phrase.New("and %d more", len(rows)-maxShown))
	}

	cli.PrintHangingIndent(w, 0,
		"To import a skipped row, check its remarks, enter yes in the consent column, and run this command again.")
}

// reportBadRows prints every row that has an Err, and fails if there is one.
func reportBadRows(w i18n.Printer, rows []*enrol.Row) error {
	badRowCount := 0
	for _, r := range rows {
		if r.Err != nil {
			badRowCount++
			w.Printf("row %d %.40q: %s\n", r.Number, r.Name, phrase.Message(r.Err.Error()))
		}
	}

	if badRowCount > 0 {
		return trust.Refuse(trust.Malformed,
			"invalid rows: %d of %d; nothing was imported; correct these rows, or remove their consent",
			badRowCount, len(rows))
	}

	return nil
}

// printPlan summarizes an import in a few lines, and then prints what needs attention: wider
// grants and warnings.
func (i *anchorImport) printPlan(
	w i18n.Printer,
	catalogue national.Catalogue,
	plan *province.ImportPlan,
	out *sheetImportOutput,
) {
	countsByRole := anchorCounts{}
	countsByType := anchorCounts{}
	countsByCRLHost := anchorCounts{}
	noHeartbeatCount := 0
	heartbeatCount := 0
	positiveCount := 0
	renewalCount := 0
	for _, r := range plan.Results {
		if !r.IsNew {
			continue
		}

		for _, role := range r.Anchor.Roles {
			countsByRole[string(role)]++
		}

		for _, t := range r.Anchor.CredentialTypes {
			countsByType[catalogue.Label(t)]++
		}

		for _, text := range r.Anchor.CRLs {
			address, _ := crladdress.Parse(text) // the plan has checked it
			countsByCRLHost[address.HostPort]++
		}

		if r.IsRenewal() { // the authority keeps its status terms
			renewalCount++
			continue
		}

		if r.Anchor.HasRole(list.RoleIssuer) && r.Anchor.StatusCoverage.Interval == 0 {
			noHeartbeatCount++
		} else if r.Anchor.HasRole(list.RoleIssuer) {
			heartbeatCount++
		}

		if r.Anchor.HasRole(list.RoleIssuer) && !r.Anchor.StatusCoverage.PositiveSince.IsZero() {
			positiveCount++
		}
	}

	var t cli.Table
	t.AddField("new anchors", countsByRole.summary())
	if renewalCount > 0 {
		t.AddField("renewals among them", renewalCount)
	}

	t.AddField("their types", countsByType.summary())
	t.AddField("their CRL servers", countsByCRLHost.summary())
	t.AddField("already listed", len(out.Extended)+out.Unchanged)
	t.AddField("rows without consent", out.Declined)
	t.AddField("new tokens", len(out.Tokens))
	t.Print(w)
	for _, r := range plan.Results {
		printChangesToListedAnchor(w, &r)
	}

	i.printWarnings(w, plan)
	if heartbeatCount > 0 {
		cli.PrintHangingIndent(w, 0,
			"new issuers with a heartbeat interval: %d; their licences are indeterminate unless their connectors are running; if an authority will work only in the browser, set its interval to 0 and clear positive",
			heartbeatCount)
	}

	if positiveCount > 0 {
		cli.PrintHangingIndent(w, 0,
			"new issuers with positive coverage: %d; a licence that the connector has not listed is indeterminate",
			positiveCount)
	}

	if noHeartbeatCount > 0 {
		cli.PrintHangingIndent(w, 0,
			"warning: new issuers without a heartbeat interval: %d; their licences count as valid even if their revocations do not arrive",
			noHeartbeatCount)
	}
}

// maxWarningsOfOneKind limits the warnings of an import that have the same wording, so that
// thousands of one kind do not hide the only one of another.
const maxWarningsOfOneKind = 10

func (i *anchorImport) printWarnings(w i18n.Printer, plan *province.ImportPlan) {
	countsByWording := map[string]int{}
	omittedCount := 0
	for _, r := range plan.Results {
		for _, warning := range slices.Concat(r.Notes, r.Warnings) {
			countsByWording[warning.Format]++
			if countsByWording[warning.Format] > maxWarningsOfOneKind && !i.showAll {
				omittedCount++
				continue
			}

			printImportWarning(w, &r.Anchor, warning)
		}
	}

	if omittedCount > 0 {
		w.Printf("warning: %d more warnings like these are not shown; pass --all to see them\n", omittedCount)
	}
}

// anchorCounts counts anchors by some property.
type anchorCounts map[string]int

// summary lists the rarest values first, because they are more likely to be mistakes.
func (c anchorCounts) summary() phrase.Text {
	const maxShown = 12
	values := slices.SortedFunc(maps.Keys(c), func(a, b string) int { return cmp.Or(c[a]-c[b], strings.Compare(a, b)) })
	if len(values) == 0 {
		return phrase.New("%d", 0)
	}

	var parts []phrase.Text
	for _, value := range values[:min(len(values), maxShown)] {
		parts = append(parts, phrase.New("%s (%d)", value, c[value]))
	}

	if len(values) > maxShown {
		parts = append(parts, phrase.New("and %d more", len(values)-maxShown))
	}

	return phrase.Join(parts...)
}
