package state

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A new epoch may remove leaves from another province's log. Their adverse events, expiry dates and
// links stay in a table of their own, and readers get them as void entries. A cluster never deletes
// rows, so the feed can page through them by number.

// truncatedRow is a row of the table of truncated events.
type truncatedRow struct {
	_           struct{} `cbor:",toarray"`
	Position    uint64
	Index       uint32
	RecordedAt  trust.Time
	Authority   string
	Number      uint64
	Operator    bool
	Kind        uint8
	Subject     trust.Subject
	Status      uint8
	EffectiveAt trust.Time
	ExpiresAt   trust.Time    // of a valid event
	Licence     trust.Subject // zero if there is none
	Settled     bool          // by an event that the log no longer has
}

func (r *truncatedRow) toEntry() statuslog.Entry {
	var licence *trust.Subject
	if !r.Licence.IsZero() {
		licence = new(r.Licence)
	}

	return statuslog.Entry{
		Ref:       statuslog.EventRef{Position: r.Position, Index: r.Index},
		Authority: r.Authority,
		Recorded:  r.RecordedAt,
		Number:    r.Number,
		Operator:  r.Operator,
		Void:      true,
		Event: statuslog.Event{
			Kind:      statuslog.Kind(r.Kind),
			Subject:   r.Subject,
			Status:    statuslog.Status(r.Status),
			Effective: r.EffectiveAt,
			Expires:   r.ExpiresAt,
			Licence:   licence,
		},
	}
}

func encodeTruncatedRow(province trust.Province, entry *statuslog.Entry, settled bool) (key, value []byte) {
	lower, _ := store.TruncatedEventRange(province, uint8(entry.Kind), entry.Subject, entry.Authority)
	var expiresAt trust.Time
	if entry.Status == statuslog.StatusValid {
		expiresAt = entry.Expires
	}

	return store.TruncatedEventKey(lower, entry.Ref.Position, entry.Ref.Index, entry.Recorded), encode(truncatedRow{
		Position:    entry.Ref.Position,
		Index:       entry.Ref.Index,
		RecordedAt:  entry.Recorded,
		Authority:   entry.Authority,
		Number:      entry.Number,
		Operator:    entry.Operator,
		Kind:        uint8(entry.Kind),
		Subject:     entry.Subject,
		Status:      uint8(entry.Status),
		EffectiveAt: entry.Effective,
		ExpiresAt:   expiresAt,
		Settled:     settled,
		Licence:     *cmp.Or(entry.Licence, &trust.Subject{}),
	})
}

// loadTruncatedEntries returns an authority's rows about a subject that are not marked as settled.
// An empty authority selects all.
func loadTruncatedEntries(
	r store.Reader,
	province trust.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
) (entries []statuslog.Entry, err error) {
	lower, upper := store.TruncatedEventRange(province, uint8(kind), subject, authority)
	err = scanRecords(r, lower, upper, func(_ []byte, row *truncatedRow) error {
		if !row.Settled {
			entries = append(entries, row.toEntry())
		}

		return nil
	})

	return entries, err
}

func countTruncatedEvents(r store.Reader, province trust.Province) (n uint64, err error) {
	lower, upper := store.AllTruncatedEventsRange(province)
	err = r.Scan(lower, upper, func(_, _ []byte) error {
		n++
		return nil
	})

	return n, err
}

// saveTruncatedEvents saves the adverse events, expiry dates and links of the leaves starting at
// fromIndex, which are about to be removed. It omits leaves that no listed key signed, and events
// that the authority had already reversed (rule L10 of docs/spec.md). If a history is too long, one
// event represents the rest of it.
func saveTruncatedEvents(b *store.Batch, log *statusLog, fromIndex uint64) (err error) {
	type historyKey struct {
		authority string
		kind      statuslog.Kind
		subject   trust.Subject
		isCounted bool // so that an attacker's void events cannot crowd out the authority's events
	}
	historyLengths := map[historyKey]int{}
	for index := fromIndex; index < log.tree.Size(); index++ {
		var metadata leafMetadata
		if err := loadRequired(b, log.db().metadataKey(index), &metadata); err != nil {
			return err
		}

		if !metadata.Verified || metadata.Province != log.province {
			continue
		}

		leaf, signedBatch, err := log.db().loadBatch(b, index)
		if err != nil {
			return err
		}

		// After a compromise, no later event that lifts a status counts.
		isCounted := log.counting.facts != nil && !log.counting.ignoredLeaves.Contains(leaf.Position)
		for _, entry := range signedBatch.Entries(leaf.Position, leaf.Recorded) {
			key := historyKey{entry.Authority, entry.Kind, entry.Subject, isCounted}
			historyLength := historyLengths[key]
			representsOverflow := historyLength == statuslog.MaxHistory && entry.IsAdverse()
			if historyLength >= statuslog.MaxHistory && !representsOverflow {
				continue
			}

			historyLengths[key]++
			maySettle := entry.Status == statuslog.StatusValid || entry.Corrects != nil
			if isCounted && maySettle {
				if err := markSettled(b, log.province, &entry); err != nil {
					return err
				}
			}

			if entry.CanBeVoid() {
				b.Set(encodeTruncatedRow(log.province, &entry, false))
			}
		}
	}

	log.truncatedEventCount, err = countTruncatedEvents(b, log.province)
	return err
}

