package national

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/ops/words"
	"github.com/hutong-project/hutong/trust/phrase"
)

func nationalCounts() *cobra.Command {
	var p client.Period
	c := cli.Command("counts --node URL", cobra.NoArgs, "Show who verified whose licences, and how often they failed")
	c.Flags().IntVar(&p.Days, "days", 0, "number of days, at most 35 (default 7)")
	c.Flags().StringVar(&p.Until, "until", "", "last day, such as 2026-12-27 (default: the newest whose reports are due)")
	c.Flags().BoolVar(&p.Today, "today", false, "show the running day of the node's own cluster")
	csv := c.Flags().Bool("csv", false, "print all rows of the daily reports as CSV")
	for _, other := range []string{"days", "until", "csv"} {
		c.MarkFlagsMutuallyExclusive("today", other)
	}
	return cli.WithNode(c, cli.OperatorToken, func(n *client.Client, token string, _ []string) error {
		if *csv {
			_, err := n.CountsCSV(c.Context(), token, p, c.OutOrStdout())
			return err
		}
		all, err := n.Counts(c.Context(), token, p)
		if err != nil {
			return err
		}
		return cli.Emit(c, all, func(w words.Printer) { printCounts(w, all) })
	})
}

// The matrix is printed in blocks of countsColumns.
const countsColumns = 4

// A countsColumn is a heading, and what it shows of each verifier.
type countsColumn struct {
	heading any
	of      func(api.CountsMember) api.Tally
}

func printCounts(w words.Printer, all api.Counts) {
	cli.Indented(w, 0, "%s", say(w, all.Summary))
	for _, s := range all.Warnings {
		cli.Hanging(w, 2, "! %s", say(w, s))
	}
	if !slices.ContainsFunc(all.Members, func(m api.CountsMember) bool { return m.Reported > 0 }) {
		return
	}
	name := func(m api.CountsMember) string {
		return cli.Cut(say(w, api.Sentence{ZH: m.NameZH, EN: m.NameEN}), nameColumns)
	}
	columns := []countsColumn{{phrase.New("all licences"), func(m api.CountsMember) api.Tally { return m.Total }}}
	for _, home := range all.Members {
		of := func(m api.CountsMember) api.Tally {
			if i := slices.IndexFunc(m.Cells, func(c api.CountsCell) bool { return c.Home == home.Code }); i >= 0 {
				return m.Cells[i].Tally
			}
			return api.Tally{}
		}
		if slices.ContainsFunc(all.Members, func(m api.CountsMember) bool { return of(m).Checks > 0 }) {
			columns = append(columns, countsColumn{name(home), of})
		}
	}
	for block := range slices.Chunk(columns, countsColumns) {
		table, headings := cli.Table{Unwrapped: true}, []any{phrase.New("verifier")}
		for _, column := range block {
			headings = append(headings, column.heading)
		}
		table.Row(headings...)
		for _, m := range all.Members {
			if m.Host != "" || all.Running && m.Reported == 0 {
				continue
			}
			cells := []any{name(m)}
			for _, column := range block {
				cells = append(cells, countsCell(m, column.of(m)))
			}
			table.Row(cells...)
		}
		w.Printf("\n")
		table.Print(w)
	}
	w.Printf("\nA column is the issuing member. A cell is checks/failed.\n")
	if !all.Running {
		w.Printf("? is no report, - is fewer than 10 a day, + is some results withheld.\n")
	}
}

func countsCell(m api.CountsMember, t api.Tally) string {
	switch {
	case m.Reported == 0:
		return "?"
	case t.Checks == 0:
		return "-"
	case t.Merged > 0:
		return fmt.Sprintf("%d/%d+", t.Checks, t.Failed)
	}
	return fmt.Sprintf("%d/%d", t.Checks, t.Failed)
}
