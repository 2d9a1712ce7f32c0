package connector

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// A tenant is the half of a Connector that belongs to one authority: its token, its copies of the
// log and of its rows, its holds, its report and its heartbeat.
//
// Polls and comparisons reach a tenant in any order, and leave out one that is busy. So the tenant itself
// decides what it may do with a snapshot, by the snapshot's id; see canStorePoll and canSend.
type tenant struct {
	connector *Connector
	cfg       *Config
	log       *slog.Logger
	code      string // the authority's code in a store; otherwise empty
	dir       string // for the report and the confirmation codes

	tokens      atomic.Pointer[[]string] // never empty
	status      atomic.Pointer[tenantStatus]
	routedRows  atomic.Int64 // the tenant's rows in the last snapshot of a store's whole table
	isComparing atomic.Bool  // a comparison is waiting for the tenant or working on it

	// busy is the lock for the remaining fields, and for writes to the store. A job holds it during its
	// requests, so only another job of this tenant may wait for it.
	busy      chan struct{}
	token     string // the one of tokens that is in use
	store     *store
	authority *authorityInfo // nil until it is loaded from the node

	lastComparison *readResult // without its rows; nil if the tenant must start with a comparison
	comparisonErr  error       // why a comparison after lastComparison has failed, or nil
	nextReadSince  time.Time   // the cursor: where the next incremental read must start
	latestChangeAt int64       // see readResult.latestChangeAt
	misnamedCount  int         // the sum of readResult.misnamedCount since the last comparison
	needsReconcile bool        // something has changed that may let a pending row be sent
	confirmedCode  string      // the code that a person has confirmed, or ""

	storedSnapshotID      uint64 // the snapshot that was stored last; a comparison may lower it
	minSnapshotToSend     uint64 // see canSend
	minComparisonSnapshot uint64 // see discardComparisons
	logReadID             uint64 // a later read of any tenant's log has a higher id

	isDue              bool  // the next poll must read the log
	awaitsRows         bool  // a poll has read the log, so the tenant sends after the next incremental read
	awaitsComparison   bool  // the tenant has not stored the comparison that started last
	requestsComparison bool  // see finishPoll
	hasDroppedOut      bool  // the tenant has failed in a way that a retry is unlikely to fix
	hasSent            bool  // sendChanges has succeeded since the start
	err                error // why the last attempt to send has failed, or nil

	backlog backlog

	lastHeartbeatAt   time.Time
	outcome           PassOutcome
	totalSent         int
	sentByStatus      map[string]int // see PassOutcome.Statuses
	undatedRowsLogged bool           // see warnAboutUndatedRows
}

// AuthorityDir returns the directory for the report and the confirmation codes of a store's authority.
func AuthorityDir(stateDir, authority string) string { return filepath.Join(stateDir, authority) }

// openTenant loads the state of an authority. code is as in tenant. The caller must set the tokens.
func (c *Connector) openTenant(code string) (*tenant, error) {
	t := &tenant{
		connector:      c,
		cfg:            &c.cfg,
		log:            c.cfg.Log,
		code:           code,
		dir:            c.cfg.StateDir,
		busy:           make(chan struct{}, 1),
		needsReconcile: true,
	}
	if c.cfg.DryRun {
		t.sentByStatus = map[string]int{}
	}

	prefix := ""
	if code != "" {
		prefix = code + "/"
		t.log = c.cfg.Log.With("authority", code)
		t.dir = AuthorityDir(c.cfg.StateDir, code)
	}

	if err := os.MkdirAll(t.dir, 0o700); err != nil {
		return nil, err
	}

	// Skip confirmedCodeFile, which another process may be writing.
	for _, name := range []string{ReportFile, DryRunReportFile, heldCodesFile} {
		atomicfile.RemoveTemporary(filepath.Join(t.dir, name))
	}

	var err error
	if t.store, err = c.db.openStore(prefix, c.cfg.SourceName); err != nil {
		return nil, err
	}

	// All its rows would seem deleted.
	if storedName := t.store.Source; storedName != "" && storedName != c.cfg.SourceName {
		return nil, fmt.Errorf("%s belongs to the source %s; specify that name with --source, or a different directory with --state",
			c.cfg.StateDir, storedName)
	}

	if err := t.store.migrate(); err != nil {
		return nil, err
	}

	if c.tableBudget != nil {
		c.tableBudget.addStoredMarks(t.store.Marks)
	}

	t.publishStatus()
	return t, nil
}

