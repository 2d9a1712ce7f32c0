package strictjson

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"errors"
	"reflect"
	"strconv"

	"github.com/hutong-project/hutong/trust"
)

// decodeValue decodes the next value into v according to info.
func (s *scanner) decodeValue(info *typeInfo, v reflect.Value) error {
	for info.shape == shapePointer {
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}

		info = info.element
		v = v.Elem()
	}

	kind, err := s.peekKind()
	if err != nil {
		return err
	}

	if kind == Null {
		return s.errorf("must not be null")
	}

	if info.shape == shapeRaw {
		return s.decodeRaw(v)
	}

	if kindsByShape[info.shape] != kind {
		return s.errorf("got %s, expected %s", kind, info.shape)
	}

	switch info.shape {
	case shapeString, shapeText, shapeBytes:
		return s.decodeString(info.shape, v)
	case shapeBoolean:
		literal, err := s.scanLiteral()
		v.SetBool(literal == "true")
		return err
	case shapeStruct:
		return s.decodeStruct(info, v)
	case shapeMap:
		return s.decodeMap(info, v)
	case shapeSlice, shapeArray:
		return s.decodeList(info, v)
	}

	return s.decodeNumber(info.shape, v)
}

func (s *scanner) decodeString(targetShape shape, v reflect.Value) error {
	content, err := s.scanString()
	if err != nil {
		return err
	}

	switch targetShape {
	case shapeString:
		v.SetString(string(content))
	case shapeText:
		unmarshaler, ok := v.Addr().Interface().(encoding.TextUnmarshaler)
		if !ok {
			return s.errorf("type %s can only be encoded, not decoded", v.Type())
		}

		if t, isTime := unmarshaler.(*trust.Time); isTime && s.isRequest {
			return s.decodeRequestTime(content, t)
		}

		if err := unmarshaler.UnmarshalText(content); err != nil {
			return s.errorf("%w", err)
		}

		if s.isCoreFormat {
			return s.checkCoreFormatValue(unmarshaler)
		}
	case shapeBytes:
		return s.decodeBytes(content, v)
	}

	return nil
}

func (s *scanner) decodeRequestTime(content []byte, t *trust.Time) (err error) {
	*t, err = trust.ParseRFC3339(string(content))
	if err != nil {
		return s.errorf("%w", err)
	}

	return nil
}

// checkCoreFormatValue rejects the times and digests that the core formats exclude.
func (s *scanner) checkCoreFormatValue(value any) error {
	if t, ok := value.(*trust.Time); ok && *t <= 0 {
		return s.errorf("time %s must be after 1970", t)
	}

	if d, ok := value.(*trust.Digest); ok && d.IsZero() {
		return s.errorf("must not be all zeros")
	}

	return nil
}

