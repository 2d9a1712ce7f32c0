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

// idleFlushInterval is how often a node without verdicts saves a summary. After a crash, the gap
// starts at the last saved summary.
const idleFlushInterval = 10 * time.Second

// RecordVerdict queues a record of a verdict without blocking. requester is the authority whose
// access token came with the request, or "". A verdict without a proven issuer and subject leaves
// at most a refusal record, because a forgery can name any licence.
func (m *Manager) RecordVerdict(v *verdict.Verdict, requester string) {
	if v.Issuer == nil || v.Subject.IsZero() {
		m.recordUnderListedIssuer(v)
		return
	}

	record := wire.UsageRecord{
		Time:             v.EvaluatedAt,
		VerifierProvince: m.cfg.LocalProvince,
		Requester:        requester,
		HomeProvince:     v.Issuer.Province,
		Authority:        v.Issuer.Authority,
		Subject:          v.Subject,
		Result:           resultsToWire[v.Result],
	}
	// This is a mirror. Its home node sets the verifier and would not trust the requester.
	if record.VerifierProvince == "" {
		record.VerifierProvince = record.HomeProvince
		record.Requester = ""
	}

	if v.HasDisclosure() {
		record.Reasons = []string{disclosureReasonMarker}
	}

	for _, r := range v.Reasons[:min(len(v.Reasons), wire.MaxUsageReasons-len(record.Reasons))] {
		record.Reasons = append(record.Reasons, string(r.Code))
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	if len(m.pendingRecords) >= maxPendingRecords {
		m.markRecordLost(&record, lostQueueFull)
		return
	}

	m.pendingRecords = append(m.pendingRecords, record)
}

// disclosureReasonMarker is the first reason in the record of a verdict that disclosed the
// credential. No verdict has this reason.
const disclosureReasonMarker = "disclosed"

var resultsToWire = map[verdict.Result]wire.UsageResult{
	verdict.Valid:         wire.UsageValid,
	verdict.Invalid:       wire.UsageInvalid,
	verdict.Indeterminate: wire.UsageIndeterminate,
}

// markRecordLost notes that a record cannot be written, by widening the period of loss for its home
// province. That takes constant memory however many records are lost. The caller holds mu.
func (m *Manager) markRecordLost(u *wire.UsageRecord, reason string) {
	key := lossKey{u.HomeProvince, gapNotWritten}
	m.pendingLosses[key] = m.pendingLosses[key].extend(period{u.Time, u.Time})
	m.metrics.addLost(reason, 1)
}

// markSummaryDirty makes the next flush save a summary.
func (m *Manager) markSummaryDirty() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.summaryDirty = true
}

