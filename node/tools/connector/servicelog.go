package connector

import (
	"log/slog"

	"github.com/hutong-project/hutong/node/tools/connector/authority"
)

// A serviceLog logs what changes from one pass of Run to the next.
type serviceLog struct {
	log         *slog.Logger
	isReady     bool   // the last pass has succeeded
	lastFailure string // the error that was logged last; empty once a pass succeeds
	storeCounts StoreCounts
	hasUndated  map[string]bool // the codes of the authorities whose rows without a date have been logged
}

func newServiceLog(log *slog.Logger) *serviceLog {
	return &serviceLog{log: log, hasUndated: map[string]bool{}}
}

// recordPass logs a failure once, until it changes or ends, and logs ReadyMessage whenever a pass succeeds for the
// first time since the start or a failure.
func (l *serviceLog) recordPass(m *members, outcome *PassOutcome, err error) {
	for _, a := range m.authorities {
		l.recordUndatedRows(a)
	}

	switch {
	case err != nil && err.Error() != l.lastFailure:
		l.lastFailure = err.Error()
		l.log.Error(authority.FailureMessage, "error", err)
	case err == nil && !l.isReady:
		l.lastFailure = ""
		l.log.Info(ReadyMessage, "rows", outcome.Rows)
	}

	l.isReady = err == nil
	if outcome.Store != nil {
		l.recordStore(outcome.Store.StoreCounts)
	}
}

// recordUndatedRows logs once that an authority has rows without an expiry date. A single run prints their
// number instead.
func (l *serviceLog) recordUndatedRows(a *authority.Authority) {
	count := a.Status().Counts.Undated
	if count == 0 || l.hasUndated[a.Code()] {
		return
	}

	l.hasUndated[a.Code()] = true
	a.Log().Warn("some valid rows have no expiry date, so their files are valid only if they state one; if an empty value means permanent, make the query return 长期",
		"rows", count)
}

// recordStore logs the counts if they have changed. They change at every pass while some authorities are loading, so
// then only a change in the number of failing ones is logged.
func (l *serviceLog) recordStore(counts StoreCounts) {
	isStillLoading := counts.Loading > 0 && l.storeCounts.Loading > 0
	isOnlyProgress := isStillLoading && counts.Failing == l.storeCounts.Failing
	if counts == l.storeCounts || isOnlyProgress {
		return
	}

	l.storeCounts = counts
	l.log.Info("the state of the authorities has changed",
		"upToDate", counts.UpToDate, "waiting", counts.Waiting, "failing", counts.Failing, "loading", counts.Loading,
		"strayRows", counts.StrayRows, "validStrays", counts.ValidStrays)
}
