package state

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A leaf is stored in parts, so that a lookup reads one block however large the leaf is. A part has
// the following layout, with big-endian numbers:
//
//	flags (1), number of events (1), recorded (8), batch number (8), bytes before the first event (2), length of the authority (2)
//	the authority, the length of each event (2 each), a range of the leaf's bytes
//
// Concatenating these ranges yields the leaf as it was received.
const (
	eventsPerPart  = 32 // the number of a part must fit in a byte
	partHeaderSize = 22

	partFlagOperator = 1 << 0
	partFlagLast     = 1 << 1
)

var errMalformedPart = errors.New("malformed leaf part")

func leafPartCount(s *statuslog.SignedBatch) int {
	return (len(s.Events) + eventsPerPart - 1) / eventsPerPart
}

// StoreLeaf calls put with the keys and values of a leaf, in key order. raw is the encoded leaf and
// signedBatch is its batch. put must copy its arguments.
func StoreLeaf(
	province trust.Province,
	leaf statuslog.Leaf,
	raw []byte,
	signedBatch *statuslog.SignedBatch,
	put func(key, value []byte),
) {
	batchOffset := len(raw) - len(signedBatch.Raw) // a leaf ends with its batch
	value := make([]byte, 0, min(len(raw)+128, 2048))
	for partIndex, storedBytes := 0, 0; partIndex < leafPartCount(signedBatch); partIndex++ {
		firstEvent := partIndex * eventsPerPart
		endEvent := min((partIndex+1)*eventsPerPart, len(signedBatch.Events))
		startOffset, _ := signedBatch.EventSpan(firstEvent)
		_, endOffset := signedBatch.EventSpan(endEvent - 1)
		flags := byte(0)
		if signedBatch.Operator {
			flags |= partFlagOperator
		}

		if endEvent == len(signedBatch.Events) {
			flags |= partFlagLast
			endOffset = len(signedBatch.Raw)
		}

		value = append(value[:0], flags, byte(endEvent-firstEvent))
		value = binary.BigEndian.AppendUint64(value, uint64(leaf.Recorded))
		value = binary.BigEndian.AppendUint64(value, signedBatch.Number)
		value = binary.BigEndian.AppendUint16(value, uint16(batchOffset+startOffset-storedBytes))
		value = binary.BigEndian.AppendUint16(value, uint16(len(signedBatch.Authority)))
		value = append(value, signedBatch.Authority...)
		for i := firstEvent; i < endEvent; i++ {
			from, to := signedBatch.EventSpan(i)
			value = binary.BigEndian.AppendUint16(value, uint16(to-from))
		}

		value = append(value, raw[storedBytes:batchOffset+endOffset]...)
		storedBytes = batchOffset + endOffset
		put(store.LeafPartKey(province, leaf.Position, uint8(partIndex)), value)
	}
}

// A leafPart refers to the sections of a stored value.
type leafPart struct{ header, authority, eventLengths, leafBytes []byte }

func parseLeafPart(value []byte) (leafPart, error) {
	if len(value) < partHeaderSize {
		return leafPart{}, errMalformedPart
	}

	lengthsOffset := partHeaderSize + int(binary.BigEndian.Uint16(value[20:]))
	leafBytesOffset := lengthsOffset + 2*int(value[1])
	if len(value) < leafBytesOffset {
		return leafPart{}, errMalformedPart
	}

	return leafPart{
		value[:partHeaderSize],
		value[partHeaderSize:lengthsOffset],
		value[lengthsOffset:leafBytesOffset],
		value[leafBytesOffset:],
	}, nil
}

func (p *leafPart) isLast() bool { return p.header[0]&partFlagLast != 0 }

// parseEntry parses one event of the part. The result does not refer to the part.
func (p *leafPart) parseEntry(ref statuslog.EventRef) (statuslog.Entry, error) {
	indexInPart := int(ref.Index % eventsPerPart)
	offset := int(binary.BigEndian.Uint16(p.header[18:]))
	if 2*indexInPart >= len(p.eventLengths) {
		return statuslog.Entry{}, errMalformedPart
	}

	for i := range indexInPart {
		offset += int(binary.BigEndian.Uint16(p.eventLengths[2*i:]))
	}

	event, _, err := statuslog.ReadEvent(p.leafBytes[min(offset, len(p.leafBytes)):])
	return statuslog.Entry{
		Ref:       ref,
		Event:     event,
		Authority: string(p.authority),
		Operator:  p.header[0]&partFlagOperator != 0,
		Recorded:  trust.Time(binary.BigEndian.Uint64(p.header[2:])),
		Number:    binary.BigEndian.Uint64(p.header[10:]),
	}, asFatal(err)
}

