package packs

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/registry"
)

// backgroundStepBudget bounds how long Run holds a snapshot, and how long a request waits for it.
const backgroundStepBudget = budget.Second / 10

// Run continues the scans that requests have left unfinished, until ctx is done. It takes turns
// with the requests and pauses as they do, so both together get a quarter of one core. It returns
// nil.
func (m *Maker) Run(ctx context.Context) error {
	for {
		select {
		case <-m.wakeCh:
		case <-ctx.Done():
			return nil
		}

		select {
		case m.turnCh <- struct{}{}:
			m.continueScan(ctx)
		case <-ctx.Done():
			return nil
		}
	}
}

// continueScan does one step of the first unfinished scan, and passes the turn on.
func (m *Maker) continueScan(ctx context.Context) {
	defer m.releaseTurnAfterPause(time.Now())

	if len(m.unfinishedScans) == 0 {
		return
	}

	province := m.unfinishedScans[0]
	m.unfinishedScans = m.unfinishedScans[1:]
	m.wakeRun() // for the remaining scans

	tx := m.cfg.Source.ReadTx()
	defer tx.Close()

	publishedState := tx.PublishedView().Provinces[province]
	if publishedState == nil || !publishedState.HasUsableList() {
		return // the next request for the province resumes the scan
	}

	_, err := m.advanceScan(tx, publishedState, budget.New(backgroundStepBudget, ctx.Done()))
	if err != nil && !errors.Is(err, budget.ErrExhausted) {
		m.cfg.Logger.Warn("cannot read a status log for offline packs", "province", province, "error", err)
	}
}

// advanceScan does one step of a province's scan, and returns the scan even with an error. After
// budget.ErrExhausted, it leaves the rest to Run.
func (m *Maker) advanceScan(tx *state.ReadTx, publishedState *registry.Province, b *budget.Budget) (*logScan, error) {
	province := publishedState.Code
	if m.scans[province] == nil {
		m.scans[province] = newLogScan()
	}

	step := scanStep{
		logScan:       m.scans[province],
		tx:            tx,
		appliedState:  tx.View.Provinces[province],
		publishedList: publishedState.List,
		now:           m.now(tx.View),
		budget:        b,
	}
	err := step.advance()
	if errors.Is(err, budget.ErrExhausted) && !slices.Contains(m.unfinishedScans, province) {
		m.unfinishedScans = append(m.unfinishedScans, province)
		m.wakeRun()
	}

	return step.logScan, err
}

func (m *Maker) wakeRun() {
	select {
	case m.wakeCh <- struct{}{}:
	default:
	}
}
