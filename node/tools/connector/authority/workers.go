package authority

import (
	"github.com/hutong-project/hutong/node/tools/connector/send"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
)

// maxShortJobRows is the number of rows that a job may process without making other authorities wait for long.
const maxShortJobRows = 10_000

// isLoading reports whether the authority is in its first load. Such a load may wait for a worker, because the
// authority has no heartbeat yet that could become overdue.
func (a *Authority) isLoading() bool {
	if a.info.HasHadHeartbeat() { // perhaps from the connector that this one replaces
		return false
	}

	awaitsFirstHeartbeat := a.info.HeartbeatInterval() != 0 && !a.store.HasSentHeartbeat
	return a.store.IsFirstLoad() || awaitsFirstHeartbeat
}

func firstLoadKind(rowCount int) workers.Kind {
	if rowCount > maxShortJobRows {
		return workers.LargeLoads
	}

	return workers.FirstLoads
}

// longWorkKind returns the workers for a job of the authority that would keep short jobs waiting.
func (a *Authority) longWorkKind() workers.Kind {
	if a.isLoading() {
		return firstLoadKind(a.table.shareSize)
	}

	return workers.Backlogs
}

// moveToSend moves j to the workers for as many rows as are pending.
func (a *Authority) moveToSend(j *workers.Job) {
	v := a.store.NewView()
	rowCount := v.CountRows(state.TablePending, maxShortJobRows+1)
	_ = v.Close() // reconcile would meet the same error

	if a.isLoading() || rowCount > maxShortJobRows { // after an outage, hundreds of first loads may be due at once
		j.MoveTo(a.longWorkKind())
	} else if rowCount > send.MaxRoutineRows {
		j.MoveTo(workers.Batches)
	}
}