func isEmpty(v reflect.Value) bool {
	return v.IsZero() || ((v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0)
}

// decodeBytes accepts only canonical base64. Other decoders skip line breaks or ignore the unused
// bits.
func (s *scanner) decodeBytes(content []byte, v reflect.Value) error {
	if bytes.ContainsAny(content, "\r\n") {
		return s.errorf("unexpected line break inside base64")
	}

	b, err := base64.StdEncoding.Strict().AppendDecode(
		make([]byte, 0, base64.StdEncoding.DecodedLen(len(content))),
		content,
	)
	if err != nil {
		return s.errorf("must be canonical standard base64 with padding: %w", err)
	}

	if v.Kind() == reflect.Slice {
		v.SetBytes(b)
		return nil
	}

	if len(b) != v.Len() {
		return s.errorf("size is %d bytes, must be %d", len(b), v.Len())
	}

	reflect.Copy(v, reflect.ValueOf(b))
	return nil
}

// scanInteger consumes a number from 0 to 2^53 − 1 in plain digits. The error omits the number,
// which may be personal data.
func (s *scanner) scanInteger() (uint64, error) {
	text, err := s.scanNumber()
	if err != nil {
		return 0, err
	}

	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n > MaxInteger {
		return 0, s.errorf("must be an integer from 0 to %d, written in digits only", uint64(MaxInteger))
	}

	return n, nil
}

func (s *scanner) decodeNumber(targetShape shape, v reflect.Value) error {
	n, err := s.scanInteger()
	if err != nil {
		return err
	}

	switch {
	case targetShape == shapeFloat:
		v.SetFloat(float64(n))
	case targetShape == shapeInt && !v.OverflowInt(int64(n)):
		v.SetInt(int64(n))
	case targetShape == shapeUint && !v.OverflowUint(n):
		v.SetUint(n)
	default:
		return s.errorf("the number is too large")
	}

	return nil
}

var errUnknownField = errors.New("unknown field")

// An UnknownFieldError reports a member for which the target has no field. It is wrapped in the
// returned error.
type UnknownFieldError struct {
	Name string // of the member, without its path
}

func (*UnknownFieldError) Error() string { return errUnknownField.Error() }

func (s *scanner) decodeStruct(info *typeInfo, v reflect.Value) error {
	seen := make([]bool, len(info.fields))
	err := s.forEachMember(func(name []byte) error {
		i, isKnown := info.fieldIndexByName[string(name)]
		switch {
		case !isKnown && s.isResponse:
			return s.skipValue()
		case !isKnown:
			return s.errorf("%w", &UnknownFieldError{Name: string(name)})
		case seen[i]:
			return s.errorf("duplicate field")
		}

		seen[i] = true
		sf := &info.fields[i]
		field := v.FieldByIndex(sf.index)
		if err := s.decodeValue(sf.info, field); err != nil {
			return err
		}

		if s.isCoreFormat && (sf.omitZero || sf.omitEmpty) && isEmpty(field) {
			return s.errorf("must not be empty; omit the field instead")
		}

		return nil
	})
	if err != nil {
		return err
	}

	for i := range info.fields {
		if sf := &info.fields[i]; !sf.omitZero && !sf.omitEmpty && !seen[i] {
			s.path = append(s.path, pathStep{[]byte(sf.name), -1})
			return s.errorf("missing")
		}
	}

	return nil
}

func (s *scanner) decodeMap(info *typeInfo, v reflect.Value) error {
	v.Set(reflect.MakeMap(v.Type()))
	return s.forEachMember(func(name []byte) error {
		key := reflect.New(v.Type().Key()).Elem()
		if info.key.shape == shapeText {
			if err := key.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText(name); err != nil {
				return s.errorf("%w", err)
			}
		} else {
			key.SetString(string(name))
		}

		if v.MapIndex(key).IsValid() {
			return s.errorf("duplicate field")
		}

		element := reflect.New(v.Type().Elem()).Elem()
		if err := s.decodeValue(info.element, element); err != nil {
			return err
		}

		v.SetMapIndex(key, element)
		return nil
	})
}

func (s *scanner) decodeList(info *typeInfo, v reflect.Value) error {
	itemCount := 0
	err := s.forEachItem(func(i int) error {
		itemCount = i + 1
		if info.shape == shapeArray && itemCount > v.Len() {
			return s.errorf("too many items, expected %d", v.Len())
		}

		if info.shape == shapeSlice {
			if itemCount > v.Cap() {
				v.Grow(1)
			}

			v.SetLen(itemCount)
		}

		return s.decodeValue(info.element, v.Index(i))
	})

	switch {
	case err != nil:
		return err
	case info.shape == shapeArray && itemCount < v.Len():
		return s.errorf("got %d items, expected %d", itemCount, v.Len())
	case info.shape == shapeSlice && itemCount == 0:
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	}

	return nil
}

// decodeRaw checks the type-independent rules and passes the raw value to its UnmarshalJSON.
func (s *scanner) decodeRaw(v reflect.Value) error {
	start := s.pos
	if err := s.skipValue(); err != nil {
		return err
	}

	unmarshaler, ok := v.Addr().Interface().(jsonUnmarshaler)
	if !ok {
		return s.errorf("type %s can only be encoded, not decoded", v.Type())
	}

	if err := unmarshaler.UnmarshalJSON(s.text[start:s.pos]); err != nil {
		return s.errorf("%w", err)
	}

	return nil
}

// skipValue consumes any value. It rejects duplicate names and, except in a response, null and
// non-integers.
func (s *scanner) skipValue() error {
	kind, err := s.peekKind()
	if err != nil {
		return err
	}

	switch kind {
	case Null:
		if !s.isResponse {
			return s.errorf("must not be null")
		}

		_, err = s.scanLiteral()
	case Number:
		if s.isResponse {
			_, err = s.scanNumber()
		} else {
			_, err = s.scanInteger()
		}
	case Boolean:
		_, err = s.scanLiteral()
	case String:
		_, err = s.scanString()
	case Array:
		err = s.forEachItem(func(int) error { return s.skipValue() })
	case Object:
		seen := map[string]bool{}
		err = s.forEachMember(func(name []byte) error {
			if seen[string(name)] {
				return s.errorf("duplicate field")
			}

			seen[string(name)] = true
			return s.skipValue()
		})
	}

	return err
}
