package memo

import (
	"bytes"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/spill"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
)

// RecordRow ends the parsing of a source row, and makes the subjects in the Trace dirty.
func (m *Memo) RecordRow(fingerprint uint64, tally Tally) error {
	for _, subject := range m.Trace.subjects {
		m.dirty.add(subject)
	}

	return m.record(recordFields{id: fingerprint, isSourceRow: true, tally: tally})
}

// RecordKey ends the decision about a key. r is the table's row with that key, which may be missing.
func (m *Memo) RecordKey(r *rules.Row, tally Tally) error {
	t := m.Trace
	t.AddRow(r)

	// The source rows behind r have records with its subject and its times. For most keys, there is nothing to add.
	hasOtherSubjects := len(t.subjects) > 1
	isDueEarlier := t.dueAt < t.firstEffectOf(r.EffectiveAt, r.ExpiresAt)
	hasMoreDependencies := hasOtherSubjects || isDueEarlier
	needsRecord := r.IsMissing || hasMoreDependencies || tally != Tally{}
	if !needsRecord {
		t.Reset()
		return nil
	}

	return m.record(recordFields{id: uint64(state.Shorten(r.Key.Subject())), tally: tally})
}

// record completes f from the Trace, which it empties, and keeps the record for Save.
func (m *Memo) record(f recordFields) error {
	defer m.Trace.Reset()

	if m.IsDisposable {
		return nil
	}

	f.dueAt = min(m.Trace.dueAt, nextRefresh(f.id, m.Now))
	typeIndex, hasTypeIndex := m.typeIndex(f.tally.TypeCode)
	if !hasTypeIndex || f.tally.TypeCount < math.MinInt16 { // the record has no room for its tally
		f.dueAt = 0
	}

	f.typeIndex = typeIndex
	f.subjects = m.Trace.subjects
	return m.newRecords.add(&f)
}

// refreshPeriod is the time within which every record is due, so that the rules of a later release reach every row.
const refreshPeriod = 7 * 24 * 3600

// nextRefresh returns the next time at which the record with an ID is due in any case. Each ID has a fixed second in
// the period. Neighbouring IDs have neighbouring seconds, so a comparison refreshes few blocks.
func nextRefresh(id uint64, now trust.Time) trust.Time {
	secondInPeriod, _ := bits.Mul64(id, refreshPeriod) // scales the range of all IDs down to that of the period
	sinceLastTurn := (now - trust.Time(secondInPeriod)) % refreshPeriod
	return now - sinceLastTurn + refreshPeriod
}

// maxTypeCodes bounds the size of the header for a column of garbage.
const maxTypeCodes = 1000

// typeIndex returns the index of a code in the header, to which it adds a new code. It reports false if the header is
// full.
func (m *Memo) typeIndex(code string) (index int, ok bool) {
	if index, ok := m.typeIndexes[code]; ok || len(m.stored.TypeCodes) >= maxTypeCodes {
		return index, ok
	}

	code = strings.Clone(code) // it may point into a large buffer
	m.typeIndexes[code] = len(m.stored.TypeCodes)
	m.stored.TypeCodes = append(m.stored.TypeCodes, code)
	return m.typeIndexes[code], true
}

// A recordSorter sorts records in little memory, in the same way as state.Sorter does rows.
type recordSorter struct {
	file    *spill.File
	buckets [256]spill.Bucket // by the first byte of the ID
	isEmpty bool

	nextBucket int      // the first that has not been sorted
	sorted     []record // what is left of the bucket before that
}

const bucketBufferBytes = 8 << 10

func newRecordSorter(file *spill.File) *recordSorter { return &recordSorter{file: file, isEmpty: true} }

func (s *recordSorter) add(f *recordFields) error {
	s.isEmpty = false
	bucket := &s.buckets[f.id>>56]
	bucket.Buffer = f.appendTo(bucket.Buffer)
	if len(bucket.Buffer) < bucketBufferBytes {
		return nil
	}

	return s.file.Spill(bucket)
}

// peek returns the first record that has not been dropped, or nil. After the first call, nothing may be added.
func (s *recordSorter) peek() (record, error) {
	for ; len(s.sorted) == 0; s.nextBucket++ {
		if s.nextBucket == len(s.buckets) {
			return nil, nil
		}

		for chunk, err := range s.file.Chunks(&s.buckets[s.nextBucket]) {
			if err != nil {
				return nil, err
			}

			s.sorted = slices.AppendSeq(s.sorted, recordsIn(slices.Clone(chunk)))
		}

		slices.SortFunc(s.sorted, compareRecords)
	}

	return s.sorted[0], nil
}

// drop removes the record that peek has returned.
func (s *recordSorter) drop() { s.sorted = s.sorted[1:] }

// compareRecords orders records by their IDs, and equal IDs by the other fields.
func compareRecords(a, b record) int { return bytes.Compare(a, b) }
