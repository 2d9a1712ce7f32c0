package records

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// idleFlush is how often a node without verdicts saves a summary. The gap of a crash starts with
// the last one.
const idleFlush = 10 * time.Second

// Judged queues a record of a verdict without blocking. requester is the authority whose access
// token came with the request, or "". Verdicts without a proven issuer leave no record, because a
// forgery can name anyone.
func (m *Manager) Judged(v *verdict.Verdict, requester string) {
	if v.Issuer == nil || v.Subject.IsZero() {
		return
	}

	u := wire.UsageRecord{
		Time:             v.EvaluatedAt,
		VerifierProvince: m.cfg.Own,
		Requester:        requester,
		HomeProvince:     v.Issuer.Province,
		Authority:        v.Issuer.Authority,
		Subject:          v.Subject,
		Result:           results[v.Result],
	}
	if u.VerifierProvince == "" { // at a mirror: its home node sets the verifier, and would not believe a requester
		u.VerifierProvince = u.HomeProvince
		u.Requester = ""
	}

	if v.HasDisclosure() {
		u.Reasons = []string{disclosureTag}
	}

	for _, r := range v.Reasons[:min(len(v.Reasons), wire.MaxUsageReasons-len(u.Reasons))] {
		u.Reasons = append(u.Reasons, string(r.Code))
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	if len(m.pending) >= maxPending {
		m.lose(&u, lostQueue)
		return
	}

	m.pending = append(m.pending, u)
}

// disclosureTag is the first reason in the record of a verdict that disclosed the credential. No
// verdict has this reason.
const disclosureTag = "disclosed"

var results = map[verdict.Result]wire.UsageResult{
	verdict.Valid:         wire.UsageValid,
	verdict.Invalid:       wire.UsageInvalid,
	verdict.Indeterminate: wire.UsageIndeterminate,
}

// lose notes that a record cannot be written, by widening the period of loss for its home province.
// That takes constant memory however many records are lost. The caller holds mu.
func (m *Manager) lose(u *wire.UsageRecord, reason string) {
	l := loss{u.HomeProvince, gapNotWritten}
	m.losses[l] = m.losses[l].with(period{u.Time, u.Time})
	m.metrics.lose(reason, 1)
}

// noteChange makes the next flush save a summary.
func (m *Manager) noteChange() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.changed = true
}

