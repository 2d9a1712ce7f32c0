package source

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// A replayState says how far a PostgreSQL server is behind its primary.
type replayState struct {
	state        StandbyState
	lastCommitAt time.Time // by the primary's clock; set for StandbyBehind
}

// replayStatement returns whether the server may be behind, and when the last transaction that it has
// replayed was committed. That time alone says little, because it also stands still while the primary is
// idle. An ordinary account may call all these functions, but the last three fail or are NULL on a primary.
const replayStatement = `SELECT CASE
	WHEN NOT pg_is_in_recovery() THEN FALSE
	WHEN NOT EXISTS (SELECT 1 FROM pg_stat_wal_receiver) THEN TRUE
	ELSE pg_is_wal_replay_paused() OR pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn()
END, EXTRACT(EPOCH FROM pg_last_xact_replay_timestamp())`

// readReplayState sets p.replay. It must run inside the read's transaction, so that a connection pooler
// asks the server that will run the query. Some PostgreSQL derivatives refuse the statement. They get a new
// transaction, and are not asked again on this connection.
func (p *postgresConn) readReplayState(ctx context.Context) error {
	if p.replay.state == StandbyUndetectable {
		return nil
	}

	results, err := p.conn.Exec(ctx, replayStatement).ReadAll()
	if serverErr, ok := errors.AsType[*pgconn.PgError](err); ok && !isPassingFailure(serverErr) {
		p.replay = replayState{state: StandbyUndetectable}
		if err := p.conn.Exec(ctx, "ROLLBACK").Close(); err != nil {
			return err
		}

		return p.begin(ctx)
	}

	if err != nil {
		return err
	}

	p.replay = parseReplayState(results)
	return nil
}

// isPassingFailure reports whether an error concerns the moment and not the statement: a lost connection, a
// conflict with recovery, a lack of resources, or a cancellation.
func isPassingFailure(serverErr *pgconn.PgError) bool {
	switch serverErr.Code[:min(len(serverErr.Code), 2)] {
	case "08", "40", "53", "55", "57":
		return true
	}

	return false
}

func parseReplayState(results []*pgconn.Result) replayState {
	if len(results) != 1 || len(results[0].Rows) != 1 || len(results[0].Rows[0]) != 2 {
		return replayState{state: StandbyUndetectable}
	}

	row := results[0].Rows[0]
	if string(row[0]) != "t" {
		return replayState{state: StandbyNone}
	}

	seconds, err := strconv.ParseFloat(string(row[1]), 64)
	if err != nil { // NULL
		return replayState{state: StandbyOfUnknownAge}
	}

	return replayState{state: StandbyBehind, lastCommitAt: time.UnixMicro(int64(seconds * 1e6))}
}
