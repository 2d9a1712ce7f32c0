package statuslog

import (
	"bytes"
	"math"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// This file reads a batch in one pass. The general reader in payload.go explains the input that it
// declines. FuzzReadersAgree checks that both accept the same batches with the same result.

const (
	// minEventBytes is the size of an event with only the required fields and one-byte numbers.
	minEventBytes = 1 + 2 + 3 + trust.HashSize + 2 + 2
	// MaxEventBytes bounds a valid encoded event.
	MaxEventBytes = 512
)

// scanSigned checks the form, encoding and sizes of a signed batch, but not the rules of
// Batch.Check. It returns nil on failure.
func scanSigned(signed []byte) *SignedBatch {
	s := &SignedBatch{Raw: signed}
	c := cursor{input: signed}
	s.protected = c.expect(majorTag | sign1Tag).expect(majorArray | 4).content(majorBytes)
	s.payload = c.expect(majorMap).content(majorBytes)
	payload := cursor{input: signed[:c.at], at: c.at - len(s.payload)}
	s.signature = c.content(majorBytes)

	headers := cursor{input: s.protected}
	headers.require(headers.expect(majorMap|3).expect(1).integer() == Algorithm)
	s.KeyID = headers.expect(4).hash()
	headers.require(string(headers.expect(16).content(majorText)) == PayloadType)
	if !c.done() || !headers.done() || len(s.signature) != sm2sig.RawSize {
		return nil
	}

	s.offsets = payload.batch(&s.Batch)
	if !payload.done() {
		return nil
	}

	return s
}

// batch reads a payload. It returns the offset of each event, followed by the end of the last.
func (c *cursor) batch(b *Batch) (offsets []uint32) {
	hasExtensions := c.accept(majorMap | 8)
	if !hasExtensions {
		c.expect(majorMap | 7)
	}

	c.require(c.expect(1).number() == FormatVersion)
	b.Province = trust.Province(c.expect(2).text(""))
	b.Authority = c.expect(3).text("")
	b.Number = c.expect(4).number()
	b.Time = trust.Time(c.expect(5).integer())
	b.Operator = c.expect(6).accept(cborTrue)
	if !b.Operator {
		c.expect(cborFalse)
	}

	// The size of the input bounds the allocation, whatever length the array claims.
	n := c.expect(7).argument(majorArray, uint64(min(MaxEvents, len(c.input)/minEventBytes)))
	b.Events = make([]Event, n)
	offsets = make([]uint32, n+1)
	for i := 0; i < len(b.Events) && !c.failed; i++ {
		offsets[i] = uint32(c.at)
		c.event(&b.Events[i], &b.Events[max(0, i-1)])
	}

	offsets[n] = uint32(c.at)
	if hasExtensions {
		b.Extensions = c.expect(8).extensions()
	}

	return offsets
}

// extensions reads a map that is not empty. The deterministic encoding orders the names by their
// encoded bytes, so shorter ones come first.
func (c *cursor) extensions() trust.Extensions {
	n := c.argument(majorMap, trust.MaxExtensions)
	c.require(n > 0)
	e := make(trust.Extensions, n)
	var previous []byte
	for range n {
		from := c.at
		name := c.text("")
		c.require(bytes.Compare(previous, c.input[from:c.at]) < 0)
		previous = c.input[from:c.at]
		e[name] = bytes.Clone(c.content(majorBytes))
	}

	return e
}

// event reads into the zero event e. Texts that equal those of previous share their memory.
func (c *cursor) event(e, previous *Event) {
	fields := c.argument(majorMap, 10)
	c.require(fields >= 4)
	e.Kind = Kind(c.expect(1).argument(majorUnsigned, math.MaxUint8))
	e.Subject = c.expect(2).hash()
	e.Status = Status(c.expect(3).argument(majorUnsigned, math.MaxUint8))
	e.Effective = trust.Time(c.expect(4).integer())

	// The optional fields follow, with ascending keys.
	for lastKey := uint64(4); fields > 4; fields-- {
		key := c.argument(majorUnsigned, 11)
		c.require(key > lastKey)
		lastKey = key
		switch key {
		case 5:
			e.Expires = trust.Time(c.integer())
			c.require(e.Expires != 0)
		case 6:
			e.Reason = c.text(previous.Reason)
		case 7:
			e.SourceStatusCode = c.text(previous.SourceStatusCode)
		case 9:
			e.Successor = c.link()
		case 10:
			c.expect(majorArray | 2)
			e.Corrects = &EventRef{Position: c.number(), Index: uint32(c.argument(majorUnsigned, math.MaxUint32))}
		case 11:
			e.Licence = new(trust.Subject(c.hash()))
		default:
			c.require(false) // no field has the key 8
		}
	}
}

func (c *cursor) link() *Link {
	c.expect(majorArray | 2)
	return &Link{Province: trust.Province(c.text("")), Subject: c.hash()}
}

// EventSpan locates the event with index i: Raw[from:to] is its encoding.
func (s *SignedBatch) EventSpan(i int) (from, to int) { return int(s.offsets[i]), int(s.offsets[i+1]) }

// ReadEvent parses the event at the start of b and returns its size in bytes. It checks only the
// encoding, so b must be part of a batch that ReadBatch has accepted. The event does not refer to
// b. The error is Malformed.
func ReadEvent(b []byte) (e Event, size int, err error) {
	c := cursor{input: b}
	c.event(&e, &e)
	if c.failed {
		return Event{}, 0, trust.Refuse(
			trust.Malformed,
			"the bytes do not start with an event in the deterministic encoding",
		)
	}

	return e, c.at, nil
}
