package national

import (
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
)

func newShowChangesAction(ws *workspace) action {
	c := ws.cmd
	return action{"changes", 0, 1, "", ws.newNodeRequestRunner(func(args []string) (err error) {
		var province trust.Province
		if len(args) == 1 {
			if province, err = trust.ParseProvince(args[0]); err != nil {
				return err
			}
		}

		changes, err := cli.CallNode(ws.nodeAddresses, func(n *client.Client) (api.CountryChanges, error) {
			return n.CountryChanges(c.Context(), province)
		})
		if err != nil {
			return err
		}

		return cli.Emit(c, changes, func(w i18n.Printer) { printChanges(w, changes, province != "") })
	})}
}

// printChanges prints the warnings and then the history. The rows of an entry are printed only for
// a single member, because the rows of all 34 would fill many screens.
func printChanges(w i18n.Printer, changes api.CountryChanges, isSingleMember bool) {
	w.Printf("%s\n", displayText(w, changes.Summary))
	if len(changes.Behind) > 0 {
		cli.PrintHangingIndent(w, 0, "not fully examined yet: %s", joinProvinceCodes(changes.Behind))
	}

	for _, warning := range changes.Warnings {
		w.Printf("\n")
		if warning.Recent {
			w.Printf("WARNING about %s %s, noticed %s\n", warning.Province, displayText(w, warning.Name), warning.Time)
		} else {
			w.Printf("earlier warning about %s %s, noticed %s\n",
				warning.Province, displayText(w, warning.Name), warning.Time)
		}

		cli.PrintHangingIndent(w, 2, "%s", displayText(w, warning.Text))
		if warning.More > 0 {
			w.Printf("  additional warnings of this kind: %d\n", warning.More)
		}

		if previousHead := warning.Before; previousHead != nil {
			w.Printf("  introduced by trust list %d; the head before it is %.32s\n", warning.List, previousHead.Digest)
		} else if warning.List > 0 {
			w.Printf("  introduced by trust list %d\n", warning.List)
		}
	}

	for i, entry := range changes.History {
		if isSingleMember || i == 0 {
			w.Printf("\n")
		}

		// In English, the full time with its UTC equivalent would fill most of the line.
		timeText := w.Pick(w.FormatTime(entry.Time), entry.Time.Std().Local().Format("2006-01-02 15:04"))
		cli.PrintHangingIndent(w, 0, "%s  %s %s: %s",
			timeText, entry.Province, displayText(w, entry.Name), displayText(w, entry.Title))
		if isSingleMember {
			printHistoryEntry(w, entry)
		}
	}

	if changes.Dropped > 0 {
		w.Printf("\nolder lists that this node no longer describes: %d\n", changes.Dropped)
	}

	if !isSingleMember && len(changes.History) > 0 {
		w.Printf("\nSpecify a member's code to see its whole history, including the changes.\n")
	}
}

// printHistoryEntry prints the changes of one trust list, and counts the details.
func printHistoryEntry(w i18n.Printer, entry api.HistoryEntry) {
	if len(entry.Rows) == 0 {
		cli.PrintHangingIndent(w, 2, "only the dates of the list change")
	}

	detailCount := 0
	for _, row := range entry.Rows {
		detailCount += len(row.Details)
		if len(row.Changes) > 0 {
			printChangeRow(w, row)
		}
	}

	if detailCount > 0 {
		cli.PrintHangingIndent(w, 2, "digests, keys, peers and other details (shown with -o json): %d", detailCount)
	}

	if o := entry.Omitted; o != (api.OmittedChanges{}) {
		cli.PrintHangingIndent(w, 2, "too many to keep: %d dangerous changes, %d routine ones, %d details",
			o.Dangerous, o.Routine, o.Details)
	}
}

func printChangeRow(w i18n.Printer, row api.ChangeRow) {
	if row.Authority == "" {
		cli.PrintHangingIndent(w, 2, "the whole province")
	} else {
		cli.PrintHangingIndent(w, 2, "%s (%s)", row.Name, row.Authority)
	}

	for _, change := range row.Changes {
		text := displayText(w, change.Text)
		if change.Anchor != "" {
			text = w.Sprintf("anchor %s %s", change.Anchor, text)
		}

		if change.Danger != nil {
			text = w.Sprintf("DANGEROUS: %s: %s", displayText(w, *change.Danger), text)
		}

		cli.PrintHangingIndent(w, 4, "%s", text)
	}

	var typeNames []string
	for _, name := range row.Types {
		typeNames = append(typeNames, displayText(w, name))
	}

	if len(typeNames) > 0 {
		cli.PrintHangingIndent(w, 4, "its types: %s", strings.Join(typeNames, ", "))
	}

	if row.MoreTypes > 0 {
		cli.PrintHangingIndent(w, 4, "additional types: %d", row.MoreTypes)
	}
}