// readEvent returns the event that a key points to, unless isHidden returns true for its position.
// The event's subject or authority may differ from the one that was looked up. A key whose event is
// missing is always an error.
func readEvent(
	r store.Reader,
	province trust.Province,
	key []byte,
	isHidden func(position uint64) bool,
) (entry statuslog.Entry, ok bool, err error) {
	position, index, err := store.EventPosition(key)
	if err != nil {
		return entry, false, err
	}

	if isHidden(position) {
		return entry, false, nil
	}

	err = r.WithValue(store.LeafPartKey(province, position, uint8(index/eventsPerPart)), func(value []byte) error {
		p, err := parseLeafPart(value)
		if err != nil {
			return err
		}

		entry, err = p.parseEntry(statuslog.EventRef{Position: position, Index: index})
		return err
	})
	if err != nil {
		return entry, false, err
	}

	if !store.EventKeyMatches(key, uint8(entry.Kind), entry.Subject) {
		return entry, false, fmt.Errorf("event %d at position %d of %s is missing from the database",
			index, position, province)
	}

	return entry, true, nil
}

// eachLeafByPosition calls f with the leaves at the positions [position, endPosition), all of which
// must exist. The next leaf overwrites raw.
func eachLeafByPosition(
	r store.Reader,
	province trust.Province,
	position, endPosition uint64,
	f func(raw []byte) error,
) error {
	if position == endPosition {
		return nil
	}

	var raw []byte
	nextPart := uint8(0)
	missingPartErr := func() error {
		return fmt.Errorf("part %d of the leaf at position %d of %s is missing from the database",
			nextPart, position, province)
	}

	err := r.Scan(
		store.LeafPartKey(province, position, 0),
		store.LeafPartKey(province, endPosition, 0),
		func(key, value []byte) error {
			if string(key) != string(store.LeafPartKey(province, position, nextPart)) {
				return missingPartErr()
			}

			p, err := parseLeafPart(value)
			if err != nil {
				return err
			}

			raw = append(raw, p.leafBytes...)
			nextPart++
			if p.isLast() {
				err = f(raw)
				raw = raw[:0]
				nextPart = 0
				position++
			}

			return err
		},
	)
	if err != nil {
		return err
	}

	if position != endPosition {
		return missingPartErr()
	}

	return nil
}

// rawLeafAtPosition returns the bytes of the leaf at a position, which must exist.
func rawLeafAtPosition(r store.Reader, province trust.Province, position uint64) (leaf []byte, err error) {
	err = eachLeafByPosition(r, province, position, position+1, func(raw []byte) error {
		leaf = raw
		return nil
	})

	return leaf, err
}

// metadataReadAhead limits how many metadata records EachLeaf reads ahead of their leaves.
const metadataReadAhead = 64

// EachLeaf calls f with the stored leaves at the indexes [from, to), until f returns an error. f
// must not keep raw. A gap is an error, but the scan ends early if the stored leaves end before to.
func EachLeaf(r store.Reader, province trust.Province, from, to uint64, f func(raw []byte) error) error {
	if from >= to {
		return nil
	}

	// Positions may have gaps. Each run of consecutive positions, [runStart, runEnd), is read in
	// one scan.
	var runStart, runEnd uint64
	index := from
	addToRun := func(key []byte, metadata *leafMetadata) error {
		if string(key) != string(store.LeafMetadataKey(province, index)) {
			return fmt.Errorf("the metadata of leaf %d of %s is missing from the database", index, province)
		}

		startsRun := metadata.Position != runEnd || runEnd-runStart == metadataReadAhead
		if startsRun {
			if err := eachLeafByPosition(r, province, runStart, runEnd, f); err != nil {
				return err
			}

			runStart = metadata.Position
		}

		runEnd = metadata.Position + 1
		index++
		return nil
	}

	err := scanRecords(r, store.LeafMetadataKey(province, from), store.LeafMetadataKey(province, to), addToRun)
	if err != nil {
		return err
	}

	return eachLeafByPosition(r, province, runStart, runEnd, f)
}

// RawLeaf returns the bytes of the leaf at an index, which must exist.
func RawLeaf(r store.Reader, province trust.Province, index uint64) ([]byte, error) {
	var metadata leafMetadata
	if err := loadRequired(r, store.LeafMetadataKey(province, index), &metadata); err != nil {
		return nil, err
	}

	return rawLeafAtPosition(r, province, metadata.Position)
}
