package state

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A mirror that never had a truncated leaf learns of its events from its upstream. Nothing proves
// such a reported event, so it has a row of its own in the table of truncated events, which the
// next report replaces. Like any void entry, it can only leave a status in doubt, which a lying
// upstream also achieves by sending nothing.

// MaxReportedEvents bounds the reported events of one province. It is about as many as a cluster
// keeps of a log that it fetches again.
const MaxReportedEvents = maxRecentEvents

// Limits of a report, in bytes.
const (
	maxReportedRowBytes = 640      // leaves room for the longest authority
	maxReportBytes      = 48 << 20 // in total
)

// reportDigestKey is the key of the digest of a province's reported rows. It is absent if there are
// none.
func reportDigestKey(province trust.Province) []byte {
	return store.MetaKey("reported/" + string(province))
}

// A TruncationReport is the checked set of truncated events that an upstream names for one province.
type TruncationReport struct {
	province trust.Province
	events   []statuslog.Entry
	digest   []byte // nil if there are no events
}

// NewTruncationReport validates events and retains the slice. It returns a TooLarge refusal if the
// report exceeds a limit, and a Malformed refusal for an event that cannot be void.
func NewTruncationReport(province trust.Province, events []statuslog.Entry) (*TruncationReport, error) {
	if len(events) > MaxReportedEvents {
		return nil, trust.Refuse(trust.TooLarge, "too many truncated events: %d, must be at most %d",
			len(events), MaxReportedEvents)
	}

	report := &TruncationReport{province: province, events: events}
	hash := sha256.New()
	size := 0
	for i := range events {
		_, value := encodeTruncatedRow(province, &events[i], false)
		if len(value) > maxReportedRowBytes || !isValidTruncatedRow(province, value) {
			return nil, trust.Refuse(trust.Malformed,
				"truncated event %d is invalid: it must be an adverse event, an expiry date or a link that a log could have contained",
				i)
		}

		size += len(value)
		if size > maxReportBytes {
			return nil, trust.Refuse(trust.TooLarge, "the truncated events exceed %d bytes", maxReportBytes)
		}

		hash.Write(value)
	}

	if len(events) > 0 {
		report.digest = hash.Sum(nil)
	}

	return report, nil
}

// isValidTruncatedRow reports whether a row can be decoded and holds an event that can be void and
// is valid in a batch.
func isValidTruncatedRow(province trust.Province, row []byte) bool {
	var record truncatedRow
	if decode(row, &record) != nil || record.Authority == "" {
		return false
	}

	e := record.toEntry().Event
	b := statuslog.Batch{
		Province:  province,
		Authority: "any",
		Number:    1,
		Time:      record.RecordedAt,
		Events:    []statuslog.Event{e},
	}
	return e.CanBeVoid() && b.Check() == nil
}

// IsStored reports whether the database has exactly this report.
func (r *TruncationReport) IsStored(v store.Reader) (bool, error) {
	storedDigest, err := v.Load(reportDigestKey(r.province))
	return bytes.Equal(storedDigest, r.digest), err
}

// ApplyTruncationReport replaces the reported events of a province, as the entry at index. A report
// is not a command, because a cluster accepts no reports. The reply and the error are those of
// Apply.
func (m *Machine) ApplyTruncationReport(b *store.Batch, index, term uint64, r *TruncationReport) (Reply, error) {
	reply, err := ReplyFromRefusal(m.replaceReportedEvents(b, r))
	if err != nil {
		reply.Index = index
		return reply, err
	}

	err = m.finishEntry(b, index, term, 0, r.digest, &reply)
	reply.Index = index
	return reply, err
}

func (m *Machine) replaceReportedEvents(b *store.Batch, report *TruncationReport) error {
	p, err := m.requireForeign(report.province)
	if err != nil {
		return err
	}

	lower, upper := store.AllTruncatedEventsRange(report.province)
	err = b.Scan(lower, upper, func(key, _ []byte) error {
		if store.IsReportedEventKey(key) {
			b.Delete(key)
		}

		return nil
	})
	if err != nil {
		return err
	}

	for i := range report.events {
		key, value := encodeTruncatedRow(report.province, &report.events[i], false)
		b.Set(store.ReportedEventKey(key, uint32(i)), value)
	}

	b.Delete(reportDigestKey(report.province))
	if report.digest != nil {
		b.Set(reportDigestKey(report.province), report.digest)
	}

	p.log.dirty = true
	p.log.truncatedEventCount, err = countTruncatedEvents(b, report.province)
	return err
}

