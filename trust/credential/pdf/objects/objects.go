// Package objects reads the object layer of an untrusted PDF file (ISO 32000-2, 7.3 and 7.5):
// cross-reference tables and streams, hybrid and linearized files, incremental updates and object
// streams. Package pdf uses it to find signatures.
//
// It reads an object only when asked for it, never copies the file, and charges all work to a
// budget. It decodes no stream other than cross-reference and object streams, so corruption in
// pages, fonts and pictures goes unnoticed. Unlike a viewer, it does not repair: an object that the
// cross-references do not lead to does not exist, whatever the bytes look like. It does not
// decrypt, and knows nothing of signatures.
//
// Every error is ErrEncrypted, wraps budget.ErrExhausted, or is a refusal (trust.Refuse) as
// trust.Malformed or trust.TooLarge. Errors name offsets and object numbers, never content, which
// may be personal data.
package objects

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
)

// The limits of one file. Real certificates have a few hundred objects, and a few kilobytes in the
// streams that this package decodes.
const (
	MaxXrefEntries  = 1 << 18  // cross-reference entries of all sections together
	MaxXrefSections = 512      // cross-reference sections; each update adds one
	MaxValues       = 1 << 19  // numbers, names, strings and other values in the objects that were read
	MaxDecodedBytes = 16 << 20 // bytes of all decoded streams together
	MaxDepth        = 64       // arrays and dictionaries inside each other, or references that lead to references
)

// ErrEncrypted is returned for an object in an object stream of an encrypted file.
var ErrEncrypted = errors.New("the PDF is encrypted")

// An Object is nil (null, or absent), or a bool, int64, Real, Name, String, Array, Dict, Stream or Ref.
type Object any

// A Real is a number with a fraction, or an integer beyond 64 bits, as it is written.
type Real string

// A Name is a name without its slash, with #xx escapes decoded.
type Name string

// A String is a literal or hexadecimal string.
type String struct {
	Value []byte // decoded
	Hex   bool   // written in angle brackets
	// file[Start:End] is the string as written, with its brackets. Both are 0 for a string in an
	// object stream.
	Start, End int
}

// An Array is an array. Its elements may be references.
type Array []Object

// A Dict is a dictionary. The zero Dict is empty, and stands for an absent one.
type Dict struct {
	entries        map[Name]Object
	hasRepeatedKey bool
}

// Get returns the value of key, which may be a reference, or nil. For a repeated key it returns the
// last value.
func (d Dict) Get(key Name) Object { return d.entries[key] }

// Len returns the number of different keys.
func (d Dict) Len() int { return len(d.entries) }

// HasRepeatedKey reports whether some key occurs twice. The standard forbids that, and viewers
// differ in which value they take.
func (d Dict) HasRepeatedKey() bool { return d.hasRepeatedKey }

// A Stream is a stream's dictionary. Its data is not read.
type Stream struct {
	Dict       Dict
	dataOffset int // in the file
}

// A Ref refers to an indirect object. It is comparable, so a walk can keep the set of objects that
// it has seen.
type Ref struct{ Number, Generation int }

// ResolveAs resolves o and returns it as a T. It returns the zero T if o is absent or of a
// different type, and fails as Resolve does.
func ResolveAs[T bool | int64 | Name | String | Array | Dict](f *File, o Object) (T, error) {
	o, err := f.Resolve(o)
	v, _ := o.(T)
	return v, err
}

func malformedError(format string, args ...any) error {
	return trust.Refuse(trust.Malformed, format, args...)
}

func tooManyError(noun string, limit int) error {
	return trust.Refuse(trust.TooLarge, "the PDF has more than %d %s", limit, noun)
}
