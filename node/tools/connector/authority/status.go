package authority

import (
	"errors"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// A Status is what others may know about an authority, as of the end of its last step. It is immutable.
type Status struct {
	Name              string        // from the trust list; empty until it is loaded
	HeartbeatInterval time.Duration // 0 if there is none, or it is unknown

	Counts       parse.Counts // of the last comparison
	AcceptedRows int          // see state.Record.AcceptedRows
	Sent         int
	SentByStatus map[string]int // set by a dry run
	Reported     int            // the lines of the report
	Gaps         Gaps
	Hold         *limit.Hold
	IsStale      bool // the rows are older than the heartbeat interval
	IsListing    bool // some valid rows still wait for their listing

	SendErr       error // why the authority has not sent all that it should, or nil
	HasSent       bool  // an attempt has succeeded since the start
	HasDroppedOut bool  // the authority waits for a comparison after a failure
	HasLostRace   bool  // the last attempt has met another writer, and must be repeated

	// Cursor is where the next incremental read must start. It is zero if the authority cannot use one.
	Cursor    time.Time
	LogReadID uint64 // a later read of any authority's log has a higher ID

	NeedsReconcile     bool // the next round goes through the pending rows
	NeedsOneComparison bool // the authority is in order, except that it has missed or lost a comparison
	AwaitsRepair       bool // the authority needs a comparison after somebody has repaired something
	HasListingsToSend  bool
	LastListingTurn    time.Time

	pollNeed      PollNeed
	awaitsRows    bool
	confirmedCode string
	tableErr      error     // why the stored rows cannot keep licences valid, or nil
	intervalErr   error     // set if the authority has no heartbeat interval
	expiresAt     time.Time // when its last heartbeat becomes overdue; zero if no heartbeat is expected
}

// Status returns the status that the authority has published last.
func (a *Authority) Status() *Status { return a.status.Load() }

// CanPoll reports whether incremental reads can keep the authority's rows up to date.
func (s *Status) CanPoll() bool { return !s.Cursor.IsZero() }

// IsInRound reports whether the authority has begun a round that another pass would finish.
func (s *Status) IsInRound() bool { return s.HasLostRace || (s.awaitsRows && !s.HasDroppedOut) }

var errStaleRows = errors.New("the rows are older than the heartbeat interval; export the table again, or ask the operator for a longer interval")

var errStandbyBehind = errors.New("the rows are older than the heartbeat interval, because the database is a standby that has stopped following its primary; repair its replication, or read the primary")

var errHeartbeatOverdue = errors.New("the heartbeat is overdue, because no recent comparison has finished; if that lasts, check the speed of the database, the files and the link to the nodes")

// Failure returns why the authority cannot keep its licences valid, apart from a hold, or nil.
func (s *Status) Failure() error {
	switch {
	case s.SendErr != nil:
		return s.SendErr
	case s.tableErr != nil:
		return s.tableErr
	case !s.expiresAt.IsZero() && time.Now().After(s.expiresAt): // an authority that is stuck publishes nothing
		return errHeartbeatOverdue
	}

	return s.intervalErr
}

// publishStatus replaces the Status by one that describes the authority's present state. Only the owner of the mailbox
// may call it.
func (a *Authority) publishStatus() {
	isFailing := a.attempts.err != nil || a.table.comparisonErr != nil
	isMissingComparison := a.agenda.awaitsComparison || a.table.comparison == nil
	status := &Status{
		HeartbeatInterval: a.info.HeartbeatInterval(),

		AcceptedRows: a.store.AcceptedRows,
		Sent:         a.sender.SentCount(),
		SentByStatus: a.sender.SentByStatus(),
		Reported:     a.reportedCount,
		Gaps:         a.summary.gaps,
		Hold:         a.hold,
		IsStale:      a.isStale(),
		IsListing:    a.sender.HasBacklog(),

		SendErr:       a.sendFailure(),
		HasSent:       a.attempts.hasSent,
		HasDroppedOut: a.attempts.hasDroppedOut,
		HasLostRace:   a.attempts.lostRaces > 0,
		LogReadID:     a.agenda.logReadID,

		NeedsReconcile:     a.agenda.needsReconcile,
		NeedsOneComparison: a.agenda.requestsComparison || (isMissingComparison && !isFailing),
		AwaitsRepair:       isFailing || a.hold.MayEndWithRepair(),
		HasListingsToSend:  a.hasListingsToSend(),
		LastListingTurn:    a.turns.lastAt,

		pollNeed:      a.pollNeed(),
		awaitsRows:    a.agenda.awaitsRows,
		confirmedCode: a.confirmedCode,
		tableErr:      a.tableFailure(),
		expiresAt:     a.heartbeatExpiry(),
	}
	if a.info != nil {
		status.Name = a.info.Name
		status.intervalErr = a.info.CheckHeartbeatInterval()
	}

	if a.table.comparison != nil {
		status.Counts = a.table.comparison.counts
	}

	if a.table.canPoll() {
		status.Cursor = a.table.cursor
	}

	a.status.Store(status)
}

// sendFailure returns why the authority has not sent all that it should, or nil.
func (a *Authority) sendFailure() error {
	switch {
	case a.attempts.err != nil:
		return a.attempts.err
	case a.turns.err != nil:
		return a.turns.err
	case a.attempts.hasSent && a.info != nil && !a.canVouch():
		return a.info.CheckHeartbeatInterval()
	}

	return nil
}

// isStale reports whether the last comparison is too old for a heartbeat.
func (a *Authority) isStale() bool {
	comparison := a.table.comparison
	if comparison == nil || a.shared.IsDryRun {
		return false
	}

	interval := comparison.info.HeartbeatInterval()
	isOld := time.Since(comparison.AsOf) > interval || comparison.Standby == source.StandbyOfUnknownAge
	return interval != 0 && isOld
}

// tableFailure returns why the stored rows cannot keep licences valid, or nil.
func (a *Authority) tableFailure() error {
	if a.table.comparisonErr != nil {
		return a.table.comparisonErr
	}

	if !a.isStale() {
		return nil
	}

	switch standby := a.table.comparison.Standby; {
	case standby == source.StandbyBehind, standby == source.StandbyOfUnknownAge:
		return errStandbyBehind
	case !a.table.canPoll():
		return errStaleRows
	}

	return nil // polls keep the rows current; Status.Failure reports the overdue heartbeat
}

// heartbeatExpiry returns when the last heartbeat becomes overdue, or zero if no heartbeat is expected.
func (a *Authority) heartbeatExpiry() time.Time {
	interval := a.info.HeartbeatInterval()
	expectsHeartbeat := a.attempts.hasSent && !a.shared.IsDryRun && !a.hold.StopsHeartbeat()
	if interval == 0 || !expectsHeartbeat {
		return time.Time{}
	}

	return a.lastHeartbeatAt.Add(interval)
}
