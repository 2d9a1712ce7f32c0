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

type wireBatch struct {
	Version   uint64      `cbor:"1,keyasint"`
	Province  string      `cbor:"2,keyasint"`
	Authority string      `cbor:"3,keyasint"`
	Number    uint64      `cbor:"4,keyasint"`
	Time      int64       `cbor:"5,keyasint"`
	Operator  bool        `cbor:"6,keyasint"`
	Events    []wireEvent `cbor:"7,keyasint"`

	Extensions trust.Extensions `cbor:"8,keyasint,omitempty"`
}

type wireEvent struct {
	Kind             uint8         `cbor:"1,keyasint"`
	Subject          []byte        `cbor:"2,keyasint"`
	Status           uint8         `cbor:"3,keyasint"`
	Effective        int64         `cbor:"4,keyasint"`
	Expires          int64         `cbor:"5,keyasint,omitempty"`
	Reason           string        `cbor:"6,keyasint,omitempty"`
	SourceStatusCode string        `cbor:"7,keyasint,omitempty"`
	Successor        *wireLink     `cbor:"9,keyasint,omitempty"`
	Corrects         *wireEventRef `cbor:"10,keyasint,omitempty"`
	Licence          []byte        `cbor:"11,keyasint,omitempty"`
}

type wireLink struct {
	_        struct{} `cbor:",toarray"`
	Province string
	Subject  []byte
}

type wireEventRef struct {
	_        struct{} `cbor:",toarray"`
	Position uint64
	Index    uint32
}

// The decoder's limits keep memory proportional to the input. The options are constant, so an error
// would fail every test.
var (
	decMode, _ = cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		MaxNestedLevels:   6,
		MaxArrayElements:  MaxEvents,
		MaxMapPairs:       16,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		UTF8:              cbor.UTF8RejectInvalid,
	}.DecModeWithTags(coseTags)
	encMode, _ = cbor.CoreDetEncOptions().EncModeWithTags(coseTags)

	coseTags = func() cbor.TagSet {
		tags := cbor.NewTagSet()
		required := cbor.TagOptions{DecTag: cbor.DecTagRequired, EncTag: cbor.EncTagRequired}
		if err := tags.Add(required, reflect.TypeFor[coseSign1](), sign1Tag); err != nil {
			panic(err)
		}

		return tags
	}()
)

// encode cannot fail, because v consists only of integers, strings and bytes.
func encode(v any) []byte {
	b, err := encMode.Marshal(v)
	if err != nil {
		panic(err)
	}

	return b
}

// decode parses b into v. It rejects b unless b is the deterministic encoding of the result.
func decode(b []byte, v any, description string) error {
	if err := decMode.Unmarshal(b, v); err != nil {
		return trust.Refuse(trust.Malformed, "reading %s: %.200s", description, err)
	}

	if !bytes.Equal(encode(v), b) {
		return trust.Refuse(trust.Malformed,
			"invalid encoding of %s: it is not deterministic, or a required field is missing", description)
	}

	return nil
}

func encodeBatch(b *Batch) []byte {
	wire := wireBatch{
		Version:    FormatVersion,
		Province:   string(b.Province),
		Authority:  b.Authority,
		Number:     b.Number,
		Time:       int64(b.Time),
		Operator:   b.Operator,
		Events:     make([]wireEvent, len(b.Events)),
		Extensions: b.Extensions,
	}
	for i := range b.Events {
		e := &b.Events[i]
		wire.Events[i] = wireEvent{
			Kind:             uint8(e.Kind),
			Subject:          e.Subject[:],
			Status:           uint8(e.Status),
			Effective:        int64(e.Effective),
			Expires:          int64(e.Expires),
			Reason:           e.Reason,
			SourceStatusCode: e.SourceStatusCode,
			Successor:        newWireLink(e.Successor),
		}
		if e.Licence != nil {
			wire.Events[i].Licence = e.Licence[:]
		}

		if e.Corrects != nil {
			wire.Events[i].Corrects = &wireEventRef{Position: e.Corrects.Position, Index: e.Corrects.Index}
		}
	}

	return encode(&wire)
}

// decodeBatch parses and validates a payload.
func decodeBatch(payload []byte) (Batch, error) {
	if err := cborversion.Check("status batch", payload, FormatVersion); err != nil {
		return Batch{}, err
	}

	var wire wireBatch
	if err := decode(payload, &wire, "the payload of a status batch"); err != nil {
		return Batch{}, err
	}

	b := Batch{
		Province:   trust.Province(wire.Province),
		Authority:  wire.Authority,
		Number:     wire.Number,
		Time:       trust.Time(wire.Time),
		Operator:   wire.Operator,
		Events:     make([]Event, len(wire.Events)),
		Extensions: wire.Extensions,
	}
	for i := range wire.Events {
		if err := wire.Events[i].decodeInto(&b.Events[i], i); err != nil {
			return Batch{}, err
		}
	}

	return b, b.Check()
}

func (w *wireEvent) decodeInto(e *Event, eventIndex int) error {
	if len(w.Subject) != trust.HashSize {
		return trust.Refuse(trust.Malformed, "the subject of event %d is %d bytes, must be %d",
			eventIndex, len(w.Subject), trust.HashSize)
	}

	*e = Event{
		Kind:             Kind(w.Kind),
		Subject:          trust.Subject(w.Subject),
		Status:           Status(w.Status),
		Effective:        trust.Time(w.Effective),
		Expires:          trust.Time(w.Expires),
		Reason:           w.Reason,
		SourceStatusCode: w.SourceStatusCode,
	}
	if w.Corrects != nil {
		e.Corrects = &EventRef{Position: w.Corrects.Position, Index: w.Corrects.Index}
	}

	if len(w.Licence) == trust.HashSize {
		e.Licence = new(trust.Subject(w.Licence))
	} else if w.Licence != nil {
		return trust.Refuse(trust.Malformed, "the licence of event %d is %d bytes, must be %d",
			eventIndex, len(w.Licence), trust.HashSize)
	}

	var err error
	e.Successor, err = w.Successor.toLink(eventIndex)
	return err
}

func newWireLink(l *Link) *wireLink {
	if l == nil {
		return nil
	}

	return &wireLink{Province: string(l.Province), Subject: l.Subject[:]}
}

func (l *wireLink) toLink(eventIndex int) (*Link, error) {
	if l == nil {
		return nil, nil
	}

	if len(l.Subject) != trust.HashSize {
		return nil, trust.Refuse(trust.Malformed, "the subject in the link of event %d is %d bytes, must be %d",
			eventIndex, len(l.Subject), trust.HashSize)
	}

	return &Link{Province: trust.Province(l.Province), Subject: trust.Subject(l.Subject)}, nil
}
