package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// StoreLogPage adds a page of the authority's batches to the copy of the log, and advances Cursor and Number.
// It reports whether earlier comparisons of the table with the log are outdated, even if it fails.
func (s *Store) StoreLogPage(page *api.AuthorityBatchPage) (outdatesComparisons bool, _ error) {
	isReset := page.Reset != ""
	if page.Next == s.Cursor && !isReset {
		return false, nil
	}

	w := s.NewBatch()
	batchNumber := s.Number
	if isReset {
		// A new store has nothing to delete, and a range deletion for each of thousands would slow down every read.
		if s.Cursor != "" {
			w.Clear(TableLog)
			s.breakJournal()
		}

		batchNumber = 0
		outdatesComparisons = true
	}

	for i := range page.Batches {
		entries, err := page.Batches[i].Entries()
		if err != nil {
			return outdatesComparisons, err
		}

		// Pebble is faster if the keys ascend.
		slices.SortFunc(entries, func(a, b statuslog.Entry) int { return bytes.Compare(a.Subject[:], b.Subject[:]) })
		for j := range entries {
			if err := w.PutEntry(&entries[j]); err != nil {
				return outdatesComparisons, err
			}

			if !entries[j].Void {
				batchNumber = max(batchNumber, entries[j].Number)
			}

			if rules.IsReinstatingCorrection(&entries[j]) { // the table may imply fewer rows now
				outdatesComparisons = true
			}
		}
	}

	prevRecord := s.Record
	s.Cursor = page.Next
	s.Number = batchNumber
	err := w.Commit(false)
	if err != nil {
		s.Record = prevRecord
	}

	return outdatesComparisons, err
}

// A storedEntry is what the connector needs of an event in the log.
type storedEntry struct {
	_                            struct{} `cbor:",toarray"`
	Status                       statuslog.Status
	Effective, Expires, Recorded trust.Time
	Number                       uint64
	Void                         bool
	SourceStatusCode             string
	Successor                    *statuslog.Link
	Corrects                     *statuslog.EventRef
	Licence                      *trust.Subject
}

// PutEntry adds an event to the copy of the log.
func (b *Batch) PutEntry(e *statuslog.Entry) error {
	k := rules.NewRowKey(e.Kind, e.Subject)
	value, err := cbor.Marshal(storedEntry{
		Status:           e.Status,
		Effective:        e.Effective,
		Expires:          e.Expires,
		Recorded:         e.Recorded,
		Number:           e.Number,
		Void:             e.Void,
		SourceStatusCode: e.SourceStatusCode,
		Successor:        e.Successor,
		Corrects:         e.Corrects,
		Licence:          e.Licence,
	})

	// The position and the index follow the row key, so the events of one subject sort in the order of the log.
	eventKey := binary.BigEndian.AppendUint64(k[:], e.Ref.Position)
	eventKey = binary.BigEndian.AppendUint32(eventKey, e.Ref.Index)
	b.set(TableLog, eventKey, value)
	b.noteInJournal(k)
	return err
}

// History implements rules.Reader.
func (v *View) History(kind statuslog.Kind, subject trust.Subject) (entries []statuslog.Entry) {
	v.forEachValue(TableLog, rules.NewRowKey(kind, subject), func(keySuffix, value []byte) {
		var record storedEntry
		v.recordError(cbor.Unmarshal(value, &record))
		entries = append(entries, statuslog.Entry{
			Ref: statuslog.EventRef{
				Position: binary.BigEndian.Uint64(keySuffix),
				Index:    binary.BigEndian.Uint32(keySuffix[8:]),
			},
			Recorded: record.Recorded,
			Void:     record.Void,
			Number:   record.Number,
			Event: statuslog.Event{
				Kind:             kind,
				Subject:          subject,
				Status:           record.Status,
				Effective:        record.Effective,
				Expires:          record.Expires,
				SourceStatusCode: rules.StatusCodeForHistory(record.SourceStatusCode, v.sourceName),
				Successor:        record.Successor,
				Corrects:         record.Corrects,
				Licence:          record.Licence,
			},
		})
	})

	return entries
}

// A LogScanner walks the keys of the events in a Scope in ascending order. A key repeats for each of its events.
type LogScanner struct {
	view     *View
	scope    Scope
	iterator *pebble.Iterator
	isValid  bool
}

// ScanLog returns a scanner at the first event in a scope. The caller must close it before the view.
func (v *View) ScanLog(scope Scope) *LogScanner {
	s := &LogScanner{view: v, scope: scope, iterator: v.newIterator(TableLog)}
	s.iterator.First()
	s.isValid = v.skipToScope(s.iterator, TableLog, scope)
	return s
}

// IsValid reports whether the scanner is at an event.
func (s *LogScanner) IsValid() bool { return s.isValid }

// Key returns the kind and the subject of the current event.
func (s *LogScanner) Key() rules.RowKey { return s.view.rowKeyOf(s.iterator.Key()) }

// Next moves to the next event.
func (s *LogScanner) Next() {
	s.iterator.Next()
	s.isValid = s.view.skipToScope(s.iterator, TableLog, s.scope)
}

// Close releases the scanner. The view reports any error.
func (s *LogScanner) Close() { s.view.recordError(s.iterator.Close()) }
