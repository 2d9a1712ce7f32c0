package records

import (
	"cmp"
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

// idleFlush is how often a node without verdicts saves a summary. The gap of a crash starts with the last one.
const idleFlush = 10 * time.Second

// Judged queues a record of a verdict without blocking. requester is the authority whose access token came with the request, or "".
// Verdicts without a proven issuer leave no record, because a forgery can name anyone.
func (k *Manager) Judged(v *verdict.Verdict, requester string) {
	if v.Issuer == nil || v.Subject.IsZero() {
		return
	}
	u := wire.Use{
		Time: v.EvaluatedAt, Verifier: k.cfg.Own, Requester: requester, Home: v.Issuer.Province, Authority: v.Issuer.Authority,
		Subject: v.Subject, Result: results[v.Result],
	}
	if u.Verifier == "" { // at a mirror: its home node sets the verifier, and would not believe a requester
		u.Verifier, u.Requester = u.Home, ""
	}
	if v.Disclosed() {
		u.Reasons = []string{disclosureTag}
	}
	for _, r := range v.Reasons[:min(len(v.Reasons), wire.MaxUseReasons-len(u.Reasons))] {
		u.Reasons = append(u.Reasons, string(r.Code))
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.pending) >= maxPending {
		k.lose(&u, lostQueue)
		return
	}
	k.pending = append(k.pending, u)
}

// disclosureTag is the first reason in the record of a verdict that disclosed the credential. No verdict has this reason.
const disclosureTag = "disclosed"

var results = map[verdict.Result]wire.UseResult{
	verdict.Valid: wire.UseValid, verdict.Invalid: wire.UseInvalid, verdict.Indeterminate: wire.UseIndeterminate,
}

// lose notes that a record cannot be written, by widening the period of loss for its home province. That takes constant memory
// however many records are lost. The caller holds mu.
func (k *Manager) lose(u *wire.Use, reason string) {
	l := loss{u.Home, gapNotWritten}
	k.losses[l] = k.losses[l].with(period{u.Time, u.Time})
	k.metrics.lose(reason, 1)
}

// noteChange makes the next flush save a summary.
func (k *Manager) noteChange() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.changed = true
}

