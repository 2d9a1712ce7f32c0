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
	shapeObject // a struct
	shapeMap
	shapeList    // a slice
	shapeArray   // a list of fixed length
	shapeRaw     // any value with MarshalJSON or UnmarshalJSON
	shapePointer // the target's shape; nil is null
	shapeAny     // the dynamic value's shape; write only
)

// shapeKinds maps a shape to the kind of JSON value that it accepts, or to 0.
var shapeKinds = [shapeAny + 1]Kind{
	shapeString:  String,
	shapeText:    String,
	shapeBytes:   String,
	shapeBoolean: Boolean,
	shapeInt:     Number,
	shapeUint:    Number,
	shapeFloat:   Number,
	shapeObject:  Object,
	shapeMap:     Object,
	shapeList:    Array,
	shapeArray:   Array,
}

// String returns the JSON term, for errors.
func (s shape) String() string {
	switch {
	case s == shapeBytes:
		return "a base64 string"
	case shapeKinds[s] == 0:
		return "a different kind of value"
	}

	return shapeKinds[s].String()
}

// A typePlan describes how to encode and decode one Go type. It is built once and is then
// read-only.
type typePlan struct {
	shape             shape
	members           []structField // of an object, in the order of the fields
	memberIndexByName map[string]int
	key               *typePlan // of a map: shapeString or shapeText
	element           *typePlan // of a map, list, array or pointer
	hasIsZeroMethod   bool
}

// A structField is a field of a struct or of an untagged embedded struct.
type structField struct {
	name      string
	index     []int // for reflect.Value.FieldByIndex
	plan      *typePlan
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

var planCache = struct {
	sync.RWMutex
	byType map[reflect.Type]*typePlan
}{byType: map[reflect.Type]*typePlan{}}

func planOf(t reflect.Type) *typePlan {
	planCache.RLock()
	p := planCache.byType[t]
	planCache.RUnlock()
	if p != nil {
		return p
	}

	planCache.Lock()
	defer planCache.Unlock()

	return makePlanLocked(t)
}

// makePlanLocked returns the plan of t, and builds it if necessary. The caller must hold the write
// lock, which hides incomplete plans. Types may be recursive.
func makePlanLocked(t reflect.Type) *typePlan {
	if p := planCache.byType[t]; p != nil {
		return p
	}

	p := &typePlan{hasIsZeroMethod: t.Implements(zeroerType)}
	planCache.byType[t] = p
	pointer := reflect.PointerTo(t)
	switch {
	case t.Kind() == reflect.Pointer:
		p.shape = shapePointer
		p.element = makePlanLocked(t.Elem())
	case t.Kind() == reflect.Interface:
		p.shape = shapeAny
	case pointer.Implements(jsonUnmarshalerType), pointer.Implements(jsonMarshalerType):
		p.shape = shapeRaw
	case pointer.Implements(textUnmarshalerType), pointer.Implements(textMarshalerType):
		p.shape = shapeText
	default:
		p.initFromKind(t)
	}

	return p
}

func (p *typePlan) initFromKind(t reflect.Type) {
	switch t.Kind() {
	case reflect.String:
		p.shape = shapeString
	case reflect.Bool:
		p.shape = shapeBoolean
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		p.shape = shapeInt
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		p.shape = shapeUint
	case reflect.Float32, reflect.Float64:
		p.shape = shapeFloat
	case reflect.Map:
		p.shape = shapeMap
		p.key = makePlanLocked(t.Key())
		p.element = makePlanLocked(t.Elem())
	case reflect.Slice, reflect.Array:
		p.element = makePlanLocked(t.Elem())
		switch {
		case t.Elem().Kind() == reflect.Uint8:
			p.shape = shapeBytes
		case t.Kind() == reflect.Array:
			p.shape = shapeArray
		default:
			p.shape = shapeList
		}
	case reflect.Struct:
		p.shape = shapeObject
		p.memberIndexByName = map[string]int{}
		p.addFields(t, nil)
	}
}

// addFields adds the fields of t, which is at the index path parentIndex. It flattens untagged
// embedded structs.
func (p *typePlan) addFields(t reflect.Type, parentIndex []int) {
	for field := range t.Fields() {
		tag := field.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		if tag == "-" {
			continue
		}

		index := append(parentIndex[:len(parentIndex):len(parentIndex)], field.Index...)
		if field.Anonymous && name == "" && field.Type.Kind() == reflect.Struct {
			p.addFields(field.Type, index)
			continue
		}

		if !field.IsExported() {
			continue
		}

		if name == "" {
			name = field.Name
		}

		m := structField{name: name, index: index, plan: makePlanLocked(field.Type)}
		for option := range strings.SplitSeq(options, ",") {
			m.omitZero = m.omitZero || option == "omitzero"
			m.omitEmpty = m.omitEmpty || option == "omitempty"
		}

		p.memberIndexByName[name] = len(p.members)
		p.members = append(p.members, m)
	}
}
