package menu

import (
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// maxWarningsOfOneKind limits the warnings of an import that have the same wording, so that
// thousands of one kind do not hide the only one of another.
const maxWarningsOfOneKind = 10

// VisitWarnings calls visit with the notes and warnings of a plan, and returns how many it has omitted.
// With showAll, it omits none.
func VisitWarnings(plan *province.ImportPlan, showAll bool, visit func(*list.Anchor, phrase.Text)) (omittedCount int) {
	countsByWording := map[string]int{}
	for _, r := range plan.Results {
		for _, warning := range slices.Concat(r.Notes, r.Warnings) {
			countsByWording[warning.Format]++
			if countsByWording[warning.Format] > maxWarningsOfOneKind && !showAll {
				omittedCount++
				continue
			}

			visit(&r.Anchor, warning)
		}
	}

	return omittedCount
}

// PrintUnnamedTypes says how many of the types that a plan grants have no name in the catalogue.
func PrintUnnamedTypes(w i18n.Printer, plan *province.ImportPlan, catalogue national.Catalogue) {
	isUnnamed := map[string]bool{}
	for _, r := range plan.Results {
		for _, code := range r.Anchor.CredentialTypes {
			if r.ChangesDraft() && catalogue.Label(code) == code {
				isUnnamed[code] = true
			}
		}
	}

	if len(isUnnamed) > 0 {
		cli.PrintHangingIndent(w, 0,
			"types without a name: %d; clerks see their codes until the coordinator runs `hutong national types import FILE`",
			len(isUnnamed))
	}
}
