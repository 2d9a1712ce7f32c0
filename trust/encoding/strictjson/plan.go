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
		return "another value"
	}

	return shapeKinds[s].String()
}

// A plan describes how to encode and decode one Go type. It is built once and is then read-only.
type plan struct {
	shape   shape
	members []member       // of an object, in the order of the fields
	named   map[string]int // index of each member
	key     *plan          // of a map: shapeString or shapeText
	element *plan          // of a map, list, array or pointer
	hasZero bool           // the type has an IsZero method
}

// A member is a field of a struct or of an untagged embedded struct.
type member struct {
	name  string
	index []int // for reflect.Value.FieldByIndex
	plan  *plan
	zero  bool // left out when it is zero
	empty bool // left out when its JSON is null, "", {} or []
}

type (
	rawReader interface{ UnmarshalJSON([]byte) error }
	rawWriter interface{ MarshalJSON() ([]byte, error) }
	zeroer    interface{ IsZero() bool }
)

var (
	textReaderType = reflect.TypeFor[encoding.TextUnmarshaler]()
	textWriterType = reflect.TypeFor[encoding.TextMarshaler]()
	rawReaderType  = reflect.TypeFor[rawReader]()
	rawWriterType  = reflect.TypeFor[rawWriter]()
	zeroerType     = reflect.TypeFor[zeroer]()
)

var plans = struct {
	sync.RWMutex
	of map[reflect.Type]*plan
}{of: map[reflect.Type]*plan{}}

func planOf(t reflect.Type) *plan {
	plans.RLock()
	p := plans.of[t]
	plans.RUnlock()
	if p != nil {
		return p
	}

	plans.Lock()
	defer plans.Unlock()

	return makePlan(t)
}

// makePlan requires the write lock, which hides incomplete plans. Types may be recursive.
func makePlan(t reflect.Type) *plan {
	if p := plans.of[t]; p != nil {
		return p
	}

	p := &plan{hasZero: t.Implements(zeroerType)}
	plans.of[t] = p
	pointer := reflect.PointerTo(t)
	switch {
	case t.Kind() == reflect.Pointer:
		p.shape = shapePointer
		p.element = makePlan(t.Elem())
	case t.Kind() == reflect.Interface:
		p.shape = shapeAny
	case pointer.Implements(rawReaderType), pointer.Implements(rawWriterType):
		p.shape = shapeRaw
	case pointer.Implements(textReaderType), pointer.Implements(textWriterType):
		p.shape = shapeText
	default:
		p.fill(t)
	}

	return p
}

func (p *plan) fill(t reflect.Type) {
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
		p.key = makePlan(t.Key())
		p.element = makePlan(t.Elem())
	case reflect.Slice, reflect.Array:
		p.element = makePlan(t.Elem())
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
		p.named = map[string]int{}
		p.addFields(t, nil)
	}
}

// addFields adds the fields of t, which is at the index path at. It flattens untagged embedded structs.
func (p *plan) addFields(t reflect.Type, at []int) {
	for field := range t.Fields() {
		tag := field.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		if tag == "-" {
			continue
		}

		index := append(at[:len(at):len(at)], field.Index...)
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

		m := member{name: name, index: index, plan: makePlan(field.Type)}
		for option := range strings.SplitSeq(options, ",") {
			m.zero = m.zero || option == "omitzero"
			m.empty = m.empty || option == "omitempty"
		}

		p.named[name] = len(p.members)
		p.members = append(p.members, m)
	}
}
