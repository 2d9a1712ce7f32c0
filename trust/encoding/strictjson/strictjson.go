// Package strictjson reads and writes all JSON that is signed, configures trust or is untrusted. A
// lenient parser lets two readers find different values in one signed text, for example through a
// duplicate member.
//
// A text must therefore match its Go type exactly. The reader rejects unknown, missing and duplicate
// members, different letter case, null, invalid UTF-8, trailing data and more than 32 levels. Numbers
// must be integers in [0, 2^53−1] in plain digits. An error has the path of the first problem, such as
// provinces[3].code. The caller limits the size and checks ranges and references.
//
// The package has its own parser because all builds must parse identically for replicas to agree.
// encoding/json, and libraries that delegate to it, change with the toolchain. docs/spec.md
// specifies the rules.
package strictjson

import (
	"fmt"
	"reflect"
)

// MaxDepth limits the nesting of objects and arrays.
const MaxDepth = 32

// MaxInteger is the largest accepted number. Every JSON parser represents integers up to it exactly.
const MaxInteger = 1<<53 - 1

// Unmarshal decodes data into the pointer v. It replaces *v entirely on success and leaves it
// unchanged on error. The caller must limit the size of data. It is safe for concurrent use.
//
// A struct field is required unless it is tagged omitzero or omitempty. Types with UnmarshalText
// are strings, and []byte is canonical padded standard base64. Values for types with UnmarshalJSON
// must pass the type-independent rules. Interfaces are not supported.
func Unmarshal(data []byte, v any) error { return unmarshal(scanner{text: data}, v) }

// UnmarshalRequest is Unmarshal for the body of an API request: a trust.Time may have any form that
// trust.ParseRFC3339 reads. Never use it for a signed format.
func UnmarshalRequest(data []byte, v any) error {
	return unmarshal(scanner{text: data, isRequest: true}, v)
}

// UnmarshalResponse is Unmarshal for the response of a node, which may run a later release: at
// every depth it ignores the members that v has no field for, whatever their value. A name in
// another letter case is such a member. Known members follow the rules of Unmarshal, except that a
// type with UnmarshalJSON also gets fractions and nested nulls. Never use it for a request or for
// signed data.
func UnmarshalResponse(data []byte, v any) error {
	return unmarshal(scanner{text: data, isResponse: true}, v)
}

func unmarshal(s scanner, v any) error {
	target := reflect.ValueOf(v)
	if target.Kind() != reflect.Pointer || target.IsNil() {
		return fmt.Errorf("reading JSON into %T: the target must be a non-nil pointer", v)
	}

	value := reflect.New(target.Type().Elem()).Elem()
	if err := s.decodeValue(typeInfoOf(value.Type()), value); err != nil {
		return fmt.Errorf("reading JSON: %w", err)
	}

	if err := s.expectEnd(); err != nil {
		return fmt.Errorf("reading JSON: %w", err)
	}

	target.Elem().Set(value)
	return nil
}

// A Span is the byte range [Start, End) of a text.
type Span struct{ Start, End int }

// ItemSpans returns the positions of the items of an array, which is the named member of the object
// in data. Each item can then be unmarshaled individually. data must have passed Unmarshal.
func ItemSpans(data []byte, member string) (spans []Span, _ error) {
	s := scanner{text: data}
	if s.peek() != '{' {
		return nil, s.syntaxErrorf("expected an object")
	}

	err := s.forEachMember(func(name []byte) error {
		if string(name) != member || s.peek() != '[' {
			return s.skipValue()
		}

		return s.forEachItem(func(int) error {
			s.peek()
			start := s.pos
			err := s.skipValue()
			spans = append(spans, Span{start, s.pos})
			return err
		})
	})

	return spans, err
}

// Marshal encodes v deterministically: fields in struct order, map keys sorted, no white space, and a
// nil slice as []. It writes nil pointers and out-of-range numbers, although Unmarshal rejects them.
func Marshal(v any) ([]byte, error) {
	if v == nil {
		return []byte("null"), nil
	}

	data, err := appendValue(nil, typeInfoOf(reflect.TypeOf(v)), reflect.ValueOf(v))
	if err != nil {
		return nil, fmt.Errorf("writing JSON of %T: %w", v, err)
	}

	return data, nil
}