func (t *tenant) lock() { t.busy <- struct{}{} }

func (t *tenant) tryLock() bool {
	select {
	case t.busy <- struct{}{}:
		return true
	default:
		return false
	}
}

func (t *tenant) unlock() {
	t.publishStatus()
	<-t.busy
}

// unlockUnchanged is unlock for a caller that has changed nothing in the status.
func (t *tenant) unlockUnchanged() { <-t.busy }

func (t *tenant) reportPath() string { return t.connector.ReportPath(t.code) }

// isFirstLoad reports whether the tenant has never accepted a table with rows.
func (t *tenant) isFirstLoad() bool { return t.store.Rows == 0 }

// isLoading reports whether the tenant is in its authority's first load. Such a load may wait for a worker,
// because the authority has no heartbeat yet that could become overdue.
func (t *tenant) isLoading() bool {
	if t.authority.hasHadHeartbeat() { // perhaps from the connector that this one replaces
		return false
	}

	awaitsFirstHeartbeat := t.authority.heartbeatInterval() != 0 && !t.store.HasSentHeartbeat
	return t.isFirstLoad() || awaitsFirstHeartbeat
}

// canPoll reports whether incremental reads can keep the tenant's copy of the table up to date.
func (t *tenant) canPoll() bool {
	return t.lastComparison != nil && t.lastComparison.SupportsIncremental
}

// canSend reports whether the copy of the table is recent enough to send events from.
//
// Its snapshot must have begun after the last read of the log. Otherwise a second connector could have sent
// a newer status in between, and this one would take its own older row for a change and undo that status.
// An old copy of the log is harmless, because the node then refuses the batch's number. The snapshot must
// also not be older than a poll that has brought new rows.
func (t *tenant) canSend() bool { return t.storedSnapshotID >= t.minSnapshotToSend }

// discardComparisons makes the tenant wait for a comparison that has not started yet, because the earlier
// ones rest on something that has changed.
func (t *tenant) discardComparisons() {
	t.lastComparison = nil
	t.minComparisonSnapshot = t.connector.nextSnapshotID()
}

// finishAttempt records the result of an attempt to bring the log up to date.
//
// After a failure of the node or the source, the next poll tries again, so that a short outage delays no
// revocation for long. After any other failure, the tenant drops out until the next comparison.
func (t *tenant) finishAttempt(err error) {
	hasLostRace := errors.Is(err, errLogChanged)
	t.awaitsRows = false
	t.isDue = hasLostRace || isTransient(err)
	if hasLostRace && t.connector.skipsBusyTenants {
		return // the next poll or comparison repeats the attempt
	}

	if errors.Is(err, ErrApprovalRequired) {
		t.preferNextToken() // this one may be a person's
	}

	hasDroppedOut := err != nil && !t.isDue
	if t.connector.isStore() {
		t.logStateChange(err, hasDroppedOut)
	}

	t.hasDroppedOut = hasDroppedOut
	t.hasSent = t.hasSent || err == nil
	t.err = err
}

// logStateChange logs that a store's tenant has started or stopped failing, unless that concerns all tenants.
func (t *tenant) logStateChange(err error, hasDroppedOut bool) {
	hadFailed := t.err != nil && !isTransient(t.err) && !errors.Is(t.err, errLogChanged)
	switch {
	case hasDroppedOut && (!hadFailed || t.err.Error() != err.Error()):
		t.log.Error(failureMessage, "error", err)
	case hadFailed && err == nil:
		t.log.Info("the authority no longer fails")
	}
}

// maxShortJobRows is the number of rows that a job may process without making other tenants wait for long.
const maxShortJobRows = 10_000

// maxRoutineRows is the number of rows that every authority may send at once without filling a slow link for long.
const maxRoutineRows = 100

// choosePoolToSend moves j to the workers for as many rows as reconcile has to go through.
func (t *tenant) choosePoolToSend(j *job) {
	v := t.store.newView()
	rowCount := v.countRows(tablePending, maxShortJobRows+1)
	_ = v.close() // reconcile would meet the same error

	if t.isLoading() || rowCount > maxShortJobRows { // after an outage, hundreds of first loads may be due at once
		j.startLongWork(t)
	} else if rowCount > maxRoutineRows {
		j.moveTo(t.connector.pools.batches)
	}
}

