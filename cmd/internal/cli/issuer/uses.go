package issuer

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
)

func issuerUses() *cobra.Command {
	var q api.UsesRequest
	c := cli.Command("uses (FILE | CODE | IDENTIFIER)", nil,
		"Show the issuer or holder where and when a credential was verified; ask a node of its province")
	which := addCredentialFlags(c)
	cli.TimeFlag(c, &q.From, "from", "earliest time, such as 2026-11-22T08:00:00Z (default: the oldest record)")
	cli.TimeFlag(c, &q.Until, "until", "latest time (default: now)")
	c.Flags().Uint64Var(&q.Limit, "limit", 100, "maximum number of records, newest first: 1 to 1024")
	c.Flags().StringVar(&q.Before, "before", "", "continue from the cursor that an earlier call printed")
	return cli.WithNode(c, "the access token", func(n *client.Client, token string, args []string) (err error) {
		if err := which.read(c, args); err != nil {
			return err
		}

		if q.Province, err = which.resolve(nil); err != nil {
			return err
		}

		q.Handle = which.handle
		q.Identifier = which.identifier
		uses, err := n.Uses(c.Context(), token, q)
		if err != nil {
			return err
		}

		return cli.Emit(c, uses, func(w i18n.Printer) { printUses(w, uses) })
	})
}

var gapCauses = map[string]string{
	"crash":         "a node crashed",
	"not-written":   "a node could not write them",
	"not-delivered": "they could not be delivered",
	"misdated":      "they were dated in the future",
	"evicted":       "they were removed for lack of space",
	"lost":          "a node or the database lost them",
	"unavailable":   "no responding store has them",
}

func printUses(w i18n.Printer, uses api.Uses) {
	var rows cli.Table
	for _, u := range uses.Uses {
		if u.Query != "" {
			rows.AddRow(
				u.Time,
				u.Province,
				u.Requester,
				phrase.New("%s: %s", u.Operation, phrase.Word(u.Outcome)),
				phrase.New("query %s, legal basis %s", u.Query, u.LegalBasis),
				u.Purpose,
			)
			continue
		}

		var why []string
		if u.Mirror != "" {
			why = append(why, w.Sprintf("reported by mirror %s", u.Mirror))
		}

		if u.Disclosed {
			why = append(why, w.Sprintf("content disclosed"))
		}

		for _, r := range u.Reasons {
			why = append(why, strings.TrimSpace(r.Code+" "+w.Pick(r.ZH, "")))
		}

		rows.AddRow(u.Time, u.Province, u.Requester, cli.ResultWord(u.Result), strings.Join(why, ", "))
	}

	rows.Print(w)
	if len(uses.Uses)+len(uses.Gaps) == 0 {
		w.Printf("no uses since %s\n", uses.Since)
	}

	for _, g := range uses.Gaps {
		cause := phrase.Word(cmp.Or(gapCauses[g.Cause], g.Cause))
		if g.Province == "" {
			w.Printf("incomplete: records from %s to %s may be missing: %s\n", g.From, g.Until, cause)
		} else {
			w.Printf("incomplete: records of checks in %s from %s to %s may be missing: %s\n",
				g.Province, g.From, g.Until, cause)
		}
	}

	if len(uses.Missing) > 0 {
		w.Printf("incomplete: %s did not respond; try again later\n", strings.Join(uses.Missing, ", "))
	}

	if uses.Next != "" {
		w.Printf("there may be more: --before %s\n", uses.Next)
	}
}
