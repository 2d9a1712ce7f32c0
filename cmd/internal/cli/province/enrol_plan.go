package province

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/province/menu"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// printPlan summarizes an import in a few lines, and then prints what needs attention: wider
// grants, warnings and single signers.
func (e *enrolCommand) printPlan(w i18n.Printer, plan *province.ImportPlan) {
	catalogue := e.keyDir.NationalList.TypeCatalogue()
	countsByRole := anchorCounts{}
	countsByType := anchorCounts{}
	countsByCRLHost := anchorCounts{}
	noHeartbeatCount := 0
	heartbeatCount := 0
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
	}

	var t cli.Table
	t.AddField("new anchors", countsByRole.summary())
	if renewalCount > 0 {
		t.AddField("renewals among them", renewalCount)
	}

	t.AddField("their types", countsByType.summary())
	t.AddField("their CRL servers", countsByCRLHost.summary())
	t.AddField("already listed", len(plan.Results)-len(e.out.Added))
	t.AddField("new tokens", len(e.out.Tokens))
	t.Print(w)
	for _, r := range plan.Results {
		printChangesToListedAnchor(w, &r)
	}

	e.printWarnings(w, plan)
	if heartbeatCount > 0 {
		cli.PrintHangingIndent(w, 0,
			"new issuers with a heartbeat interval: %d; their licences are indeterminate until their connectors have listed them; if an authority will work only in the browser, name it with --manual, or set its interval to 0 in the spreadsheet",
			heartbeatCount)
	}

	if noHeartbeatCount > 0 {
		cli.PrintHangingIndent(w, 0,
			"new issuers without a heartbeat interval: %d; their licences are indeterminate until their officers have affirmed them, in the console or with `hutong issuer affirm`, and then stay valid until they expire or an officer revokes them",
			noHeartbeatCount)
	}

	menu.PrintUnnamedTypes(w, plan, catalogue)
	printNewSingleSigners(w, plan.Results)
}

func (e *enrolCommand) printWarnings(w i18n.Printer, plan *province.ImportPlan) {
	printWarning := func(anchor *list.Anchor, warning phrase.Text) { printImportWarning(w, anchor, warning) }
	omittedCount := menu.VisitWarnings(plan, e.publishFlags.opts.ShowAllChanges, printWarning)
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

// printNewSingleSigners prints the fingerprint of every certificate for which the province starts to
// vouch.
func printNewSingleSigners(w i18n.Printer, results []province.ImportResult) {
	results = slices.DeleteFunc(slices.Clone(results), func(r province.ImportResult) bool {
		return !r.BecomesSingleSigner()
	})
	if len(results) == 0 {
		return
	}

	cli.PrintHangingIndent(w, 0,
		"DANGEROUS: new single signers: %d. Look for their CAs first, because no CRL is checked for a single signer. Anybody can make such a certificate, so have each authority confirm its fingerprint:",
		len(results))
	for _, r := range results {
		w.Printf("  %s %s\n    %s\n", r.Anchor.ID, r.Anchor.Name, "SM3 "+sm3.Sum(r.Anchor.Certificate).String())
	}
}