// sendChanges sends the events that are missing from the log, and an issuer heartbeat if one is due.
//
// The heartbeat promises that no licence passes which the table showed as not valid at a certain
// time. It is withheld during a Hold that is not contained, and after a failed comparison. Its time
// is that of the last comparison of the whole table, because an incremental read cannot make that
// promise.
func (t *tenant) sendChanges(ctx context.Context, j *job) error {
	if err := t.refreshConfirmedCode(); err != nil {
		return err
	}

	sourceHold, err := t.registerSource(ctx)
	if err != nil {
		return err
	}

	isFirstLoad := t.isFirstLoad() && !t.cfg.DryRun // a dry run shows what the person would confirm
	if sourceHold != nil && (isFirstLoad || sourceHold.TakenOver) {
		t.outcome.Hold = sourceHold
		t.needsReconcile = true
		return t.recordHold(sourceHold)
	}

	if t.needsReconcile || sourceHold != nil {
		t.choosePoolToSend(j)
		if err := t.reconcileAndRefresh(ctx, sourceHold); err != nil {
			return err
		}
	}

	if t.lastComparison == nil { // meanwhile, the log was reset or received a correction
		return errLogChanged
	}

	// A later incremental read misses deleted rows, late commits and updates that do not touch the
	// time of change.
	asOf := t.lastComparison.AsOf
	heartbeatDue := asOf.Sub(t.lastHeartbeatAt) >= min(time.Minute, t.authority.heartbeatInterval()/4)
	if !t.maySendHeartbeat() || !heartbeatDue {
		return nil
	}

	return t.sendAndRecordHeartbeat(ctx, asOf)
}

// canVouch reports whether the tenant may make licences valid. Without a heartbeat interval, they would
// stay valid after the connector had stopped. A dry run shows what it would send with an interval.
func (t *tenant) canVouch() bool { return t.authority.heartbeatInterval() != 0 || t.cfg.DryRun }

// maySendHeartbeat reports whether the last comparison can keep the authority's licences valid.
func (t *tenant) maySendHeartbeat() bool {
	if t.cfg.DryRun || !t.canVouch() || t.lastComparison == nil {
		return false
	}

	if t.lastComparison.Standby == source.StandbyOfUnknownAge {
		return false
	}

	return !t.outcome.Hold.stopsHeartbeat() && t.comparisonErr == nil
}

// reconcileAndRefresh reconciles the pending rows, and adds what it has sent to the copy of the log.
func (t *tenant) reconcileAndRefresh(ctx context.Context, sourceHold *Hold) error {
	prevTotalSent := t.totalSent
	if err := t.reconcile(ctx, sourceHold); err != nil {
		return err
	}

	if t.totalSent == prevTotalSent {
		return nil
	}

	_, err := t.refreshLogCopy(ctx)
	return err
}

// applyComparison makes the result of a comparison the basis of what the connector sends.
func (t *tenant) applyComparison(ctx context.Context, comparison *readResult) error {
	t.lastComparison = nil // until the whole result is stored
	if t.isFirstLoad() && len(comparison.unmappedWords) > 0 {
		return newUnmappedStatusError(comparison)
	}

	if err := t.storePendingRows(ctx, comparison, true); err != nil {
		return err
	}

	t.warnAboutUndatedRows(comparison)
	t.backlog.restart(comparison.hasBacklog)
	if t.outcome.Hold != nil { // the expiry date of a held row may have passed
		t.needsReconcile = true
	}

	// An empty table gets a pass of its own, which applyMassChangeLimit holds.
	if s := t.store; comparison.rowCount > 0 && s.Emptied != 0 {
		s.Emptied = 0
		t.needsReconcile = true
	} else if comparison.rowCount == 0 && s.Emptied == 0 {
		s.Pass++
		s.Emptied = s.Pass
		t.needsReconcile = true
	}

	comparison.rows = nil
	t.lastComparison = comparison
	t.latestChangeAt = comparison.latestChangeAt
	t.comparisonErr = nil
	t.misnamedCount = 0
	return nil
}

// warnAboutUndatedRows logs once that a service has found rows without an expiry date. A single run prints
// their number instead.
func (t *tenant) warnAboutUndatedRows(comparison *readResult) {
	if comparison.undatedCount == 0 || t.undatedRowsLogged || !t.connector.isService {
		return
	}

	t.undatedRowsLogged = true
	t.log.Warn("some valid rows have no expiry date, so their files are valid only if they state one; if an empty value means permanent, make the query return 长期",
		"rows", comparison.undatedCount)
}
