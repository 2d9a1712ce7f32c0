package statuslog

import (
	"bytes"
	"reflect"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/cborversion"
)

// docs/spec.md has the CDDL of these maps. Required keys are always encoded, so decode detects a
// missing one.

type batchMap struct {
	Version   uint64     `cbor:"1,keyasint"`
	Province  string     `cbor:"2,keyasint"`
	Authority string     `cbor:"3,keyasint"`
	Number    uint64     `cbor:"4,keyasint"`
	Time      int64      `cbor:"5,keyasint"`
	Operator  bool       `cbor:"6,keyasint"`
	Events    []eventMap `cbor:"7,keyasint"`

	Extensions trust.Extensions `cbor:"8,keyasint,omitempty"`
}

type eventMap struct {
	Kind             uint8     `cbor:"1,keyasint"`
	Subject          []byte    `cbor:"2,keyasint"`
	Status           uint8     `cbor:"3,keyasint"`
	Effective        int64     `cbor:"4,keyasint"`
	Expires          int64     `cbor:"5,keyasint,omitempty"`
	Reason           string    `cbor:"6,keyasint,omitempty"`
	SourceStatusCode string    `cbor:"7,keyasint,omitempty"`
	Successor        *linkPair `cbor:"9,keyasint,omitempty"`
	Corrects         *refPair  `cbor:"10,keyasint,omitempty"`
	Licence          []byte    `cbor:"11,keyasint,omitempty"`
}

type linkPair struct {
	_        struct{} `cbor:",toarray"`
	Province string
	Subject  []byte
}

type refPair struct {
	_        struct{} `cbor:",toarray"`
	Position uint64
	Index    uint32
}

// The reader's bounds keep memory proportional to the input. The options are constant, so an error
// would fail every test.
var (
	reader, _ = cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		MaxNestedLevels:   6,
		MaxArrayElements:  MaxEvents,
		MaxMapPairs:       16,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		UTF8:              cbor.UTF8RejectInvalid,
	}.DecModeWithTags(signTags)
	writer, _ = cbor.CoreDetEncOptions().EncModeWithTags(signTags)

	signTags = func() cbor.TagSet {
		tags := cbor.NewTagSet()
		required := cbor.TagOptions{DecTag: cbor.DecTagRequired, EncTag: cbor.EncTagRequired}
		if err := tags.Add(required, reflect.TypeFor[sign1](), sign1Tag); err != nil {
			panic(err)
		}

		return tags
	}()
)

// encode cannot fail, because v consists only of integers, strings and bytes.
func encode(v any) []byte {
	b, err := writer.Marshal(v)
	if err != nil {
		panic(err)
	}

	return b
}

// decode parses b into v. It rejects b unless b is the deterministic encoding of the result.
func decode(b []byte, v any, what string) error {
	if err := reader.Unmarshal(b, v); err != nil {
		return trust.Refuse(trust.Malformed, "reading %s: %.200s", what, err)
	}

	if !bytes.Equal(encode(v), b) {
		return trust.Refuse(trust.Malformed, "%s is not in the deterministic encoding, or a required field is missing",
			what)
	}

	return nil
}

func encodeBatch(b *Batch) []byte {
	m := batchMap{
		Version:    FormatVersion,
		Province:   string(b.Province),
		Authority:  b.Authority,
		Number:     b.Number,
		Time:       int64(b.Time),
		Operator:   b.Operator,
		Events:     make([]eventMap, len(b.Events)),
		Extensions: b.Extensions,
	}
	for i := range b.Events {
		e := &b.Events[i]
		m.Events[i] = eventMap{
			Kind:             uint8(e.Kind),
			Subject:          e.Subject[:],
			Status:           uint8(e.Status),
			Effective:        int64(e.Effective),
			Expires:          int64(e.Expires),
			Reason:           e.Reason,
			SourceStatusCode: e.SourceStatusCode,
			Successor:        pairOf(e.Successor),
		}
		if e.Licence != nil {
			m.Events[i].Licence = e.Licence[:]
		}

		if e.Corrects != nil {
			m.Events[i].Corrects = &refPair{Position: e.Corrects.Position, Index: e.Corrects.Index}
		}
	}

	return encode(&m)
}

// decodeBatch parses and validates a payload.
func decodeBatch(payload []byte) (Batch, error) {
	if err := cborversion.Check("status batch", payload, FormatVersion); err != nil {
		return Batch{}, err
	}

	var m batchMap
	if err := decode(payload, &m, "the payload of a status batch"); err != nil {
		return Batch{}, err
	}

	b := Batch{
		Province:   trust.Province(m.Province),
		Authority:  m.Authority,
		Number:     m.Number,
		Time:       trust.Time(m.Time),
		Operator:   m.Operator,
		Events:     make([]Event, len(m.Events)),
		Extensions: m.Extensions,
	}
	for i := range m.Events {
		if err := m.Events[i].into(&b.Events[i], i); err != nil {
			return Batch{}, err
		}
	}

	return b, b.Check()
}

func (m *eventMap) into(e *Event, i int) error {
	if len(m.Subject) != trust.HashSize {
		return trust.Refuse(trust.Malformed, "subject of event %d has %d bytes, want %d",
			i, len(m.Subject), trust.HashSize)
	}

	*e = Event{
		Kind:             Kind(m.Kind),
		Subject:          trust.Subject(m.Subject),
		Status:           Status(m.Status),
		Effective:        trust.Time(m.Effective),
		Expires:          trust.Time(m.Expires),
		Reason:           m.Reason,
		SourceStatusCode: m.SourceStatusCode,
	}
	if m.Corrects != nil {
		e.Corrects = &EventRef{Position: m.Corrects.Position, Index: m.Corrects.Index}
	}

	if len(m.Licence) == trust.HashSize {
		e.Licence = new(trust.Subject(m.Licence))
	} else if m.Licence != nil {
		return trust.Refuse(trust.Malformed, "licence of event %d has %d bytes, want %d",
			i, len(m.Licence), trust.HashSize)
	}

	var err error
	e.Successor, err = m.Successor.link(i)
	return err
}

func pairOf(l *Link) *linkPair {
	if l == nil {
		return nil
	}

	return &linkPair{Province: string(l.Province), Subject: l.Subject[:]}
}

func (p *linkPair) link(i int) (*Link, error) {
	if p == nil {
		return nil, nil
	}

	if len(p.Subject) != trust.HashSize {
		return nil, trust.Refuse(trust.Malformed, "link of event %d has a subject of %d bytes, want %d",
			i, len(p.Subject), trust.HashSize)
	}

	return &Link{Province: trust.Province(p.Province), Subject: trust.Subject(p.Subject)}, nil
}
