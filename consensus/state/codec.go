package state

import (
	"fmt"
	"reflect"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
)

// The options are constant, so an error would fail every test.
var (
	encoder, _ = cbor.CoreDetEncOptions().EncMode()
	decoder, _ = cbor.DecOptions{
		DupMapKey:        cbor.DupMapKeyEnforcedAPF,
		IndefLength:      cbor.IndefLengthForbidden,
		TagsMd:           cbor.TagsForbidden,
		MaxNestedLevels:  8,
		MaxArrayElements: 1 << 20,
		MaxMapPairs:      16,
		UTF8:             cbor.UTF8RejectInvalid,
	}.DecMode()
)

// encode gives one value one encoding (RFC 8949, section 4.2.1). The types of this package cannot fail to encode.
func encode(v any) []byte {
	b, err := encoder.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("state: encoding a %T: %v", v, err))
	}
	return b
}

func decode(b []byte, v any) error { return decoder.Unmarshal(b, v) }

type command struct {
	_       struct{} `cbor:",toarray"`
	Version uint64
	Kind    Kind
	Body    cbor.RawMessage
}

// Encode returns the bytes of a command, which is a pointer to or a value of one of the types above.
func Encode(body any) ([]byte, error) {
	def := definitionOf(body)
	if def == nil {
		return nil, fmt.Errorf("encoding a command: %T is none", body)
	}
	b := encode(command{Version: Version, Kind: def.kind, Body: encode(body)})
	if len(b) > MaxCommandBytes {
		return nil, trust.Refuse(trust.TooLarge, "a command of %d bytes, want at most %d", len(b), MaxCommandBytes)
	}
	return b, nil
}

// Decode reads a command and returns a pointer to one of the types above. The error is ErrUnknown for a version or
// kind that is not known; any other means that the bytes are no command.
func Decode(b []byte) (any, error) {
	if len(b) > MaxCommandBytes {
		return nil, fmt.Errorf("reading a command: %d bytes, want at most %d", len(b), MaxCommandBytes)
	}
	var c command
	if kind := kindAt(b); kind != 0 {
		c.Version, c.Kind, c.Body = Version, kind, b[3:] // a trust list in it is copied once less
	} else if err := decode(b, &c); err != nil {
		return nil, fmt.Errorf("reading a command: %w", err)
	}
	if c.Version != Version {
		return nil, fmt.Errorf("reading a command of version %d, want %d: %w", c.Version, Version, ErrUnknown)
	}
	def := c.Kind.definition()
	if def == nil {
		return nil, fmt.Errorf("reading a command of kind %d: %w", c.Kind, ErrUnknown)
	}
	body := reflect.New(def.body.Elem()).Interface()
	if err := decode(c.Body, body); err != nil {
		return nil, fmt.Errorf("reading a command of kind %d: %w", c.Kind, err)
	}
	return body, nil
}

// kindAt returns the kind of a command below 24, as CBOR has it in one byte, or 0.
func kindAt(b []byte) Kind {
	const array3 = 0x83
	if len(b) > 3 && b[0] == array3 && b[1] == Version && b[2] < 24 {
		return Kind(b[2])
	}
	return 0
}