// flush makes the queued records durable, together with gap records for the losses noted so far and
// a new summary. One sync covers all three, so a summary on disk never claims a period whose
// records or gaps are missing. It reports whether it succeeded.
//
// If the write fails, the records are dropped, because keeping them would let a broken disk exhaust
// memory. Their period stays in losses, where searches see it, until a later flush can write it as
// a gap.
func (m *Manager) flush(evenIfIdle bool) bool {
	m.flushing.Lock()
	defer m.flushing.Unlock()

	m.mu.Lock()
	if len(m.pending)+len(m.losses) == 0 && !m.changed && !evenIfIdle && time.Since(m.lastFlush) < idleFlush {
		m.mu.Unlock()
		return true
	}

	// A member's summary is replaced under the same lock that notes its loss, so the old one is
	// never forgotten without the gap.
	group := m.pending
	losses := maps.Clone(m.losses)
	next := saved{Own: m.nextSummary(), Others: maps.Clone(m.others)}
	m.pending = m.spare
	m.changed = false
	m.mu.Unlock()
	defer func() {
		clear(group)
		m.spare = group[:0]
	}()

	for i := range group {
		_, _ = rand.Read(group[i].ID[:]) // never fails: crypto/rand stops the program instead
	}

	// one would block all deliveries to its province
	good := slices.DeleteFunc(group, func(u wire.UsageRecord) bool { return u.Validate() != nil })
	m.metrics.lose(lostRefused, len(group)-len(good))
	err := m.add(append(m.gapsOf(losses), good...), row.Verdicts)
	if err == nil {
		next.Own.Oldest, err = m.measure()
	}

	if err == nil {
		m.lastFlush = time.Now()
		err = m.store.Save(savedName, next)
	}

	if err == nil {
		err = m.store.Sync()
	}

	if err == nil && len(good) > 0 {
		m.metrics.events.WithLabelValues(eventWritten).Add(float64(len(good)))
	} else if len(good) > 0 {
		m.cfg.Logger.Warn("records of use are lost; no verdict is affected", "records", len(good), "error", err)
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	if err != nil {
		for i := range good {
			m.lose(&good[i], lostDisk)
		}

		return false
	}

	m.own = next.Own
	maps.DeleteFunc(m.losses, func(l loss, p period) bool { return losses[l] == p })
	return true
}

// nextSummary returns a summary that lacks only Oldest. The caller holds mu.
func (m *Manager) nextSummary() summary {
	s := m.own
	s.Number = s.Number + 1
	s.Made = m.now()
	s.Since = m.since
	s.Database = m.cfg.Database != nil || len(m.moved.Days) > 0
	s.Next = s.Made.Add(-lateness)
	if time.Now().Before(m.leavingUntil) {
		s.Next = s.Made.Add(time.Until(m.leavingUntil))
	}

	return s
}

// add writes records as rows or into their queues. kind is that of those that stay here and are no
// gaps. A sync must follow.
func (m *Manager) add(uses []wire.UsageRecord, kind row.Kind) error {
	var rows, gaps []wire.UsageRecord
	queues := map[local.Queue][]wire.UsageRecord{}
	for _, u := range uses {
		switch mirror, _ := mirrorIn(&u); {
		case kind != row.Queries && u.HomeProvince != m.cfg.Own:
			q := local.Queue{Home: u.HomeProvince, Mirrors: mirror != ""}
			queues[q] = append(queues[q], u)
		case isGap(u):
			gaps = append(gaps, m.bounded(u))
		default:
			rows = append(rows, u)
		}
	}

	// A write that fails does not prevent the others.
	err := m.store.Write(row.Gaps, gaps, m.cfg.senderOf)
	rowsErr := m.store.Write(kind, rows, m.cfg.senderOf)
	if err == nil {
		err = rowsErr
	}

	for q, waiting := range queues {
		queueErr := m.store.Enqueue(q, waiting)
		if err == nil {
			err = queueErr
		}
	}

	return err
}

// addNow writes gaps durably.
func (m *Manager) addNow(gaps []wire.UsageRecord) error {
	err := m.add(gaps, row.Gaps)
	syncErr := m.store.Sync() // also after a failure, for the part that was written
	if err != nil {
		return err
	}

	return syncErr
}

// Receive implements federation.Records. It returns how many records it stored durably.
func (m *Manager) Receive(ctx context.Context, uses []wire.UsageRecord) (int, error) {
	return m.keep(ctx, uses, row.Verdicts, &m.verdicts, intakeShare)
}

// StoreQuery durably stores the records of a query. It returns how many it stored.
func (m *Manager) StoreQuery(uses []wire.UsageRecord) (int, error) {
	return m.keep(context.Background(), uses, row.Queries, &m.queries, intakeShare)
}

// keep durably stores records whose sender waits for the result, and returns how many it stored.
// Records outside the retention period are dropped. It fails with wire.ErrBusy, so that the sender
// keeps its copies, if the sender has used up its quota of MaxBytes/share, if this node is about to
// be removed, or if the store fails.
func (m *Manager) keep(ctx context.Context, uses []wire.UsageRecord, kind row.Kind, quota *intake, share int64) (int, error) {
	ctx, done, err := m.begin(ctx)
	if err != nil {
		return 0, err
	}
	defer done()

	// a wrong clock would take good records for misdated
	if m.Leaving() || (kind == row.Verdicts && m.cfg.ClockInDoubt()) {
		return 0, wire.ErrBusy
	}

	if !quota.admit(uses, m.cfg.senderOf, m.cfg.MaxBytes/share) {
		return 0, fmt.Errorf("%w: the province has exceeded its quota of records of use", wire.ErrBusy)
	}

	good, gaps := m.timely(uses)
	all := append(gaps, good...)
	if err := errors.Join(m.add(all, kind), m.store.Sync()); err != nil {
		return 0, errors.Join(wire.ErrBusy, err)
	}

	// The sender now deletes its copies. If this store is lost next, the members' gap must cover them.
	if own := m.summary(); slices.ContainsFunc(all, func(u wire.UsageRecord) bool { return u.Time < own.from(u.HomeProvince) }) {
		m.announce(ctx)
	}

	m.metrics.events.WithLabelValues(eventReceived).Add(float64(len(good)))
	return len(good), nil
}

// timely returns the records within the retention period. Those from the future were probably made
// in the last day, and leave a gap there.
func (m *Manager) timely(uses []wire.UsageRecord) (good, gaps []wire.UsageRecord) {
	now := m.now()
	since := m.start(row.Verdicts)
	misdated := map[[2]trust.Province]bool{}
	for _, u := range uses {
		switch route := [2]trust.Province{u.VerifierProvince, u.HomeProvince}; {
		case u.Time < since && (!isGap(u) || row.DayOf(u.Time).Last() < since):
		case u.Time <= now.Add(maxSkew):
			good = append(good, u)
		case !misdated[route]:
			misdated[route] = true
			gaps = append(
				gaps,
				m.gap(u.VerifierProvince, u.HomeProvince, period{now.Add(-24 * time.Hour), now.Add(maxSkew)}, gapMisdated)...,
			)
		}
	}

	return good, gaps
}
