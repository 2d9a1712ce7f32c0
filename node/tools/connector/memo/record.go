package memo

import (
	"encoding/binary"
	"iter"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
)

// A Tally is what one source row or one key adds to the counts of a comparison.
type Tally struct {
	IsValid, IsUndated bool // see parse.Counts
	AwaitsListing      bool // the key is in the backlog

	// These are for the census of licences in force.
	Problem   rules.Problem // counts once, unless it is 0
	TypeCode  string
	TypeCount int // is negative for a key whose source rows have been counted more than once
}

// Totals is the sum of the tallies of all that a comparison skips.
type Totals struct {
	Rows, Valid, Undated int
	AwaitingListing      int
	Problems             map[rules.Problem]int
	Types                map[string]int
}

// A record is the stored form of a Trace and a Tally. Its ID is the fingerprint of a source row, or else the subject of
// a key. Records sort by their IDs.
type record []byte

// The offsets of the fields in a record. All numbers are big-endian.
const (
	idOffset           = 0  // 8 bytes
	dueAtOffset        = 8  // 4 bytes
	flagsOffset        = 12 // 1 byte
	problemOffset      = 13 // 1 byte
	typeIndexOffset    = 14 // 2 bytes; see header.TypeCodes
	typeCountOffset    = 16 // 2 bytes, signed
	subjectCountOffset = 18 // 4 bytes
	subjectsOffset     = 22 // subjectBytes for each
	subjectBytes       = 8
)

// The flags of a record.
const (
	isSourceRowFlag = 1 << iota
	isValidFlag
	isUndatedFlag
	awaitsListingFlag
)

// recordFields is a record before it is encoded.
type recordFields struct {
	id          uint64
	isSourceRow bool
	dueAt       trust.Time
	tally       Tally
	typeIndex   int
	subjects    []state.ShortSubject
}

func (f *recordFields) appendTo(b []byte) []byte {
	var flags byte
	for i, isSet := range [...]bool{f.isSourceRow, f.tally.IsValid, f.tally.IsUndated, f.tally.AwaitsListing} {
		if isSet {
			flags |= 1 << i
		}
	}

	b = binary.BigEndian.AppendUint64(b, f.id)
	b = binary.BigEndian.AppendUint32(b, uint32(f.dueAt))
	b = append(b, flags, byte(f.tally.Problem))
	b = binary.BigEndian.AppendUint16(b, uint16(f.typeIndex))
	b = binary.BigEndian.AppendUint16(b, uint16(f.tally.TypeCount))
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.subjects)))
	for _, subject := range f.subjects {
		b = binary.BigEndian.AppendUint64(b, uint64(subject))
	}

	return b
}

// recordsIn yields the records that follow each other in data. It ends before one that is cut off.
func recordsIn(data []byte) iter.Seq[record] {
	return func(yield func(record) bool) {
		for len(data) >= subjectsOffset {
			size := subjectsOffset + subjectBytes*int(binary.BigEndian.Uint32(data[subjectCountOffset:]))
			if size > len(data) || !yield(data[:size]) {
				return
			}

			data = data[size:]
		}
	}
}

func (r record) id() uint64 { return binary.BigEndian.Uint64(r[idOffset:]) }

func (r record) dueAt() trust.Time { return trust.Time(binary.BigEndian.Uint32(r[dueAtOffset:])) }

func (r record) has(flag byte) bool { return r[flagsOffset]&flag != 0 }

func (r record) subjects() iter.Seq[state.ShortSubject] {
	return func(yield func(state.ShortSubject) bool) {
		for rest := r[subjectsOffset:]; len(rest) > 0; rest = rest[subjectBytes:] {
			if !yield(state.ShortSubject(binary.BigEndian.Uint64(rest))) {
				return
			}
		}
	}
}

// A recordSum adds up the tallies of records. It has arrays, because maps would slow down each scan.
type recordSum struct {
	byFlags     [awaitsListingFlag << 1]int
	byProblem   [256]int
	byTypeIndex []int
}

func (s *recordSum) add(r record) {
	s.byFlags[int(r[flagsOffset])%len(s.byFlags)]++
	s.byProblem[r[problemOffset]]++
	if i := int(binary.BigEndian.Uint16(r[typeIndexOffset:])); i < len(s.byTypeIndex) { // or else r is corrupt
		s.byTypeIndex[i] += int(int16(binary.BigEndian.Uint16(r[typeCountOffset:])))
	}
}

func (s *recordSum) countWith(flag int) (count int) {
	for flags, n := range s.byFlags {
		if flags&flag != 0 {
			count += n
		}
	}

	return count
}

func (s *recordSum) totals(typeCodes []string) Totals {
	totals := Totals{
		Rows:            s.countWith(isSourceRowFlag),
		Valid:           s.countWith(isValidFlag),
		Undated:         s.countWith(isUndatedFlag),
		AwaitingListing: s.countWith(awaitsListingFlag),
		Problems:        map[rules.Problem]int{},
		Types:           map[string]int{},
	}
	for problem, count := range s.byProblem {
		if problem != 0 && count != 0 {
			totals.Problems[rules.Problem(problem)] = count
		}
	}

	for i, count := range s.byTypeIndex {
		if count != 0 {
			totals.Types[typeCodes[i]] = count
		}
	}

	return totals
}
