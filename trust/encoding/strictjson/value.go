package strictjson

import (
	"fmt"
)

// A Kind is the JSON type of a Value.
type Kind byte

// The kinds.
const (
	Null    Kind = 'n'
	Boolean Kind = 'b'
	String  Kind = 's'
	Number  Kind = '0'
	Object  Kind = '{'
	Array   Kind = '['
)

// String returns the JSON term, for errors.
func (k Kind) String() string {
	switch k {
	case Null:
		return "null"
	case Boolean:
		return "a boolean"
	case String:
		return "a string"
	case Number:
		return "a number"
	case Object:
		return "an object"
	case Array:
		return "a list"
	}

	return "no value"
}

// A Value is a JSON tree without a schema, such as a line of a batch. The zero Value means none.
type Value struct {
	Kind    Kind
	Text    string   // the content of a String, or the literal of a Number or Boolean
	Members []Member // of an Object, in input order, with unique names
	Items   []Value  // of an Array
}

// A Member is a field of an object.
type Member struct {
	Name  string
	Value Value
}

// ReadValue parses any JSON value, including null and fractions. Like Unmarshal, it rejects
// duplicate names, invalid UTF-8, trailing data and more than 32 levels. The caller must limit the
// size of data, because the tree needs up to about 50 times as much memory.
func ReadValue(data []byte) (Value, error) { return ReadLimitedValue(data, 0) }

// ReadLimitedValue is like ReadValue, but fails if the tree has more than maxValues values, counting
// objects and lists. This bounds the memory for large data. Zero means no limit.
func ReadLimitedValue(data []byte, maxValues int) (Value, error) {
	s := scanner{text: data, maxValues: maxValues}
	v, err := s.readValue()
	if err != nil {
		return Value{}, fmt.Errorf("reading JSON: %w", err)
	}

	if err := s.expectEnd(); err != nil {
		return Value{}, fmt.Errorf("reading JSON: %w", err)
	}

	return v, nil
}

func (s *scanner) readValue() (v Value, err error) {
	s.valueCount++
	if s.maxValues > 0 && s.valueCount > s.maxValues {
		return Value{}, s.errorf("more than %d values", s.maxValues)
	}

	if v.Kind, err = s.peekKind(); err != nil {
		return Value{}, err
	}

	switch v.Kind {
	case Null:
		_, err = s.scanLiteral()
	case Boolean:
		v.Text, err = s.scanLiteral()
	case Number:
		v.Text, err = s.scanNumber()
	case String:
		var content []byte
		content, err = s.scanString()
		v.Text = string(content)
	case Array:
		err = s.forEachItem(func(int) error {
			item, err := s.readValue()
			v.Items = append(v.Items, item)
			return err
		})
	case Object:
		err = s.readMembers(&v)
	}

	return v, err
}

// maxLinearSearchMembers is the number of fields up to which duplicates are found by linear search.
const maxLinearSearchMembers = 16

func (s *scanner) readMembers(v *Value) error {
	var seen map[string]bool // allocated only once there are many members
	return s.forEachMember(func(name []byte) error {
		m := Member{Name: string(name)}
		if len(v.Members) == maxLinearSearchMembers {
			seen = make(map[string]bool, 4*maxLinearSearchMembers)
			for i := range v.Members {
				seen[v.Members[i].Name] = true
			}
		}

		isDuplicate := seen[m.Name]
		if seen == nil {
			_, isDuplicate = v.Member(m.Name)
		} else {
			seen[m.Name] = true
		}

		if isDuplicate {
			return s.errorf("duplicate field")
		}

		var err error
		m.Value, err = s.readValue()
		if v.Members == nil {
			v.Members = make([]Member, 0, 4)
		}

		v.Members = append(v.Members, m)
		return err
	})
}

// Member returns the named field. found is false if it is missing or v is not an object.
func (v *Value) Member(name string) (member *Value, found bool) {
	if v.Kind != Object {
		return nil, false
	}

	for i := range v.Members {
		if v.Members[i].Name == name {
			return &v.Members[i].Value, true
		}
	}

	return nil, false
}

// AppendTo appends v as JSON without white space. It preserves field order and number literals.
func (v *Value) AppendTo(dst []byte) []byte {
	switch v.Kind {
	case String:
		return appendString(dst, v.Text)
	case Number, Boolean:
		return append(dst, v.Text...)
	case Array:
		dst = append(dst, '[')
		for i := range v.Items {
			if i > 0 {
				dst = append(dst, ',')
			}

			dst = v.Items[i].AppendTo(dst)
		}

		return append(dst, ']')
	case Object:
		dst = append(dst, '{')
		for i := range v.Members {
			if i > 0 {
				dst = append(dst, ',')
			}

			dst = append(appendString(dst, v.Members[i].Name), ':')
			dst = v.Members[i].Value.AppendTo(dst)
		}

		return append(dst, '}')
	}

	return append(dst, "null"...)
}
