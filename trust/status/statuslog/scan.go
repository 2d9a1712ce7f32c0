package statuslog

import (
	"bytes"
	"math"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// This file reads a batch in one pass. The general reader in payload.go supplies the error for
// input that this reader rejects. FuzzReadersAgree checks that both accept the same batches with
// the same result.

const (
	// minEventBytes is the size of an event with only the required fields and one-byte numbers.
	minEventBytes = 1 + 2 + 3 + trust.HashSize + 2 + 2
	// MaxEventBytes bounds a valid encoded event.
	MaxEventBytes = 512
)

// scanSignedBatch checks the form, encoding and sizes of a signed batch, but not the rules of
// Batch.Check. It returns nil on failure.
func scanSignedBatch(raw []byte) *SignedBatch {
	batch := &SignedBatch{Raw: raw}
	c := cborCursor{input: raw}
	batch.protected = c.expect(majorTag | sign1Tag).expect(majorArray | 4).readBytes(majorBytes)
	batch.payload = c.expect(majorMap).readBytes(majorBytes)
	payloadCursor := cborCursor{input: raw[:c.pos], pos: c.pos - len(batch.payload)}
	batch.signature = c.readBytes(majorBytes)

	headerCursor := cborCursor{input: batch.protected}
	headerCursor.require(headerCursor.expect(majorMap|3).expect(1).readInt() == Algorithm)
	batch.KeyID = headerCursor.expect(4).readHash()
	headerCursor.require(string(headerCursor.expect(16).readBytes(majorText)) == PayloadType)
	if !c.isFullyRead() || !headerCursor.isFullyRead() || len(batch.signature) != sm2sig.RawSignatureSize {
		return nil
	}

	batch.eventOffsets = payloadCursor.readBatch(&batch.Batch)
	if !payloadCursor.isFullyRead() {
		return nil
	}

	return batch
}

// readBatch reads a payload. It returns the offset of each event, followed by the end of the last
// event.
func (c *cborCursor) readBatch(b *Batch) (offsets []uint32) {
	hasExtensions := c.accept(majorMap | 8)
	if !hasExtensions {
		c.expect(majorMap | 7)
	}

	c.require(c.expect(1).readUint() == FormatVersion)
	b.Province = trust.Province(c.expect(2).readText(""))
	b.Authority = c.expect(3).readText("")
	b.Number = c.expect(4).readUint()
	b.Time = trust.Time(c.expect(5).readInt())
	b.Operator = c.expect(6).accept(cborTrue)
	if !b.Operator {
		c.expect(cborFalse)
	}

	// The size of the input bounds the allocation, whatever length the array claims.
	eventCount := c.expect(7).readArgument(majorArray, uint64(min(MaxEvents, len(c.input)/minEventBytes)))
	b.Events = make([]Event, eventCount)
	offsets = make([]uint32, eventCount+1)
	for i := 0; i < len(b.Events) && !c.failed; i++ {
		offsets[i] = uint32(c.pos)
		c.readEvent(&b.Events[i], &b.Events[max(0, i-1)])
	}

	offsets[eventCount] = uint32(c.pos)
	if hasExtensions {
		b.Extensions = c.expect(8).readExtensions()
	}

	return offsets
}

// readExtensions reads a map that is not empty. The deterministic encoding orders the names by
// their encoded bytes, so shorter ones come first.
func (c *cborCursor) readExtensions() trust.Extensions {
	n := c.readArgument(majorMap, trust.MaxExtensions)
	c.require(n > 0)
	extensions := make(trust.Extensions, n)
	var previousKey []byte
	for range n {
		start := c.pos
		name := c.readText("")
		c.require(bytes.Compare(previousKey, c.input[start:c.pos]) < 0)
		previousKey = c.input[start:c.pos]
		extensions[name] = bytes.Clone(c.readBytes(majorBytes))
	}

	return extensions
}

// readEvent reads an event into e, which must be zero. Strings that equal those in previous share
// their memory.
func (c *cborCursor) readEvent(e, previous *Event) {
	fieldCount := c.readArgument(majorMap, 10)
	c.require(fieldCount >= 4)
	e.Kind = Kind(c.expect(1).readArgument(majorUnsigned, math.MaxUint8))
	e.Subject = c.expect(2).readHash()
	e.Status = Status(c.expect(3).readArgument(majorUnsigned, math.MaxUint8))
	e.Effective = trust.Time(c.expect(4).readInt())

	// The optional fields follow, with ascending keys.
	for lastKey := uint64(4); fieldCount > 4; fieldCount-- {
		key := c.readArgument(majorUnsigned, 11)
		c.require(key > lastKey)
		lastKey = key
		switch key {
		case 5:
			e.Expires = trust.Time(c.readInt())
			c.require(e.Expires != 0)
		case 6:
			e.Reason = c.readText(previous.Reason)
		case 7:
			e.SourceStatusCode = c.readText(previous.SourceStatusCode)
		case 9:
			e.Successor = c.readLink()
		case 10:
			c.expect(majorArray | 2)
			e.Corrects = &EventRef{Position: c.readUint(), Index: uint32(c.readArgument(majorUnsigned, math.MaxUint32))}
		case 11:
			e.Licence = new(trust.Subject(c.readHash()))
		default:
			c.require(false) // no field has the key 8
		}
	}
}

func (c *cborCursor) readLink() *Link {
	c.expect(majorArray | 2)
	return &Link{Province: trust.Province(c.readText("")), Subject: c.readHash()}
}

// EventSpan locates the event with index i: Raw[start:end] is its encoding.
func (s *SignedBatch) EventSpan(i int) (start, end int) {
	return int(s.eventOffsets[i]), int(s.eventOffsets[i+1])
}

// ReadEvent parses the event at the start of b and returns its size in bytes. It checks only the
// encoding, so b must be part of a batch that ReadBatch has accepted. The event does not refer to
// b. The error is Malformed.
func ReadEvent(b []byte) (e Event, size int, err error) {
	c := cborCursor{input: b}
	c.readEvent(&e, &e)
	if c.failed {
		return Event{}, 0, trust.Refuse(trust.Malformed,
			"the data does not start with a deterministically encoded event")
	}

	return e, c.pos, nil
}
