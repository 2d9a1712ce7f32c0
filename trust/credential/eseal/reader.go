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
type MalformedError struct{ What string }

// Error implements error.
func (e *MalformedError) Error() string { return "malformed " + e.What }

// ErrTooLarge is returned when the input exceeds a limit of this package.
var ErrTooLarge = errors.New("too large")

func tag(n uint8) asn1.Tag { return asn1.Tag(n).ContextSpecific().Constructed() }

// A reader reads consecutive DER elements. It keeps the first error: after that, reads return zero
// values and more reports false. The argument "what" of its methods names the field in error messages.
type reader struct {
	rest      cryptobyte.String
	*findings      // shared with the readers of nested elements
	ber       bool // lengths may be indefinite or padded, also in nested elements
}

// findings are the first error and the tolerated defects of one structure.
type findings struct {
	err     error
	defects []Defect
}

func (f *findings) fail(err error) {
	if f.err == nil {
		f.err = err
	}
}

func (f *findings) malformed(format string, args ...any) {
	f.fail(&MalformedError{fmt.Sprintf(format, args...)})
}

func (f *findings) tooLarge(format string, args ...any) {
	f.fail(fmt.Errorf("%w: %s", ErrTooLarge, fmt.Sprintf(format, args...)))
}

func (f *findings) note(d Defect) {
	if !slices.Contains(f.defects, d) {
		f.defects = append(f.defects, d)
	}
}

// open returns a reader for the content of der, which must be exactly one SEQUENCE.
func (f *findings) open(der cryptobyte.String, what string) reader {
	r := reader{findings: f}
	if !der.ReadASN1(&r.rest, asn1.SEQUENCE) {
		f.malformed("%s: no SEQUENCE of definite length", what)
	} else if !der.Empty() {
		f.malformed("%s: %d bytes after its end", what, len(der))
	}

	return r
}

// openBER is open for a structure whose encoding nobody signs.
func (f *findings) openBER(data cryptobyte.String, what string) reader {
	outer := reader{rest: data, findings: f, ber: true}
	r := outer.sequence(what)
	if outer.more() {
		f.malformed("%s: %d bytes after its end", what, len(outer.rest))
	}

	return r
}

// within returns the findings for a structure of at most limit bytes.
func within(der []byte, limit int, what string) *findings {
	f := new(findings)
	if len(der) > limit {
		f.tooLarge("%s of %d bytes, want at most %d", what, len(der), limit)
	}

	return f
}

// result returns v, or the error that occurred while reading it.
func result[T any](v *T, r reader) (*T, error) {
	if r.err != nil {
		return nil, r.err
	}

	return v, nil
}

func (r *reader) more() bool { return r.err == nil && !r.rest.Empty() }

func (r *reader) peek(t asn1.Tag) bool { return r.err == nil && r.rest.PeekASN1Tag(t) }

// apart returns a reader whose errors and defects are not those of r, for a part on which nothing
// depends.
func (r reader) apart() reader {
	r.findings = new(findings)
	return r
}

// end fails if any bytes are left.
func (r *reader) end(what string) {
	if r.more() {
		r.malformed("%s: trailing bytes", what)
	}
}

// count returns the number of elements left, up to seven, or −1 if one of those is malformed. It
// consumes nothing.
func (r *reader) count() (n int) {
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
func (r *reader) enter(t asn1.Tag, what string) reader {
	inner := reader{findings: r.findings, ber: r.ber}
	if r.err != nil {
		return inner
	}

	e, ok := readBER(r.rest)
	if !ok || !r.peek(t) || (e.loose && !r.ber) {
		r.malformed("%s, want an element with tag %#02x", what, uint8(t))
		return inner
	}

	if e.loose {
		r.note(NotDER)
	}

	inner.rest = e.content
	r.rest = r.rest[e.size:]
	return inner
}

// optional is like enter, but returns an empty reader if the next element has a different tag.
func (r *reader) optional(t asn1.Tag, what string) reader {
	if !r.peek(t) {
		return reader{findings: r.findings}
	}

	return r.enter(t, what)
}

// element is like enter, and also returns the element as encoded, including its header.
func (r *reader) element(t asn1.Tag, what string) (inner reader, raw []byte) {
	before := r.rest
	inner = r.enter(t, what)
	return inner, before[:len(before)-len(r.rest)]
}

func (r *reader) sequence(what string) reader { return r.enter(asn1.SEQUENCE, what) }

func (r *reader) octets(what string) []byte { return r.enter(asn1.OCTET_STRING, what).rest }

func (r *reader) integer(what string) (n int) {
	if r.err == nil && !r.rest.ReadASN1Integer(&n) {
		r.malformed("%s, want a small INTEGER", what)
	}

	return n
}

const (
	visibleString asn1.Tag = 26
	generalString asn1.Tag = 27
	bmpString     asn1.Tag = 30
)

// text reads a string of any type that vendors use. It decodes UTF-8, UTF-16 (in a BMPString) and
// GB 18030. Other bytes are returned unchanged, because no decision depends on them.
func (r *reader) text(what string) string {
	for _, t := range []asn1.Tag{
		asn1.IA5String, asn1.UTF8String, asn1.PrintableString, visibleString, asn1.T61String, generalString,
		bmpString,
	} {
		if !r.peek(t) {
			continue
		}

		text := r.enter(t, what).rest
		if len(text) > maxText {
			r.tooLarge("%s of %d bytes, want at most %d", what, len(text), maxText)
			return ""
		}

		if decoded, ok := charset.DecodeASN1(t, text); ok {
			return decoded
		}

		return string(text)
	}

	r.malformed("%s, want a string", what)
	return ""
}

// oid reads an object identifier, either bare as in seals or inside an AlgorithmIdentifier. It
// ignores the parameters, because the supported algorithms need none.
func (r *reader) oid(what string) string {
	if r.peek(asn1.SEQUENCE) {
		inner := r.sequence(what)
		r = &inner
	}

	var oid stdasn1.ObjectIdentifier
	if r.err == nil && !r.rest.ReadASN1ObjectIdentifier(&oid) {
		r.malformed("%s, want an OBJECT IDENTIFIER", what)
	}

	return oid.String()
}

// An Extension is an uninterpreted extension of a seal or signature.
type Extension struct {
	ID       string
	Critical bool
	Value    []byte
}

// extensions reads the optional ExtensionDatas, either inside [0] or as a bare SEQUENCE. All real
// v1 seals use the bare form.
func (r *reader) extensions() (all []Extension) {
	const what = "extDatas"
	var list reader
	if r.peek(tag(0)) {
		wrapped := r.enter(tag(0), what)
		list = wrapped.sequence(what)
		wrapped.end(what)
	} else {
		list = r.optional(asn1.SEQUENCE, what)
	}

	for list.more() {
		if len(all) == maxExtensions {
			r.tooLarge("more than %d extensions", maxExtensions)
		}

		one := list.sequence(what)
		x := Extension{ID: one.oid(what)}
		if one.peek(asn1.BOOLEAN) && !one.rest.ReadASN1Boolean(&x.Critical) {
			r.malformed("criticality of an extension")
		}

		x.Value = one.octets(what)
		one.end(what)
		all = append(all, x)
	}

	return all
}
