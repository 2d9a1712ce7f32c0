package operate

import (
	"cmp"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/trust/phrase"
)

func clusterRecords() *cobra.Command {
	var wait bool
	c := cli.Command("records --node URL", cobra.NoArgs, "Show how a node keeps the records of use, or follow their move to PostgreSQL")
	c.Long = `To move the records to PostgreSQL, set records.postgres on all nodes and restart them one by one. Each node then moves its
own records. --wait shows the progress of one node and ends when the database has them.`
	c.Flags().BoolVar(&wait, "wait", false, "wait until PostgreSQL has the records of this node")
	return cli.WithNode(c, cli.OperatorToken, func(n *client.Client, token string, _ []string) error {
		for shown := 0; ; {
			state, err := n.Records(c.Context(), token)
			switch {
			case err != nil:
				return err
			case wait && !state.Database:
				return errors.New("records.postgres is not set on this node")
			case state.DatabaseError != "":
				return cmp.Or[error](cli.Emit(c, state, func(w words.Printer) { printRecords(w, state) }), cli.ResultError(cli.ExitCouldNotRun))
			case !wait || state.DaysToMove == 0:
				return cli.Emit(c, state, func(w words.Printer) { printRecords(w, state) })
			case state.DaysToMove != shown:
				shown = state.DaysToMove
				cli.Stderr(c).Printf("days that PostgreSQL lacks: %d\n", shown)
			}
			if err := delay.Sleep(c.Context(), time.Second); err != nil {
				return err
			}
		}
	})
}

func printRecords(w words.Printer, s api.RecordsState) {
	w.Printf("records of use on this node: %d of %d MiB, kept for %d days, those of questions for %d\n", s.Bytes>>20, s.MaxBytes>>20, s.KeepDays, s.KeepQuestionsDays)
	if s.RoomDays > 0 {
		w.Printf("at the present rate there is room for %d days of records of use\n", s.RoomDays)
	}
	if s.DatabaseError != "" {
		w.Printf("PostgreSQL fails: %s\n", phrase.Message(s.DatabaseError))
	} else if s.Database {
		w.Printf("days that PostgreSQL lacks: %d\n", s.DaysToMove)
	}
}