// flush makes the queued records durable, together with gap records for the losses noted so far and a new summary. One sync
// covers all three, so a summary on disk never claims a period whose records or gaps are missing. It reports whether it
// succeeded.
//
// If the write fails, the records are dropped, because keeping them would let a broken disk exhaust memory. Their period stays in
// losses, where searches see it, until a later flush can write it as a gap.
func (k *Manager) flush(evenIfIdle bool) bool {
	k.flushing.Lock()
	defer k.flushing.Unlock()
	k.mu.Lock()
	if len(k.pending)+len(k.losses) == 0 && !k.changed && !evenIfIdle && time.Since(k.lastFlush) < idleFlush {
		k.mu.Unlock()
		return true
	}
	// A member's summary is replaced under the same lock that notes its loss, so the old one is never forgotten without the gap.
	group, losses, next := k.pending, maps.Clone(k.losses), saved{Own: k.nextSummary(), Others: maps.Clone(k.others)}
	k.pending, k.changed = k.spare, false
	k.mu.Unlock()
	defer func() { clear(group); k.spare = group[:0] }()
	for i := range group {
		_, _ = rand.Read(group[i].ID[:]) // never fails: crypto/rand stops the program instead
	}
	good := slices.DeleteFunc(group, func(u wire.Use) bool { return u.Check() != nil }) // one would block all deliveries to its province
	k.metrics.lose(lostRefused, len(group)-len(good))
	err := k.add(append(k.gapsOf(losses), good...), row.Verdicts)
	if err == nil {
		next.Own.Oldest, err = k.measure()
	}
	if err == nil {
		k.lastFlush, err = time.Now(), cmp.Or(k.store.Save(savedName, next), k.store.Sync())
	}
	if err == nil && len(good) > 0 {
		k.metrics.events.WithLabelValues(eventWritten).Add(float64(len(good)))
	} else if len(good) > 0 {
		k.cfg.Logger.Warn("records of use are lost; no verdict is affected", "records", len(good), "error", err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil {
		for i := range good {
			k.lose(&good[i], lostDisk)
		}
		return false
	}
	k.own = next.Own
	maps.DeleteFunc(k.losses, func(l loss, p period) bool { return losses[l] == p })
	return true
}

// nextSummary returns a summary that lacks only Oldest. The caller holds mu.
func (k *Manager) nextSummary() summary {
	s := k.own
	s.Number, s.Made, s.Since, s.Database = s.Number+1, k.now(), k.since, k.cfg.Database != nil || len(k.moved.Days) > 0
	if s.Next = s.Made.Add(-lateness); time.Now().Before(k.leavingUntil) {
		s.Next = s.Made.Add(time.Until(k.leavingUntil))
	}
	return s
}

// add writes records as rows or into their queues. kind is that of those that stay here and are no gaps. A sync must follow.
func (k *Manager) add(uses []wire.Use, kind row.Kind) error {
	var rows, gaps []wire.Use
	queues := map[local.Queue][]wire.Use{}
	for _, u := range uses {
		switch mirror, _ := mirrorIn(&u); {
		case kind != row.Queries && u.Home != k.cfg.Own:
			q := local.Queue{Home: u.Home, Mirrors: mirror != ""}
			queues[q] = append(queues[q], u)
		case isGap(u):
			gaps = append(gaps, k.bounded(u))
		default:
			rows = append(rows, u)
		}
	}
	err := cmp.Or(k.store.Write(row.Gaps, gaps, k.cfg.senderOf), k.store.Write(kind, rows, k.cfg.senderOf))
	for q, waiting := range queues {
		err = cmp.Or(err, k.store.Enqueue(q, waiting))
	}
	return err
}

// addNow writes gaps durably.
func (k *Manager) addNow(gaps []wire.Use) error {
	return cmp.Or(k.add(gaps, row.Gaps), k.store.Sync())
}

// Receive implements federation.Records. It returns how many records it stored durably.
func (k *Manager) Receive(ctx context.Context, uses []wire.Use) (int, error) {
	return k.keep(ctx, uses, row.Verdicts, &k.verdicts, intakeShare)
}

// Asked durably stores the records of a query. It returns how many it stored.
func (k *Manager) Asked(uses []wire.Use) (int, error) {
	return k.keep(context.Background(), uses, row.Queries, &k.queries, intakeShare)
}

// keep durably stores records whose sender waits for the result, and returns how many it stored. Records outside the retention
// period are dropped. It fails with wire.ErrBusy, so that the sender keeps its copies, if the sender has used up its quota of
// MaxBytes/share, if this node is about to be removed, or if the store fails.
func (k *Manager) keep(ctx context.Context, uses []wire.Use, kind row.Kind, quota *intake, share int64) (int, error) {
	ctx, done, err := k.begin(ctx)
	if err != nil {
		return 0, err
	}
	defer done()
	if k.Leaving() || kind == row.Verdicts && k.cfg.ClockInDoubt() { // a wrong clock would take good records for misdated
		return 0, wire.ErrBusy
	}
	if !quota.admit(uses, k.cfg.senderOf, k.cfg.MaxBytes/share) {
		return 0, fmt.Errorf("%w: the province has exceeded its quota of records of use", wire.ErrBusy)
	}
	good, gaps := k.timely(uses)
	all := append(gaps, good...)
	if err := cmp.Or(k.add(all, kind), k.store.Sync()); err != nil {
		return 0, errors.Join(wire.ErrBusy, err)
	}
	// The sender now deletes its copies. If this store is lost next, the members' gap must cover them.
	if own := k.summary(); slices.ContainsFunc(all, func(u wire.Use) bool { return u.Time < own.from(u.Home) }) {
		k.announce(ctx)
	}
	k.metrics.events.WithLabelValues(eventReceived).Add(float64(len(good)))
	return len(good), nil
}

// timely returns the records within the retention period. Those from the future were probably made in the last day, and leave a gap there.
func (k *Manager) timely(uses []wire.Use) (good, gaps []wire.Use) {
	now, since, misdated := k.now(), k.start(row.Verdicts), map[[2]trust.Province]bool{}
	for _, u := range uses {
		switch route := [2]trust.Province{u.Verifier, u.Home}; {
		case u.Time < since && (!isGap(u) || row.DayOf(u.Time).Last() < since):
		case u.Time <= now.Add(maxSkew):
			good = append(good, u)
		case !misdated[route]:
			misdated[route] = true
			gaps = append(gaps, k.gap(u.Verifier, u.Home, period{now.Add(-24 * time.Hour), now.Add(maxSkew)}, gapMisdated)...)
		}
	}
	return good, gaps
}
