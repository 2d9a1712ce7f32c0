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

// backgroundStep bounds how long Run holds a snapshot, and how long a request waits for it.
const backgroundStep = budget.Second / 10

// Run continues the scans that requests have left unfinished, until ctx ends. It takes turns with the
// requests and pauses as they do, so both together get a quarter of one core. It returns nil.
func (m *Maker) Run(ctx context.Context) error {
	for {
		select {
		case <-m.wake:
		case <-ctx.Done():
			return nil
		}

		select {
		case m.turn <- struct{}{}:
			m.continueScan(ctx)
		case <-ctx.Done():
			return nil
		}
	}
}

// continueScan does one step of the first unfinished scan, and passes the turn on.
func (m *Maker) continueScan(ctx context.Context) {
	defer m.pause(time.Now())

	if len(m.unfinished) == 0 {
		return
	}

	code := m.unfinished[0]
	m.unfinished = m.unfinished[1:]
	m.wakeRun() // for the others

	r := m.cfg.Source.ReadTx()
	defer r.Close()

	published := r.PublishedView().Provinces[code]
	if published == nil || !published.HasUsableList() {
		return // the next request for the province resumes the scan
	}

	_, err := m.advance(r, published, budget.New(backgroundStep, ctx.Done()))
	if err != nil && !errors.Is(err, budget.ErrExhausted) {
		m.cfg.Logger.Warn("cannot read a status log for offline packs", "province", code, "error", err)
	}
}

// advance does one step of a province's scan, and returns the scan even with an error. After
// budget.ErrSpent, it leaves the rest to Run.
func (m *Maker) advance(r *state.ReadTx, published *registry.Province, b *budget.Budget) (*scan, error) {
	code := published.Code
	if m.scans[code] == nil {
		m.scans[code] = newScan()
	}

	s := step{
		scan:      m.scans[code],
		tx:        r,
		applied:   r.View.Provinces[code],
		published: published.List,
		now:       m.now(r.View),
		budget:    b,
	}
	err := s.advance()
	if errors.Is(err, budget.ErrExhausted) && !slices.Contains(m.unfinished, code) {
		m.unfinished = append(m.unfinished, code)
		m.wakeRun()
	}

	return s.scan, err
}

func (m *Maker) wakeRun() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}