// maxRecentEvents bounds the work of saveRecentEvents, which delays all other writes, to about a
// second.
const maxRecentEvents = 1 << 18

// saveRecentEvents is saveTruncatedEvents for a log that is about to be fetched again. The log may
// be merely behind or may have forked at an unknown leaf, so saveRecentEvents covers its newest
// leaves.
func saveRecentEvents(b *store.Batch, log *statusLog) error {
	fromIndex := log.tree.Size()
	for eventCount := 0; fromIndex > 0 && eventCount < maxRecentEvents; fromIndex-- {
		_, signedBatch, err := log.db().loadBatch(b, fromIndex-1)
		if err != nil {
			return err
		}

		eventCount += 4 + len(signedBatch.Events) // a leaf costs as much as four events
	}

	return saveTruncatedEvents(b, log, fromIndex)
}

// markSettled marks the rows that the counting event e corrects or settles. It leaves reported rows
// to the upstream. Otherwise a report could overwrite a row for an event that this registry has
// seen itself.
func markSettled(b *store.Batch, province trust.Province, e *statuslog.Entry) error {
	lower, upper := store.TruncatedEventRange(province, uint8(e.Kind), e.Subject, e.Authority)
	return scanRecords(b, lower, upper, func(key []byte, row *truncatedRow) error {
		if row.Settled || store.IsReportedEventKey(key) {
			return nil
		}

		voidEntry := row.toEntry()
		switch {
		case e.Corrects != nil && *e.Corrects == voidEntry.Ref:
			b.Set(encodeTruncatedRow(province, &voidEntry, true))
		case e.Status == statuslog.StatusValid && !voidEntry.Status.IsFinal() && e.Settles(&voidEntry):
			// e settles the status and the expiry date. A link stays void.
			voidEntry.Expires = 0
			settled := voidEntry.Licence == nil
			b.Set(encodeTruncatedRow(province, &voidEntry, settled))
		}

		return nil
	})
}

// mergeTruncatedEvents adds an authority's truncated events about a subject to its entries from the
// log, unless the log has them again. An empty authority selects all. The result is in log order.
func mergeTruncatedEvents(
	r store.Reader,
	p *registry.Province,
	authority string,
	kind statuslog.Kind,
	subject trust.Subject,
	loggedEntries []statuslog.Entry,
) ([]statuslog.Entry, error) {
	if p.TruncatedEventCount == 0 {
		return loggedEntries, nil
	}

	truncatedEntries, err := loadTruncatedEntries(r, p.Code, authority, kind, subject)
	if err != nil {
		return loggedEntries, err
	}

	if len(truncatedEntries) == 0 {
		return loggedEntries, nil
	}

	entries := slices.Clip(loggedEntries)
	for _, voidEntry := range truncatedEntries {
		if !slices.ContainsFunc(loggedEntries, func(e statuslog.Entry) bool { return e.IsDuplicateOf(&voidEntry) }) {
			entries = append(entries, voidEntry)
		}
	}

	statuslog.SortEntries(entries)
	return entries, nil
}

// truncatedSubjects returns the subjects of a kind that have truncated events, in order.
func truncatedSubjects(
	r store.Reader,
	p *registry.Province,
	kind statuslog.Kind,
) (subjects []trust.Subject, err error) {
	err = EachTruncatedEvent(r, p, 0, func(e *statuslog.Entry) error {
		if e.Kind == kind {
			subjects = append(subjects, e.Subject)
		}

		return nil
	})

	return slices.Compact(subjects), err
}

// EachTruncatedEvent calls f with each event that new epochs removed from p's log, except the first
// skip events, until f returns an error. The order is fixed within an epoch. Many of the events may
// be settled; use CausesDoubt to find out.
func EachTruncatedEvent(r store.Reader, p *registry.Province, skip uint64, f func(e *statuslog.Entry) error) error {
	if skip >= p.TruncatedEventCount {
		return nil
	}

	lower, upper := store.AllTruncatedEventsRange(p.Code)
	return r.Scan(lower, upper, func(_, value []byte) error {
		if skip > 0 {
			skip--
			return nil
		}

		var row truncatedRow
		if err := decode(value, &row); err != nil {
			return err
		}

		return f(new(row.toEntry()))
	})
}
