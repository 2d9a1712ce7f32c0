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
	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// idleBeat is how often a node without verdicts gives a sign of life. The gap of a crash starts with the last one.
const idleBeat = 10 * time.Second

// Judged queues a record of a verdict without blocking. asker is the authority whose access token came with the request, or "".
// Verdicts without a proven issuer leave no record, because a forgery can name anyone.
func (k *Keeper) Judged(v *verdict.Verdict, asker string) {
	if v.Issuer == nil || v.Subject.IsZero() {
		return
	}
	u := wire.Use{
		Time: v.EvaluatedAt, Verifier: k.cfg.Own, Asker: asker, Home: v.Issuer.Province, Authority: v.Issuer.Authority,
		Subject: v.Subject, Result: results[v.Result],
	}
	if u.Verifier == "" { // at a mirror: its home node sets the verifier, and would not believe an asker
		u.Verifier, u.Asker = u.Home, ""
	}
	if v.Disclosed() {
		u.Reasons = []string{disclosureMark}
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

// disclosureMark is the first reason in the record of a verdict that disclosed the credential. No verdict has this reason.
const disclosureMark = "disclosed"

var results = map[verdict.Result]wire.UseResult{
	verdict.Valid: wire.UseValid, verdict.Invalid: wire.UseInvalid, verdict.Indeterminate: wire.UseIndeterminate,
}

// lose notes a record that cannot be written. The caller holds mu.
func (k *Keeper) lose(u *wire.Use, reason string) {
	l := loss{u.Home, gapNotWritten}
	k.losses[l] = k.losses[l].with(period{u.Time, u.Time})
	k.metrics.lose(reason, 1)
}

// flush durably writes the queue, the gaps for what was lost, and a sign of life. It returns false if that fails.
func (k *Keeper) flush(evenIfIdle bool) bool {
	k.flushing.Lock()
	defer k.flushing.Unlock()
	now := k.now()
	k.mu.Lock()
	group, losses, leaving := k.pending, maps.Clone(k.losses), time.Now().Before(k.leavingUntil)
	k.pending = k.spare
	k.mu.Unlock()
	defer func() { clear(group); k.spare = group[:0] }()
	if len(group)+len(losses) == 0 && !evenIfIdle && time.Since(k.lastBeat) < idleBeat {
		return true
	}
	beat := ledger.Disk{Node: k.cfg.Node, Created: now, Late: k.cfg.Joined || k.cfg.Registry.View().National != nil, Seen: now, Settled: len(group) == 0 && leaving}
	for i := range group {
		_, _ = rand.Read(group[i].ID[:]) // never fails: crypto/rand stops the program instead
	}
	good := slices.DeleteFunc(group, func(u wire.Use) bool { return u.Check() != nil }) // one would block all deliveries to its province
	k.metrics.lose(lostRefused, len(group)-len(good))
	_, err := k.add(append(k.gapsOf(losses), good...), ledger.Verdicts)
	if err == nil {
		k.lastBeat, err = time.Now(), cmp.Or(k.store.Beat(beat), k.store.Sync())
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
	maps.DeleteFunc(k.losses, func(l loss, p period) bool { return losses[l] == p })
	return true
}

// add writes records to their shelves. kind is that of those that stay here and are no gaps. A sync must follow.
func (k *Keeper) add(uses []wire.Use, kind ledger.Kind) (ledger.Marks, error) {
	if len(uses) == 0 {
		return nil, nil
	}
	shelves := map[ledger.Shelf][]wire.Use{}
	for _, u := range uses {
		shelf := ledger.Shelf{Kind: kind, Day: ledger.DayOf(u.Time)}
		if kind != ledger.Questions && u.Home != k.cfg.Own {
			shelf = ledger.Shelf{Kind: ledger.Outgoing, Home: u.Home}
			if name, _ := mirrorIn(&u); name != "" {
				shelf.Kind = ledger.OutgoingMirror
			}
		} else if isGap(u) {
			shelf.Kind, u = ledger.Gaps, k.bounded(u)
		}
		shelves[shelf] = append(shelves[shelf], u)
	}
	return k.store.Write(shelves)
}

// addNow writes records of verdicts or gaps durably.
func (k *Keeper) addNow(uses []wire.Use) error {
	_, err := k.add(uses, ledger.Verdicts)
	return cmp.Or(err, k.store.Sync())
}

// Receive implements federation.Records. The sender then deletes its copies, so it fails unless a second node has them or there is none.
func (k *Keeper) Receive(_ context.Context, uses []wire.Use) (int, error) {
	return k.keep(uses, ledger.Verdicts, &k.verdicts, intakeShare)
}

// Asked durably stores the records of a question, here and on a second node if one responds. It returns how many it stored.
func (k *Keeper) Asked(uses []wire.Use) (int, error) {
	return k.keep(uses, ledger.Questions, &k.questions, intakeShare)
}

func (k *Keeper) keep(uses []wire.Use, kind ledger.Kind, quota *intake, share int64) (int, error) {
	if !k.begin() {
		return 0, errClosed
	}
	defer k.running.Done()
	if kind == ledger.Verdicts && k.cfg.ClockInDoubt() { // it would take good records for misdated
		return 0, wire.ErrBusy
	}
	if !quota.admit(uses, k.cfg.Own, k.cfg.MaxBytes/share) {
		return 0, fmt.Errorf("%w: the province has exceeded its quota of records of use", wire.ErrBusy)
	}
	good, gaps := k.timely(uses)
	written, err := k.add(append(gaps, good...), kind)
	if err != nil {
		return 0, errors.Join(wire.ErrBusy, err)
	}
	synced := make(chan error, 1)
	go func() { synced <- k.store.Sync() }()
	second := k.secure(written)
	switch err := <-synced; {
	case err != nil:
		return 0, errors.Join(wire.ErrBusy, err)
	case !second && kind == ledger.Questions:
		k.metrics.events.WithLabelValues(eventAlone).Add(float64(len(good)))
	case !second && len(k.cfg.Members.Others()) > 0:
		return 0, fmt.Errorf("%w: no second node takes the records of use", wire.ErrBusy)
	}
	k.metrics.events.WithLabelValues(eventReceived).Add(float64(len(good)))
	return len(good), nil
}

// timely returns the records within the retention period. Those from the future were probably made in the last day, and leave a gap there.
func (k *Keeper) timely(uses []wire.Use) (good, gaps []wire.Use) {
	now, since, misdated := k.now(), k.Since(), map[[2]trust.Province]bool{}
	for _, u := range uses {
		switch route := [2]trust.Province{u.Verifier, u.Home}; {
		case u.Time < since && (!isGap(u) || ledger.DayOf(u.Time).Last() < since):
		case u.Time <= now.Add(maxSkew):
			good = append(good, u)
		case !misdated[route]:
			misdated[route] = true
			gaps = append(gaps, k.gap(u.Verifier, u.Home, period{now.Add(-24 * time.Hour), now.Add(maxSkew)}, gapMisdated)...)
		}
	}
	return good, gaps
}
