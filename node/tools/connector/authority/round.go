package authority

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"time"

	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/report"
	"github.com/hutong-project/hutong/node/tools/connector/send"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
	"github.com/hutong-project/hutong/trust"
)

// sendChanges sends the events that are missing from the log, and an issuer heartbeat if one is due. The copy of
// the table must allow that; see tableCopy.canSend.
func (a *Authority) sendChanges(ctx context.Context, j *workers.Job) error {
	if err := a.refreshConfirmedCode(); err != nil {
		return err
	}

	sourceHold, err := a.registerSource(ctx)
	if err != nil {
		return err
	}

	if a.holdsEverything(sourceHold) {
		a.hold = sourceHold
		a.agenda.needsReconcile = true
		return a.folder.RecordHold(sourceHold)
	}

	if a.agenda.needsReconcile || sourceHold != nil {
		a.moveToSend(j)
		if err := a.reconcileAndRefresh(ctx, sourceHold); err != nil {
			return err
		}
	}

	if a.table.comparison == nil { // meanwhile, the log was reset or received a correction
		return remote.ErrLogChanged
	}

	if err := a.sendHeartbeatIfDue(ctx); err != nil {
		return err
	}

	// Until a person confirms it, the source's name may belong to a different table.
	if sourceHold != nil && !a.shared.IsDryRun {
		return nil
	}

	return a.updateSummary()
}

// holdsEverything reports whether nothing at all may be sent until a person confirms the source's name. sourceHold is
// the result of registerSource, and may be nil.
func (a *Authority) holdsEverything(sourceHold *limit.Hold) bool {
	switch {
	case sourceHold == nil:
		return false
	case sourceHold.TakenOver:
		return true
	}

	return a.store.IsFirstLoad() && !a.shared.IsDryRun // a dry run shows what the person would confirm
}

// refreshConfirmedCode reads the code that a person has confirmed.
func (a *Authority) refreshConfirmedCode() error {
	code, err := a.folder.ConfirmedCode()
	if code != a.confirmedCode {
		a.confirmedCode = code
		a.agenda.needsReconcile = true
	}

	return err
}

func (a *Authority) newChecker() *limit.Checker {
	comparison := a.table.comparison
	return &limit.Checker{
		Store:         a.store,
		Table:         a.shared.Limits,
		ConfirmedCode: a.confirmedCode,
		Counts:        comparison.counts,
		OrphanCount:   comparison.orphanCount,
		Signs:         comparison.signs,
	}
}

// reconcileAndRefresh reconciles the pending rows, and adds what it has sent to the copy of the log.
func (a *Authority) reconcileAndRefresh(ctx context.Context, sourceHold *limit.Hold) error {
	prevSentCount := a.sender.SentCount()
	if err := a.reconcile(ctx, sourceHold); err != nil {
		return a.explainRefusal(ctx, err)
	}

	if a.sender.SentCount() == prevSentCount {
		return nil
	}

	_, err := a.refreshLogCopy(ctx)
	return err
}

// explainRefusal tells a real remote.ErrApprovalRequired from a lost race. The cluster checks a batch's number last,
// so an outdated batch may get that error too. It reads the log, and returns remote.ErrLogChanged if the log or the
// authority's details have changed. Any other err is returned as it is.
func (a *Authority) explainRefusal(ctx context.Context, err error) error {
	if !errors.Is(err, remote.ErrApprovalRequired) {
		return err
	}

	prevInfo := a.info
	hasLogChanged, readErr := a.refreshLogCopy(ctx)
	switch {
	case readErr != nil:
		return readErr
	case hasLogChanged, a.info != prevInfo:
		return remote.ErrLogChanged
	}

	return err
}

// reconcile sends the events for the pending rows that the limits have cleared, and rewrites the report.
// sourceHold may be nil.
func (a *Authority) reconcile(ctx context.Context, sourceHold *limit.Hold) (err error) {
	round := &send.Round{
		Authority: a.info,
		View:      a.store.NewView(),
		Now:       trust.TimeOf(time.Now()),
		CanVouch:  a.canVouch(),
	}
	defer func() { err = errors.Join(err, round.View.Close()) }()

	isFirstLoad := a.store.IsFirstLoad() // MassChange may end it
	checker := a.newChecker()
	if round.Hold, err = checker.MassChange(ctx, round.View, round.Now); err != nil {
		return err
	}

	if round.Hold != nil { // before its marks are sent
		if err := a.folder.RecordHold(round.Hold); err != nil {
			return err
		}
	}

	orphanHold, err := checker.Orphans()
	if err != nil {
		return err
	}

	receipt, reportedCount, err := a.sendAndReport(ctx, round)
	if err != nil {
		return err
	}

	hold, err := a.chooseHold(round.Hold, cmp.Or(sourceHold, orphanHold))
	if err != nil {
		return err
	}

	a.logRound(ctx, receipt, reportedCount, isFirstLoad)
	a.hold = hold
	a.reportedCount = reportedCount
	a.agenda.needsReconcile = hold.StopsHeartbeat()
	return nil
}

// logRound logs the events that a round has sent, and the size of the report if that has changed.
func (a *Authority) logRound(ctx context.Context, receipt send.Receipt, reportedCount int, isFirstLoad bool) {
	level := slog.LevelInfo
	if isFirstLoad {
		level = a.shared.FirstLoadLevel
	}

	if receipt.EventCount > 0 {
		a.log.Log(ctx, level, "appended status events to the log",
			"sent", receipt.EventCount, "batch", receipt.LastBatchNumber)
	}

	if reportedCount != a.reportedCount && reportedCount > 0 {
		a.log.Warn("the report lists rows that need attention", "rows", reportedCount, "file", a.folder.ReportPath())
	}
}

// sendAndReport sends the pending rows, and writes the report. That lists the held rows, and then the
// reconciled ones that have a problem.
func (a *Authority) sendAndReport(
	ctx context.Context,
	round *send.Round,
) (receipt send.Receipt, reportedCount int, err error) {
	round.OnRow = a.shared.TrackSending(func() int { return round.View.CountRows(state.TablePending, math.MaxInt) })
	reportedCount, err = a.folder.WriteReport(func(addLine report.LineFunc) (err error) {
		round.AddLine = addLine
		if receipt, err = a.sender.Pending(ctx, round); err != nil {
			return err
		}

		updatedView := a.store.NewView()
		for r := range updatedView.Rows(state.TableProblems) {
			addLine(r, r.Flaw)
		}

		return updatedView.Close()
	})

	if disk.IsFull(err) { // the database is on the same disk, and would fail next
		a.shared.DB.RecordFailure(err)
	}

	return receipt, reportedCount, err
}

// chooseHold returns the hold that a person should answer first, and records it. massChange has been recorded
// already. Either argument may be nil.
func (a *Authority) chooseHold(massChange, other *limit.Hold) (*limit.Hold, error) {
	switch {
	case massChange.StopsHeartbeat():
		return massChange, nil
	case other != nil:
		return other, a.folder.RecordHold(other)
	case massChange != nil:
		return massChange, nil
	}

	return nil, a.folder.ClearHold()
}
