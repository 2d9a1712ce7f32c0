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

// encode returns the deterministic encoding of v (RFC 8949, section 4.2.1). It cannot fail for the
// types of this package.
func encode(v any) []byte {
	b, err := encoder.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("state: encoding a %T: %v", v, err))
	}

	return b
}

func decode(b []byte, v any) error { return decoder.Unmarshal(b, v) }

type commandEnvelope struct {
	_       struct{} `cbor:",toarray"`
	Version uint64
	Kind    CommandKind
	Body    cbor.RawMessage
}

// EncodeCommand encodes a pointer to a command.
func EncodeCommand(body any) ([]byte, error) {
	def := definitionOf(body)
	if def == nil {
		return nil, fmt.Errorf("encoding a command: %T is not a command", body)
	}

	// The encoding of a commandEnvelope, without a second copy of the body.
	b := encode([]any{CommandVersion, def.kind, body})
	if len(b) > MaxCommandBytes {
		return nil, trust.Refuse(trust.TooLarge, "command size is %d bytes, must be at most %d",
			len(b), MaxCommandBytes)
	}

	return b, nil
}

// DecodeCommand returns a pointer to the decoded command. The error wraps ErrUnknownCommand for an
// unknown version or kind.
func DecodeCommand(b []byte) (any, error) {
	if len(b) > MaxCommandBytes {
		return nil, fmt.Errorf("reading a command: size is %d bytes, must be at most %d", len(b), MaxCommandBytes)
	}

	var envelope commandEnvelope
	if kind := peekKind(b); kind != 0 {
		// Decoding would copy the body, which may be a large trust list.
		envelope.Version = CommandVersion
		envelope.Kind = kind
		envelope.Body = b[3:] // after the array's header, the version and the kind
	} else if err := decode(b, &envelope); err != nil {
		return nil, fmt.Errorf("reading a command: %w", err)
	}

	if envelope.Version != CommandVersion {
		return nil, fmt.Errorf("reading a command of version %d, expected version %d: %w",
			envelope.Version, CommandVersion, ErrUnknownCommand)
	}

	def := envelope.Kind.definition()
	if def == nil {
		return nil, fmt.Errorf("reading a command of kind %d: %w", envelope.Kind, ErrUnknownCommand)
	}

	body := reflect.New(def.bodyType.Elem()).Interface()
	if err := decode(envelope.Body, body); err != nil {
		return nil, fmt.Errorf("reading a command of kind %d: %w", envelope.Kind, err)
	}

	return body, nil
}

// peekKind returns the kind of an encoded command if it is below 24, which CBOR encodes in one
// byte. Otherwise it returns 0.
func peekKind(b []byte) CommandKind {
	const arrayOfThreeHeader = 0x83
	if len(b) > 3 && b[0] == arrayOfThreeHeader && b[1] == CommandVersion && b[2] < 24 {
		return CommandKind(b[2])
	}

	return 0
}
