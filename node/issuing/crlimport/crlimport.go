// Package crlimport turns a CRL (RFC 5280) into events in the own province's status log, so that
// verifiers learn of revoked certificates from the log and never contact a CA. It serves both ways
// in which a CRL arrives: an authority delivers it, or the leader fetches it (package crls).
//
// An import appends only the events that the log lacks, and the event that records the CRL itself
// comes last. After a crash or an error, importing the same CRL again therefore completes the work.
// Package revocation has the rules for accepting a CRL, and docs/formats/crl.md specifies them.
package crlimport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An Appender has the cluster sign and append events, once for each key.
type Appender interface {
	AppendEventsOnce(ctx context.Context, authority, key string, events []statuslog.Event) (consensus.Receipt, error)
}

// A Log is the own province's log in one ReadTx. It serves one call of Import, because it does not
// see what that appends.
type Log struct {
	Province *registry.Province

	tx    *consensus.ReadTx
	holds *Holds
	log   registry.Log
	now   trust.Time
	skew  time.Duration
}

// Open opens the log of r, which must include every acknowledged write. Refusals are those of
// registry.View.Log. The caller keeps holds for its next import.
func Open(r *consensus.ReadTx, holds *Holds, now trust.Time) (*Log, error) {
	log, err := r.View.OpenLog(r, r.View.LocalProvince, now, nil) // the size of the CRL bounds the work
	if err != nil {
		return nil, err
	}

	return &Log{
		Province: log.Province,
		tx:       r,
		holds:    holds,
		log:      log,
		now:      now,
		skew:     time.Duration(r.View.National.Policy.Skew) * time.Second,
	}, nil
}

// Delivered verifies a CRL from an authority: see revocation.CheckDelivered.
func (l *Log) Delivered(crl *certs.CRL, authority string) (*revocation.CheckedCRL, error) {
	return revocation.CheckDelivered(crl, l.tx.View.National, l.Province, authority, l, l.now, l.skew)
}

// Fetched verifies a CRL from an address of a partition: see revocation.CheckFetched and
// Intake.ServedAt.
func (l *Log) Fetched(crl *certs.CRL, part *registry.CRLPartition, address string) (*revocation.CheckedCRL, error) {
	in, err := revocation.CheckFetched(crl, l.tx.View.National, l.Province, part, l, l.now, l.skew)
	if err != nil {
		return nil, err
	}

	return in, in.RecordServingAddress(address, l)
}

// Import appends at most limit events that the log lacks, and returns them as a plan. Repeat it
// with a new Log until the plan is complete. The crl event is last, so after an error or a crash
// the same CRL appends the rest.
func (l *Log) Import(
	ctx context.Context,
	to Appender,
	in *revocation.CheckedCRL,
	limit int,
) (*revocation.Plan, []consensus.Receipt, error) {
	p, err := in.Plan(l, limit)
	if err != nil {
		return nil, nil, err
	}

	receipts, err := appendEvents(ctx, to, p.Events)
	// busy means that nothing changed, so report the appended part
	if errors.Is(err, consensus.ErrBusy) && len(receipts) > 0 {
		p, err = in.Plan(l, len(receipts)*statuslog.MaxEvents)
	}

	return p, receipts, err
}

// appendEvents appends in order. Idempotency keys prevent duplicates after an unknown outcome. An
// error comes with the earlier receipts.
func appendEvents(ctx context.Context, to Appender, events []statuslog.Event) (receipts []consensus.Receipt, _ error) {
	for batch := range slices.Chunk(events, statuslog.MaxEvents) {
		ctx, cancel := context.WithTimeout(ctx, route.ProposeTimeout)
		receipt, err := to.AppendEventsOnce(ctx, statuslog.CRLAuthority, keyOf(batch), batch)
		cancel()
		if err != nil {
			return receipts, err
		}

		receipts = append(receipts, receipt)
	}

	return receipts, nil
}

// keyOf derives an idempotency key from the events.
func keyOf(events []statuslog.Event) string {
	var b []byte
	for i := range events {
		e := &events[i]
		b = fmt.Appendf(b, "%x %d %d %d %d %q %q",
			e.Subject, e.Kind, e.Status, e.Effective, e.Expires, e.Reason, e.SourceStatusCode)
		if e.Corrects != nil {
			b = fmt.Appendf(b, " %d %d", e.Corrects.Position, e.Corrects.Index)
		}

		b = append(b, 0)
	}

	sum := sm3.Sum(b)
	return fmt.Sprintf("crl-%x", sum[:20])
}

// Events implements revocation.Log.
func (l *Log) Events(authority string, kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error) {
	return l.log.Events(authority, kind, subject)
}