// flush makes the queued records durable, together with gap records for the losses noted so far and
// a new summary. One sync covers all three, so a summary on disk never claims a period whose
// records or gaps are missing. It reports whether it succeeded.
//
// If the write fails, the records are dropped, because keeping them would let a broken disk exhaust
// memory. Their period stays in pendingLosses, where searches see it, until a later flush can write
// it as a gap.
func (m *Manager) flush(evenIfIdle bool) bool {
	m.flushMu.Lock()
	defer m.flushMu.Unlock()

	m.mu.Lock()
	if len(m.pendingRecords)+len(m.pendingRefusals)+len(m.pendingLosses) == 0 && !m.summaryDirty && !evenIfIdle &&
		time.Since(m.lastFlushAt) < idleFlushInterval {
		m.mu.Unlock()
		return true
	}

	// A member's summary is replaced under the same lock that notes its loss, so the old one is
	// never forgotten without the gap.
	m.pendingRecords = append(m.pendingRecords, m.pendingRefusals...)
	m.pendingRefusals = nil
	batch := m.pendingRecords
	losses := maps.Clone(m.pendingLosses)
	summaries := savedSummaries{Local: m.nextSummary(), Members: maps.Clone(m.memberSummaries)}
	lostStores := slices.Clone(m.lostStores)
	m.pendingRecords = m.spareBuf
	m.summaryDirty = false
	m.mu.Unlock()
	defer func() {
		clear(batch)
		m.spareBuf = batch[:0]
	}()

	for i := range batch {
		_, _ = rand.Read(batch[i].ID[:]) // never fails: crypto/rand stops the program instead
	}

	// A single malformed record would block all deliveries to its province.
	validRecords := slices.DeleteFunc(batch, func(u wire.UsageRecord) bool { return u.Validate() != nil })
	m.metrics.addLost(lostRefused, len(batch)-len(validRecords))
	err := m.writeRecords(append(m.gapRecordsFor(losses), validRecords...), row.KindVerdict)
	if err == nil {
		err = m.saveRefusalCounts(evenIfIdle)
	}

	if err == nil {
		summaries.Local.OldestByHome, err = m.refreshStats(lostStores)
	}

	if err == nil {
		err = m.store.SaveMetadata(lostStoresKey, lostStores)
	}

	if err == nil {
		m.lastFlushAt = time.Now()
		err = m.store.SaveMetadata(summariesKey, summaries)
	}

	if err == nil {
		err = m.store.Sync()
	}

	if err == nil && len(validRecords) > 0 {
		m.metrics.events.WithLabelValues(eventWritten).Add(float64(len(validRecords)))
	} else if len(validRecords) > 0 {
		m.cfg.Logger.Warn("usage records were lost; verdicts are not affected", "records", len(validRecords), "error",
			err)
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	if err != nil {
		for i := range validRecords {
			m.markRecordLost(&validRecords[i], lostDiskError)
		}

		return false
	}

	m.localSummary = summaries.Local
	wake(m.copySender.wakeCh)
	maps.DeleteFunc(m.pendingLosses, func(l lossKey, p period) bool { return losses[l] == p })
	return true
}

// nextSummary returns the next summary, complete except for OldestByHome. The caller must hold mu.
func (m *Manager) nextSummary() storeSummary {
	s := m.localSummary
	s.Seq++
	s.CreatedAt = m.now()
	s.AccountedSince = m.accountedSince
	s.UsesDatabase = m.cfg.Database != nil || len(m.dbWriteHistory.LastWriteByDay) > 0
	s.MinNewRecordTime = s.CreatedAt.Add(-maxExpectedDelay)
	if time.Now().Before(m.leavingUntil) {
		s.MinNewRecordTime = s.CreatedAt.Add(time.Until(m.leavingUntil))
	}

	return s
}

// writeRecords stores records as rows or adds them to their delivery queues. kind applies to the
// records that stay on this node and are not gaps. The caller must sync the store afterwards.
func (m *Manager) writeRecords(records []wire.UsageRecord, kind row.Kind) error {
	if kind == row.KindVerdict {
		m.countRefusals(records)
	}

	recordsByKind := map[row.Kind][]wire.UsageRecord{}
	for _, u := range records {
		switch {
		case kind != row.KindQuery && u.HomeProvince != m.cfg.LocalProvince:
			recordsByKind[kindOutgoing] = append(recordsByKind[kindOutgoing], u)
		case u.Subject == refusalSubject: // it is only counted, so it cannot displace a row
		case isGap(u):
			recordsByKind[row.KindGap] = append(recordsByKind[row.KindGap], m.normalizeGap(u))
		default:
			recordsByKind[kind] = append(recordsByKind[kind], u)
		}
	}

	// A write that fails does not prevent the others.
	var err error
	for _, kind := range storedKinds {
		writeErr := m.writeOriginals(kind, recordsByKind[kind])
		if err == nil {
			err = writeErr
		}
	}

	return err
}

// kindOutgoing stands for the records in the delivery queues, wherever they are handled like rows.
const kindOutgoing row.Kind = 'o'

// storedKinds lists everything that a local.Section holds.
var storedKinds = append(slices.Clone(row.Kinds), kindOutgoing)

// writeOriginals adds records to this node's own section, and has them copied to the holder. The
// caller must sync the store afterwards.
func (m *Manager) writeOriginals(kind row.Kind, records []wire.UsageRecord) error {
	if err := m.writeToSection(m.store.Section, kind, records); err != nil {
		return err
	}

	return m.queueCopies(kind, records)
}

func (m *Manager) writeToSection(section *local.Section, kind row.Kind, records []wire.UsageRecord) error {
	if kind != kindOutgoing {
		return section.Write(kind, records, m.cfg.senderOf)
	}

	queues := map[local.QueueID][]wire.UsageRecord{}
	for _, u := range records {
		mirrorName, _ := splitMirrorName(&u)
		q := local.QueueID{Home: u.HomeProvince, FromMirrors: mirrorName != ""}
		queues[q] = append(queues[q], u)
	}

	for q, outgoing := range queues {
		if err := section.Enqueue(q, outgoing); err != nil {
			return err
		}
	}

	return nil
}

// persistGaps writes gaps durably.
func (m *Manager) persistGaps(gaps []wire.UsageRecord) error {
	err := m.writeRecords(gaps, row.KindGap)
	syncErr := m.store.Sync() // sync even after a failure, to keep the part that was written
	if err != nil {
		return err
	}

	return syncErr
}

// Receive implements federation.UsageRecordStore. It returns how many records it stored durably.
func (m *Manager) Receive(ctx context.Context, records []wire.UsageRecord) (int, error) {
	return m.ingest(ctx, records, row.KindVerdict, &m.verdictQuota, provinceQuotaDivisor)
}

// StoreQueryRecords durably stores the records of a query. It returns how many it stored.
func (m *Manager) StoreQueryRecords(records []wire.UsageRecord) (int, error) {
	return m.ingest(context.Background(), records, row.KindQuery, &m.queryQuota, provinceQuotaDivisor)
}

// ingest durably stores records whose sender waits for the result, and returns how many it stored.
// Records outside the retention period are dropped. It fails with wire.ErrBusy, so that the sender
// keeps its copies, if the sender has used up its quota of MaxBytes/quotaDivisor, if this node is
// about to be removed, or if the store fails.
func (m *Manager) ingest(
	ctx context.Context,
	records []wire.UsageRecord,
	kind row.Kind,
	quota *quotaTracker,
	quotaDivisor int64,
) (int, error) {
	ctx, done, err := m.beginOp(ctx)
	if err != nil {
		return 0, err
	}
	defer done()

	// With a wrong clock, valid records would be treated as misdated.
	if m.IsLeaving() || (kind == row.KindVerdict && m.cfg.ClockInDoubt()) {
		return 0, wire.ErrBusy
	}

	if !quota.tryCharge(records, m.cfg.senderOf, m.cfg.MaxBytes/quotaDivisor) {
		return 0, fmt.Errorf("%w: the province has exceeded its quota of usage records", wire.ErrBusy)
	}

	accepted, gaps := m.filterByTime(records)
	toWrite := append(gaps, accepted...)
	if err := errors.Join(m.writeRecords(toWrite, kind), m.store.Sync()); err != nil {
		return 0, errors.Join(wire.ErrBusy, err)
	}

	// The sender now deletes its copies. If this store is lost next, the members' gap must cover them.
	localSummary := m.currentSummary()
	promisedUntil := m.copySender.promise()
	predatesSummary := func(u wire.UsageRecord) bool {
		return u.Time < max(localSummary.earliestRecordTime(u.HomeProvince), promisedUntil)
	}
	if slices.ContainsFunc(toWrite, predatesSummary) {
		m.announceSummary(ctx)
	} else if kind == row.KindVerdict { // the sender has kept these records safe for a while; a query is new
		copyCtx, cancel := context.WithTimeout(ctx, deliveryCopyTimeout)
		defer cancel()

		m.sendAllCopies(copyCtx)
	}

	m.metrics.events.WithLabelValues(eventReceived).Add(float64(len(accepted)))
	return len(accepted), nil
}

// filterByTime returns the records that are within the retention period. Records dated in the
// future were probably created during the past day, so it returns a gap for that time in their
// place.
func (m *Manager) filterByTime(records []wire.UsageRecord) (accepted, gaps []wire.UsageRecord) {
	now := m.now()
	cutoff := m.retentionStart(row.KindVerdict)
	misdatedPairs := map[[2]trust.Province]bool{}
	for _, u := range records {
		switch provincePair := [2]trust.Province{u.VerifierProvince, u.HomeProvince}; {
		case u.Time < cutoff && (!isGap(u) || row.DayOf(u.Time).LastSecond() < cutoff):
		case u.Time <= now.Add(maxClockSkew):
			accepted = append(accepted, u)
		case !misdatedPairs[provincePair]:
			misdatedPairs[provincePair] = true
			gaps = append(
				gaps,
				m.newGapRecords(
					u.VerifierProvince,
					u.HomeProvince,
					period{now.Add(-24 * time.Hour), now.Add(maxClockSkew)},
					gapMisdated,
				)...,
			)
		}
	}

	return accepted, gaps
}
