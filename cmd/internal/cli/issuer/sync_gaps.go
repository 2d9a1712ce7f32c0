package issuer

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/tasks"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust/phrase"
)

// maxPrintedTypes is the number of types without a grant that the result of a pass shows.
const maxPrintedTypes = 10

// failsForGaps reports whether licences that would be turned away change the exit code. Those of a scheduled run
// do not, because its authority cannot grant a type, and the operator has a task.
func (f *syncFlags) failsForGaps(outcome *connector.PassOutcome) bool {
	return f.DryRun && outcome.Gaps.TurnedAway > 0
}

// printTableGaps says how many licences would be turned away, if any, why, and who must act.
func printTableGaps(w i18n.Printer, gaps *connector.Gaps) {
	if gaps.TurnedAway == 0 {
		return
	}

	counts := map[string]int{tasks.CauseStray: gaps.Strays}
	maps.Copy(counts, gaps.Problems)
	for _, ungranted := range gaps.Ungranted {
		counts[tasks.CauseTypeNotGranted] += ungranted.Count
	}

	w.Printf("Licences in force: %d. At least %d would be turned away; seals are not checked.\n",
		gaps.InForce, gaps.TurnedAway)
	byCount := func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) }
	for _, name := range slices.SortedFunc(maps.Keys(counts), byCount) {
		cause, isKnown := tasks.ExplainCause(name)
		if !isKnown || counts[name] == 0 {
			continue
		}

		w.Printf("  %d: %s. Responsible: %s. %s\n",
			counts[name], phrase.Word(cause.Why), phrase.Word(cause.Who), phrase.Word(cause.Remedy))
		if name == tasks.CauseTypeNotGranted {
			printUngrantedTypes(w, gaps.Ungranted)
		}
	}
}

func printUngrantedTypes(w i18n.Printer, types []connector.UngrantedType) {
	for _, t := range types[:min(len(types), maxPrintedTypes)] {
		w.Printf("    %s: %d\n", strings.TrimSpace(t.Authority+" "+t.Type), t.Count)
	}

	if omitted := len(types) - maxPrintedTypes; omitted > 0 {
		w.Printf("    and %d more, which --json lists\n", omitted)
	}
}
