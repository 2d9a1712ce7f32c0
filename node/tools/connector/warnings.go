package connector

import (
	"log/slog"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// A warnings logs each trouble with the source once.
type warnings struct {
	log              *slog.Logger
	isComparisonSlow bool
	standby          source.StandbyState
	slowPollCount    int
}

// checkComparison warns if a heartbeat may not last for two comparisons and the pause between them. interval is the
// shortest heartbeat interval, or 0.
func (w *warnings) checkComparison(run *comparison, interval time.Duration) {
	if run.waitedForLoads {
		return
	}

	duration := run.finishedAt.Sub(run.tableReadAt)
	isSlow := interval != 0 && duration > interval/4
	if isSlow && !w.isComparisonSlow {
		w.log.Warn("the table is too large for the heartbeat interval, so the heartbeat may become overdue; set an interval of at least four times the duration of a comparison",
			"comparison", duration.Round(time.Millisecond), "interval", interval)
	}

	w.isComparisonSlow = isSlow
}

// checkStandby logs a change in what is known about the age of the table.
func (w *warnings) checkStandby(state source.StandbyState) {
	if state == w.standby {
		return
	}

	w.standby = state
	switch state {
	case source.StandbyBehind, source.StandbyOfUnknownAge:
		w.log.Warn("the database is a standby that is not following its primary live, so its rows are only as recent as the last transaction that it has replayed; repair its replication, or read the primary; a standby that is fed from an archive works only while the primary commits something in every heartbeat interval")
	case source.StandbyUndetectable:
		w.log.Warn("the database does not say whether it is a standby, so its rows count as current; if it is one, monitor its replication")
	}
}

// slowPollsBeforeWarning is so high that a busy moment in the database causes no warning.
const slowPollsBeforeWarning = 60

// checkPoll warns once if incremental reads keep taking over half the poll interval.
func (w *warnings) checkPoll(duration, interval time.Duration) {
	hasWarned := w.slowPollCount == slowPollsBeforeWarning
	if hasWarned {
		return
	}

	if duration <= interval/2 {
		w.slowPollCount = 0
		return
	}

	w.slowPollCount++
	if w.slowPollCount == slowPollsBeforeWarning {
		w.log.Warn("polling for changes keeps the database busy; return a plain column as changed, and index both it and the column that names the licence or file",
			"duration", duration.Round(time.Millisecond), "interval", interval)
	}
}
