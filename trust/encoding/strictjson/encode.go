package strictjson

import (
	"cmp"
	"encoding"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

var errInvalidUTF8 = errors.New("a string is not valid UTF-8")

// appendValue appends v, whose type is described by info.
func appendValue(dst []byte, info *typeInfo, v reflect.Value) ([]byte, error) {
	switch info.shape {
	case shapePointer, shapeAny:
		if v.IsNil() {
			return append(dst, "null"...), nil
		}

		if info.shape == shapeAny {
			return appendValue(dst, typeInfoOf(v.Elem().Type()), v.Elem())
		}

		return appendValue(dst, info.element, v.Elem())
	case shapeString:
		return appendValidString(dst, v.String())
	case shapeText:
		text, err := pointerTo(v).(encoding.TextMarshaler).MarshalText()
		if err != nil {
			return dst, err
		}

		return appendValidString(dst, string(text))
	case shapeRaw:
		return appendRaw(dst, v)
	case shapeBytes:
		dst = append(dst, '"')
		return append(base64.StdEncoding.AppendEncode(dst, bytesOf(v)), '"'), nil
	case shapeBoolean:
		return strconv.AppendBool(dst, v.Bool()), nil
	case shapeInt:
		return strconv.AppendInt(dst, v.Int(), 10), nil
	case shapeUint:
		return strconv.AppendUint(dst, v.Uint(), 10), nil
	case shapeFloat:
		return appendFloat(dst, v.Float())
	case shapeStruct:
		return appendStruct(dst, info, v)
	case shapeMap:
		return appendMap(dst, info, v)
	case shapeSlice, shapeArray:
		return appendList(dst, info, v)
	}

	return dst, fmt.Errorf("%s has no JSON encoding", v.Type())
}

// pointerTo returns a pointer to v, or to a copy of v, so that methods with a pointer receiver can
// be called.
func pointerTo(v reflect.Value) any {
	if !v.CanAddr() {
		ptr := reflect.New(v.Type())
		ptr.Elem().Set(v)
		return ptr.Interface()
	}

	return v.Addr().Interface()
}

func bytesOf(v reflect.Value) []byte {
	if v.Kind() == reflect.Slice {
		return v.Bytes()
	}

	b := make([]byte, v.Len())
	reflect.Copy(reflect.ValueOf(b), v)
	return b
}

// appendRaw appends the output of MarshalJSON without white space.
func appendRaw(dst []byte, v reflect.Value) ([]byte, error) {
	marshaler, ok := pointerTo(v).(jsonMarshaler)
	if !ok {
		return dst, fmt.Errorf("type %s can only be decoded, not encoded", v.Type())
	}

	text, err := marshaler.MarshalJSON()
	if err != nil {
		return dst, err
	}

	value, err := ReadValue(text)
	if err != nil {
		return dst, err
	}

	return value.AppendTo(dst), nil
}

// appendFloat writes the shortest form that round-trips. It uses an exponent only for very large or
// small values.
func appendFloat(dst []byte, f float64) ([]byte, error) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return dst, fmt.Errorf("%v is not a JSON number", f)
	}

	format := byte('f')
	if magnitude := math.Abs(f); magnitude != 0 && (magnitude < 1e-6 || magnitude >= 1e21) {
		format = 'e'
	}

	return strconv.AppendFloat(dst, f, format, -1, 64), nil
}

func appendStruct(dst []byte, info *typeInfo, v reflect.Value) (_ []byte, err error) {
	dst = append(dst, '{')
	objectStart := len(dst)
	for i := range info.fields {
		sf := &info.fields[i]
		field := v.FieldByIndex(sf.index)
		if sf.omitZero && isZero(sf.info, field) {
			continue
		}

		memberStart := len(dst)
		if memberStart > objectStart {
			dst = append(dst, ',')
		}

		dst = append(dst, '"')
		dst = append(dst, sf.name...)
		dst = append(dst, '"', ':')
		valueStart := len(dst)
		if dst, err = appendValue(dst, sf.info, field); err != nil {
			return dst, fmt.Errorf("%s: %w", sf.name, err)
		}

		if sf.omitEmpty && isEmptyJSON(dst[valueStart:]) {
			dst = dst[:memberStart]
		}
	}

	return append(dst, '}'), nil
}

func isZero(info *typeInfo, v reflect.Value) bool {
	if info.hasIsZeroMethod && (v.Kind() != reflect.Pointer || !v.IsNil()) {
		return v.Interface().(zeroer).IsZero()
	}

	return v.IsZero()
}

func isEmptyJSON(b []byte) bool {
	switch string(b) {
	case "null", `""`, "{}", "[]":
		return true
	}

	return false
}

// appendMap writes the entries sorted by name.
func appendMap(dst []byte, info *typeInfo, v reflect.Value) (_ []byte, err error) {
	type entry struct {
		name  string
		value reflect.Value
	}
	entries := make([]entry, 0, v.Len())
	for iter := v.MapRange(); iter.Next(); {
		key := iter.Key()
		value := iter.Value()
		name := key.String()
		if info.key.shape == shapeText {
			text, err := pointerTo(key).(encoding.TextMarshaler).MarshalText()
			if err != nil {
				return dst, err
			}

			name = string(text)
		}

		entries = append(entries, entry{name, value})
	}

	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.name, b.name) })
	dst = append(dst, '{')
	for i, e := range entries {
		if i > 0 {
			dst = append(dst, ',')
		}

		if dst, err = appendValidString(dst, e.name); err != nil {
			return dst, err
		}

		if dst, err = appendValue(append(dst, ':'), info.element, e.value); err != nil {
			return dst, fmt.Errorf("%.60q: %w", e.name, err)
		}
	}

	return append(dst, '}'), nil
}

func appendList(dst []byte, info *typeInfo, v reflect.Value) (_ []byte, err error) {
	dst = append(dst, '[')
	for i := range v.Len() {
		if i > 0 {
			dst = append(dst, ',')
		}

		if dst, err = appendValue(dst, info.element, v.Index(i)); err != nil {
			return dst, fmt.Errorf("[%d]: %w", i, err)
		}
	}

	return append(dst, ']'), nil
}

// appendValidString appends s as a JSON string. It fails if s is not valid UTF-8.
func appendValidString(dst []byte, s string) ([]byte, error) {
	if !utf8.ValidString(s) {
		return dst, errInvalidUTF8
	}

	return appendString(dst, s), nil
}

// appendString appends s, escaping no more than JSON requires.
func appendString(dst []byte, s string) []byte {
	dst = append(dst, '"')
	start := 0
	for i := range len(s) {
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}

		dst = append(dst, s[start:i]...)
		start = i + 1
		if j := strings.IndexByte(escapedChars, c); j >= 0 {
			dst = append(dst, '\\', escapeLetters[j])
		} else {
			dst = fmt.Appendf(dst, `\u%04x`, c)
		}
	}

	return append(append(dst, s[start:]...), '"')
}