// TruncatedEvents returns, in a fixed order, the void entries that this registry keeps from leaves
// that were truncated from the province's log, and those that were reported to it. The log may have
// repeated or settled many of them: a log that was fetched again repeats nearly all, and a
// connector restates expiry dates and links. A long result therefore omits the entries that the
// first logSize leaves repeat or restate, which costs one lookup each. If more than
// MaxReportedEvents remain, the error is a TooLarge refusal. A partial result is never returned,
// because a mirror would not treat the rest as in doubt.
func (tx *ReadTx) TruncatedEvents(code trust.Province, logSize uint64) (events []statuslog.Entry, err error) {
	v, err := tx.StoreView()
	if err != nil {
		return nil, err
	}

	province := tx.View.Provinces[code]
	// The other half is for the union of several reports.
	omitRepeated := province != nil && province.TruncatedEventCount > MaxReportedEvents/2

	var endPosition uint64
	if omitRepeated {
		if endPosition, err = positionAfter(v, province, logSize); err != nil {
			return nil, fmt.Errorf("reading the truncated events of %s: %w", code, err)
		}
	}

	lower, upper := store.AllTruncatedEventsRange(code)
	var prevRow truncatedRow
	err = scanRecords(v, lower, upper, func(_ []byte, row *truncatedRow) error {
		row.Operator = false
		if row.Settled || *row == prevRow { // a reported row follows the local row for the same event
			return nil
		}

		prevRow = *row
		entry := row.toEntry()
		if omitRepeated {
			loggedEntries, err := loggedEvents(v, province, entry.Authority, entry.Kind, entry.Subject)
			if err != nil {
				return err
			}

			inLogAgain := slices.ContainsFunc(loggedEntries, func(l statuslog.Entry) bool {
				return l.Ref.Position < endPosition && (l.IsDuplicateOf(&entry) || l.RestatesTermsOf(&entry))
			})
			if inLogAgain {
				return nil
			}
		}

		events = append(events, entry)
		if len(events) > MaxReportedEvents {
			return trust.Refuse(trust.TooLarge, "too many truncated events: %d, must be at most %d",
				province.TruncatedEventCount, MaxReportedEvents)
		}

		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("reading the truncated events of %s: %w", code, err)
	}

	return events, nil
}

// positionAfter returns the position that separates the first size leaves of p's log from the
// others. It exceeds size once a new epoch or a restore has left a gap.
func positionAfter(r store.Reader, p *registry.Province, size uint64) (uint64, error) {
	if size >= p.Log.Size {
		return p.Log.NextPosition, nil
	}

	var next leafMetadata
	err := loadRequired(r, store.LeafMetadataKey(p.Code, size), &next)
	return next.Position, err
}

// A TruncatedEventsVersion is a comparable value that changes whenever the result of
// TruncatedEvents may have changed, unless the only cause is that the log has grown.
type TruncatedEventsVersion struct {
	rowCount, nationalSequence uint64
	reportDigest               string
}

// ReportDigest returns a digest of the events that an upstream has reported. It is empty if there
// are none, as on every node.
func (v TruncatedEventsVersion) ReportDigest() []byte { return []byte(v.reportDigest) }

// TruncatedEventsVersion returns the version of a province's truncated events, without reading
// them. It is zero if there never were any.
func (tx *ReadTx) TruncatedEventsVersion(code trust.Province) (TruncatedEventsVersion, error) {
	province := tx.View.Provinces[code]
	if province == nil || province.TruncatedEventCount == 0 {
		return TruncatedEventsVersion{}, nil
	}

	reportDigest, err := tx.StoreReader().Load(reportDigestKey(code))
	return TruncatedEventsVersion{province.TruncatedEventCount, tx.View.National.Sequence, string(reportDigest)}, err
}
