package strictjson

import (
	"encoding"
	"reflect"
	"strings"
	"sync"
)

// A shape is the JSON representation of a Go type.
type shape int

const (
	shapeNone shape = iota // unsupported, such as a function
	shapeString
	shapeText  // a string with MarshalText or UnmarshalText
	shapeBytes // a string of base64
	shapeBoolean
	shapeInt // a number, signed in Go
	shapeUint
	shapeFloat
	shapeStruct
	shapeMap
	shapeSlice
	shapeArray   // a list of fixed length
	shapeRaw     // any value with MarshalJSON or UnmarshalJSON
	shapePointer // the target's shape; nil is null
	shapeAny     // the dynamic value's shape; write only
)

// kindsByShape maps a shape to the kind of JSON value that it accepts, or to 0.
var kindsByShape = [shapeAny + 1]Kind{
	shapeString:  String,
	shapeText:    String,
	shapeBytes:   String,
	shapeBoolean: Boolean,
	shapeInt:     Number,
	shapeUint:    Number,
	shapeFloat:   Number,
	shapeStruct:  Object,
	shapeMap:     Object,
	shapeSlice:   Array,
	shapeArray:   Array,
}

// String returns the JSON term, for errors.
func (s shape) String() string {
	switch {
	case s == shapeBytes:
		return "a base64 string"
	case kindsByShape[s] == 0:
		return "a different kind of value"
	}

	return kindsByShape[s].String()
}

// A typeInfo describes how to encode and decode one Go type. It is built once and is then
// read-only.
type typeInfo struct {
	shape            shape
	fields           []structField // of a struct, in the order of declaration
	fieldIndexByName map[string]int
	key              *typeInfo // of a map: shapeString or shapeText
	element          *typeInfo // of a map, slice, array or pointer
	hasIsZeroMethod  bool
}

// A structField is a field of a struct or of an untagged embedded struct.
type structField struct {
	name      string
	index     []int // for reflect.Value.FieldByIndex
	info      *typeInfo
	omitZero  bool // left out when it is zero
	omitEmpty bool // left out when its JSON is null, "", {} or []
}

type (
	jsonUnmarshaler interface{ UnmarshalJSON([]byte) error }
	jsonMarshaler   interface{ MarshalJSON() ([]byte, error) }
	zeroer          interface{ IsZero() bool }
)

var (
	textUnmarshalerType = reflect.TypeFor[encoding.TextUnmarshaler]()
	textMarshalerType   = reflect.TypeFor[encoding.TextMarshaler]()
	jsonUnmarshalerType = reflect.TypeFor[jsonUnmarshaler]()
	jsonMarshalerType   = reflect.TypeFor[jsonMarshaler]()
	zeroerType          = reflect.TypeFor[zeroer]()
)

var typeInfoCache = struct {
	sync.RWMutex
	byType map[reflect.Type]*typeInfo
}{byType: map[reflect.Type]*typeInfo{}}

func typeInfoOf(t reflect.Type) *typeInfo {
	typeInfoCache.RLock()
	info := typeInfoCache.byType[t]
	typeInfoCache.RUnlock()
	if info != nil {
		return info
	}

	typeInfoCache.Lock()
	defer typeInfoCache.Unlock()

	return buildTypeInfoLocked(t)
}

// buildTypeInfoLocked returns the typeInfo of t, and builds it if necessary. The caller must hold
// the write lock, which hides incomplete entries. Types may be recursive.
func buildTypeInfoLocked(t reflect.Type) *typeInfo {
	if info := typeInfoCache.byType[t]; info != nil {
		return info
	}

	info := &typeInfo{hasIsZeroMethod: t.Implements(zeroerType)}
	typeInfoCache.byType[t] = info
	pointerType := reflect.PointerTo(t)
	switch {
	case t.Kind() == reflect.Pointer:
		info.shape = shapePointer
		info.element = buildTypeInfoLocked(t.Elem())
	case t.Kind() == reflect.Interface:
		info.shape = shapeAny
	case pointerType.Implements(jsonUnmarshalerType), pointerType.Implements(jsonMarshalerType):
		info.shape = shapeRaw
	case pointerType.Implements(textUnmarshalerType), pointerType.Implements(textMarshalerType):
		info.shape = shapeText
	default:
		info.initFromKind(t)
	}

	return info
}

func (ti *typeInfo) initFromKind(t reflect.Type) {
	switch t.Kind() {
	case reflect.String:
		ti.shape = shapeString
	case reflect.Bool:
		ti.shape = shapeBoolean
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		ti.shape = shapeInt
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		ti.shape = shapeUint
	case reflect.Float32, reflect.Float64:
		ti.shape = shapeFloat
	case reflect.Map:
		ti.shape = shapeMap
		ti.key = buildTypeInfoLocked(t.Key())
		ti.element = buildTypeInfoLocked(t.Elem())
	case reflect.Slice, reflect.Array:
		ti.element = buildTypeInfoLocked(t.Elem())
		switch {
		case t.Elem().Kind() == reflect.Uint8:
			ti.shape = shapeBytes
		case t.Kind() == reflect.Array:
			ti.shape = shapeArray
		default:
			ti.shape = shapeSlice
		}
	case reflect.Struct:
		ti.shape = shapeStruct
		ti.fieldIndexByName = map[string]int{}
		ti.addFields(t, nil)
	}
}

// addFields adds the fields of t, which is at the index path parentIndex. It flattens untagged
// embedded structs.
func (ti *typeInfo) addFields(t reflect.Type, parentIndex []int) {
	for field := range t.Fields() {
		tag := field.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		if tag == "-" {
			continue
		}

		index := append(parentIndex[:len(parentIndex):len(parentIndex)], field.Index...)
		if field.Anonymous && name == "" && field.Type.Kind() == reflect.Struct {
			ti.addFields(field.Type, index)
			continue
		}

		if !field.IsExported() {
			continue
		}

		if name == "" {
			name = field.Name
		}

		sf := structField{name: name, index: index, info: buildTypeInfoLocked(field.Type)}
		for option := range strings.SplitSeq(options, ",") {
			sf.omitZero = sf.omitZero || option == "omitzero"
			sf.omitEmpty = sf.omitEmpty || option == "omitempty"
		}

		ti.fieldIndexByName[name] = len(ti.fields)
		ti.fields = append(ti.fields, sf)
	}
}
