// Package crlimport turns a CRL (RFC 5280) into events in the local province's status log, so that
// verifiers learn of revoked certificates from the log and never contact a CA. It serves both ways
// in which a CRL arrives: an authority delivers it, or the leader fetches it (package crls).
//
// An import appends only the events that are missing from the log, and the event that records the
// CRL itself comes last. After a crash or an error, importing the same CRL again therefore
// completes the work. Package revocation has the rules for accepting a CRL, and docs/formats/crl.md
// specifies them.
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

// An Appender has the cluster sign and append events, at most once for each idempotency key.
type Appender interface {
	AppendEventsOnce(ctx context.Context, authority, key string, events []statuslog.Event) (consensus.Receipt, error)
}

// A Log is the local province's status log within one ReadTx. It is good for only one call of
// Import, because it does not see the events that Import appends.
type Log struct {
	Province *registry.Province

	tx        *consensus.ReadTx
	holdCache *HoldCache
	statusLog registry.Log
	now       trust.Time
	skew      time.Duration
}

// Open opens the log of tx, which must include every acknowledged write. Refusals are those of
// registry.View.OpenLog. The caller keeps holdCache for its next import.
func Open(tx *consensus.ReadTx, holdCache *HoldCache, now trust.Time) (*Log, error) {
	log, err := tx.View.OpenLog(tx, tx.View.LocalProvince, now, nil) // the size of the CRL bounds the work
	if err != nil {
		return nil, err
	}

	return &Log{
		Province:  log.Province,
		tx:        tx,
		holdCache: holdCache,
		statusLog: log,
		now:       now,
		skew:      time.Duration(tx.View.National.Policy.Skew) * time.Second,
	}, nil
}

// VerifyDelivered verifies a CRL that an authority has delivered; see revocation.CheckDelivered.
func (l *Log) VerifyDelivered(crl *certs.CRL, authority string) (*revocation.CheckedCRL, error) {
	return revocation.CheckDelivered(crl, l.tx.View.National, l.Province, authority, l, l.now, l.skew)
}

// VerifyFetched verifies a CRL fetched from one of a partition's addresses; see
// revocation.CheckFetched and CheckedCRL.RecordServingAddress.
func (l *Log) VerifyFetched(
	crl *certs.CRL,
	partition *registry.CRLPartition,
	address string,
) (*revocation.CheckedCRL, error) {
	checkedCRL, err := revocation.CheckFetched(crl, l.tx.View.National, l.Province, partition, l, l.now, l.skew)
	if err != nil {
		return nil, err
	}

	return checkedCRL, checkedCRL.RecordServingAddress(address, l)
}

// Import appends at most limit of the events that are missing from the log, and returns them as a
// plan. Repeat the call with a new Log until the plan is complete. The crl event comes last, so
// after an error or a crash, importing the same CRL appends the rest.
func (l *Log) Import(
	ctx context.Context,
	appender Appender,
	checkedCRL *revocation.CheckedCRL,
	limit int,
) (*revocation.Plan, []consensus.Receipt, error) {
	plan, err := checkedCRL.Plan(l, limit)
	if err != nil {
		return nil, nil, err
	}

	receipts, err := appendEvents(ctx, appender, plan.Events)
	// ErrBusy means that the last batch changed nothing, so report the part that was appended.
	if errors.Is(err, consensus.ErrBusy) && len(receipts) > 0 {
		plan, err = checkedCRL.Plan(l, len(receipts)*statuslog.MaxEvents)
	}

	return plan, receipts, err
}

// appendEvents appends events in order, in batches. Idempotency keys prevent duplicates after an
// unknown outcome. On error it also returns the receipts of the earlier batches.
func appendEvents(
	ctx context.Context,
	appender Appender,
	events []statuslog.Event,
) (receipts []consensus.Receipt, _ error) {
	for batch := range slices.Chunk(events, statuslog.MaxEvents) {
		ctx, cancel := context.WithTimeout(ctx, route.ProposeTimeout)
		receipt, err := appender.AppendEventsOnce(ctx, statuslog.CRLAuthority, idempotencyKeyOf(batch), batch)
		cancel()
		if err != nil {
			return receipts, err
		}

		receipts = append(receipts, receipt)
	}

	return receipts, nil
}

// idempotencyKeyOf derives an idempotency key from the events.
func idempotencyKeyOf(events []statuslog.Event) string {
	var encodedEvents []byte
	for i := range events {
		e := &events[i]
		encodedEvents = fmt.Appendf(encodedEvents, "%x %d %d %d %d %q %q",
			e.Subject, e.Kind, e.Status, e.Effective, e.Expires, e.Reason, e.SourceStatusCode)
		if e.Corrects != nil {
			encodedEvents = fmt.Appendf(encodedEvents, " %d %d", e.Corrects.Position, e.Corrects.Index)
		}

		encodedEvents = append(encodedEvents, 0)
	}

	sum := sm3.Sum(encodedEvents)
	return fmt.Sprintf("crl-%x", sum[:20])
}

// Events implements revocation.Log.
func (l *Log) Events(authority string, kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error) {
	return l.statusLog.Events(authority, kind, subject)
}
