package source

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// A replayState says how far a PostgreSQL server is behind its primary.
type replayState struct {
	state        StandbyState
	lastCommitAt time.Time // by the primary's clock; set for StandbyBehind
}

// A replayReporter is a connection that asks its server for the replayState before each query.
type replayReporter interface {
	lastReplayState() replayState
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
	if serverErr, ok := errors.AsType[*pgconn.PgError](err); ok && !isPassingFailure(serverErr.Code) {
		p.replay = replayState{state: StandbyUndetectable}
		if err := p.conn.Exec(ctx, "ROLLBACK").Close(); err != nil {
			return err
		}

		return p.begin(ctx)
	}

	if err != nil {
		return err
	}

	var row [][]byte
	if len(results) == 1 && len(results[0].Rows) == 1 {
		row = results[0].Rows[0]
	}

	p.replay = parseReplayState(row)
	return nil
}

// readReplayState sets j.replay if the driver is PostgreSQL's. A reader exits after any error, so if the server
// refuses the statement, j gets a new reader, and no later reader asks again.
func (j *jdbcConn) readReplayState(ctx context.Context) error {
	if !strings.HasPrefix(j.dialer.address, "jdbc:postgresql:") {
		return nil
	}

	j.replay = replayState{state: StandbyUndetectable}
	if j.dialer.isReplayStatementRefused.Load() {
		return nil
	}

	ignoreHeader := func([]resultColumn) error { return nil }
	err := j.runStatement(ctx, replayStatement, ignoreHeader, func(row [][]byte) error {
		j.replay = parseReplayState(row)
		return nil
	})
	if queryErr, ok := errors.AsType[*jdbcQueryError](err); ok && !isPassingFailure(queryErr.sqlState) {
		j.dialer.isReplayStatementRefused.Store(true)
		return j.replaceReader(ctx)
	}

	return err
}

// isPassingFailure reports whether an error concerns the moment and not the statement: a lost connection, a
// conflict with recovery, a lack of resources, a cancellation, or a driver's own error without an SQLSTATE.
func isPassingFailure(sqlState string) bool {
	switch sqlState[:min(len(sqlState), 2)] {
	case "", "08", "40", "53", "55", "57":
		return true
	}

	return false
}

// parseReplayState parses the result of replayStatement.
func parseReplayState(row [][]byte) replayState {
	if len(row) != 2 {
		return replayState{state: StandbyUndetectable}
	}

	if mayBeBehind, _ := strconv.ParseBool(string(row[0])); !mayBeBehind { // NULL counts as false
		return replayState{state: StandbyNone}
	}

	seconds, err := strconv.ParseFloat(string(row[1]), 64)
	if err != nil { // NULL
		return replayState{state: StandbyOfUnknownAge}
	}

	return replayState{state: StandbyBehind, lastCommitAt: time.UnixMicro(int64(seconds * 1e6))}
}
