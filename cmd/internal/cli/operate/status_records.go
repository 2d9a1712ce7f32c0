package operate

import (
	"errors"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
)

// showRecords shows how one node stores its records. With --wait, it follows their migration until
// all of them are in PostgreSQL.
func (r *statusRunner) showRecords(n *client.Client) error {
	token, err := r.readToken()
	if err != nil {
		return err
	}

	for lastShownDaysToMove, deadline := 0, time.Now().Add(r.maxWait); ; {
		state, err := n.UsageRecordsState(r.cmd.Context(), token)
		emitState := func() error { return cli.Emit(r.cmd, state, func(w i18n.Printer) { printRecords(w, state) }) }
		switch {
		case err != nil:
			return err
		case r.maxWait > 0 && !state.Database:
			return errors.New("records.postgres is not set on this node")
		case state.DatabaseError != "":
			if err := emitState(); err != nil {
				return err
			}

			return cli.ExitCodeError(cli.ExitCouldNotRun)
		case r.maxWait <= 0 || state.DaysToMove == 0:
			return emitState()
		case time.Now().After(deadline):
			if err := emitState(); err != nil {
				return err
			}

			return errors.New("the records are still being moved; run the command again with a longer --wait")
		case state.DaysToMove != lastShownDaysToMove:
			lastShownDaysToMove = state.DaysToMove
			cli.Stderr(r.cmd).Printf("days not yet moved to PostgreSQL: %d\n", lastShownDaysToMove)
		}

		if err := delay.Sleep(r.cmd.Context(), time.Second); err != nil {
			return err
		}
	}
}

func printRecords(w i18n.Printer, s api.RecordsState) {
	w.Printf("usage records on this node: %d of %d MiB, kept for %d days (query records for %d)\n",
		s.Bytes>>20, s.MaxBytes>>20, s.KeepDays, s.KeepQueriesDays)
	if s.CapacityDays > 0 {
		w.Printf("at the current rate there is room for %d days of usage records\n", s.CapacityDays)
	}

	if s.DatabaseError != "" {
		w.Printf("PostgreSQL error: %s\n", phrase.Message(s.DatabaseError))
	} else if s.Database {
		w.Printf("days not yet moved to PostgreSQL: %d\n", s.DaysToMove)
	}
}
