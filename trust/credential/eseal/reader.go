package eseal

import (
	stdasn1 "encoding/asn1"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// A MalformedError names the part of a structure that violates its standard.
type MalformedError struct{ Detail string }

// Error implements error.
func (e *MalformedError) Error() string { return "malformed " + e.Detail }

// ErrTooLarge is returned when the input exceeds a limit of this package.
var ErrTooLarge = errors.New("too large")

func contextTag(n uint8) asn1.Tag { return asn1.Tag(n).ContextSpecific().Constructed() }

// A reader reads consecutive DER elements. It keeps the first error, after which reads return zero
// values and hasMore reports false. The field argument of its methods names the field in error
// messages.
type reader struct {
	rest        cryptobyte.String
	*parseState      // shared with the readers of nested elements
	allowBER    bool // lengths may be indefinite or padded, including in nested elements
}

// A parseState holds the first error and the tolerated defects of one structure.
type parseState struct {
	err     error
	defects []Defect
}

func (s *parseState) fail(err error) {
	if s.err == nil {
		s.err = err
	}
}

func (s *parseState) failMalformed(format string, args ...any) {
	s.fail(&MalformedError{fmt.Sprintf(format, args...)})
}

func (s *parseState) failTooLarge(format string, args ...any) {
	s.fail(fmt.Errorf("%w: %s", ErrTooLarge, fmt.Sprintf(format, args...)))
}

func (s *parseState) addDefect(d Defect) {
	if !slices.Contains(s.defects, d) {
		s.defects = append(s.defects, d)
	}
}

// openDER returns a reader for the content of der, which must be exactly one SEQUENCE.
func (s *parseState) openDER(der cryptobyte.String, field string) reader {
	r := reader{parseState: s}
	if !der.ReadASN1(&r.rest, asn1.SEQUENCE) {
		s.failMalformed("%s: expected a SEQUENCE of definite length", field)
	} else if !der.Empty() {
		s.failMalformed("%s: followed by %d bytes of extra data", field, len(der))
	}

	return r
}

// openBER is like openDER, but for a structure whose encoding is not signed.
func (s *parseState) openBER(data cryptobyte.String, field string) reader {
	outer := reader{rest: data, parseState: s, allowBER: true}
	r := outer.readSequence(field)
	if outer.hasMore() {
		s.failMalformed("%s: followed by %d bytes of extra data", field, len(outer.rest))
	}

	return r
}

// newParseState returns the state for parsing der. The state already has an error if der exceeds
// limit bytes.
func newParseState(der []byte, limit int, field string) *parseState {
	state := new(parseState)
	if len(der) > limit {
		state.failTooLarge("size of %s is %d bytes, must be at most %d", field, len(der), limit)
	}

	return state
}

// valueOrError returns v, or the error that occurred while reading it.
func valueOrError[T any](v *T, r reader) (*T, error) {
	if r.err != nil {
		return nil, r.err
	}

	return v, nil
}

func (r *reader) hasMore() bool { return r.err == nil && !r.rest.Empty() }

func (r *reader) nextHasTag(t asn1.Tag) bool { return r.err == nil && r.rest.PeekASN1Tag(t) }

// withNewState returns a reader that does not share its errors and defects with r. It is used for
// parts on which nothing depends.
func (r reader) withNewState() reader {
	r.parseState = new(parseState)
	return r
}

// expectEnd fails if any bytes are left.
func (r *reader) expectEnd(field string) {
	if r.hasMore() {
		r.failMalformed("%s: trailing bytes", field)
	}
}

// countElements returns the number of elements left, up to seven, or −1 if one of those is
// malformed. It consumes nothing.
func (r *reader) countElements() (n int) {
	for s := r.rest; !s.Empty() && n <= 6; n++ {
		e, ok := readBER(s)
		if !ok {
			return -1
		}

		s = s[e.size:]
	}

	return n
}

// enter reads an element with tag t and returns a reader for its content.
func (r *reader) enter(t asn1.Tag, field string) reader {
	inner := reader{parseState: r.parseState, allowBER: r.allowBER}
	if r.err != nil {
		return inner
	}

	e, ok := readBER(r.rest)
	if !ok || !r.nextHasTag(t) || (e.hasNonDERLength && !r.allowBER) {
		r.failMalformed("%s: expected an element with tag %#02x", field, uint8(t))
		return inner
	}

	if e.hasNonDERLength {
		r.addDefect(NotDER)
	}

	inner.rest = e.content
	r.rest = r.rest[e.size:]
	return inner
}

// enterOptional is like enter, but returns an empty reader if the next element has a different tag.
func (r *reader) enterOptional(t asn1.Tag, field string) reader {
	if !r.nextHasTag(t) {
		return reader{parseState: r.parseState}
	}

	return r.enter(t, field)
}

// readElement is like enter, and also returns the element as encoded, including its header.
func (r *reader) readElement(t asn1.Tag, field string) (inner reader, raw []byte) {
	start := r.rest
	inner = r.enter(t, field)
	return inner, start[:len(start)-len(r.rest)]
}

func (r *reader) readSequence(field string) reader { return r.enter(asn1.SEQUENCE, field) }

func (r *reader) readOctets(field string) []byte { return r.enter(asn1.OCTET_STRING, field).rest }

func (r *reader) readInteger(field string) (n int) {
	if r.err == nil && !r.rest.ReadASN1Integer(&n) {
		r.failMalformed("%s: expected a small INTEGER", field)
	}

	return n
}

const (
	visibleString asn1.Tag = 26
	generalString asn1.Tag = 27
	bmpString     asn1.Tag = 30
)

// readText reads a string of any type that vendors use. It decodes UTF-8, UTF-16 (in a BMPString)
// and GB 18030. Other bytes are returned unchanged, because no decision depends on them.
func (r *reader) readText(field string) string {
	for _, t := range []asn1.Tag{
		asn1.IA5String, asn1.UTF8String, asn1.PrintableString, visibleString, asn1.T61String, generalString,
		bmpString,
	} {
		if !r.nextHasTag(t) {
			continue
		}

		text := r.enter(t, field).rest
		if len(text) > maxTextBytes {
			r.failTooLarge("size of %s is %d bytes, must be at most %d", field, len(text), maxTextBytes)
			return ""
		}

		if decoded, ok := charset.DecodeASN1(t, text); ok {
			return decoded
		}

		return string(text)
	}

	r.failMalformed("%s: expected a string", field)
	return ""
}

// readOID reads an object identifier, either bare as in seals or inside an AlgorithmIdentifier. It
// ignores the parameters, because the supported algorithms need none.
func (r *reader) readOID(field string) string {
	if r.nextHasTag(asn1.SEQUENCE) {
		inner := r.readSequence(field)
		r = &inner
	}

	var oid stdasn1.ObjectIdentifier
	if r.err == nil && !r.rest.ReadASN1ObjectIdentifier(&oid) {
		r.failMalformed("%s: expected an OBJECT IDENTIFIER", field)
	}

	return oid.String()
}

// An Extension is an uninterpreted extension of a seal or signature.
type Extension struct {
	ID       string
	Critical bool
	Value    []byte
}

// readExtensions reads the optional ExtensionDatas, either inside [0] or as a bare SEQUENCE. All
// real v1 seals use the bare form.
func (r *reader) readExtensions() (extensions []Extension) {
	const field = "extDatas"
	var list reader
	if r.nextHasTag(contextTag(0)) {
		wrapper := r.enter(contextTag(0), field)
		list = wrapper.readSequence(field)
		wrapper.expectEnd(field)
	} else {
		list = r.enterOptional(asn1.SEQUENCE, field)
	}

	for list.hasMore() {
		if len(extensions) == maxExtensions {
			r.failTooLarge("more than %d extensions", maxExtensions)
		}

		entry := list.readSequence(field)
		ext := Extension{ID: entry.readOID(field)}
		if entry.nextHasTag(asn1.BOOLEAN) && !entry.rest.ReadASN1Boolean(&ext.Critical) {
			r.failMalformed("extension: critical must be a BOOLEAN")
		}

		ext.Value = entry.readOctets(field)
		entry.expectEnd(field)
		extensions = append(extensions, ext)
	}

	return extensions
}
