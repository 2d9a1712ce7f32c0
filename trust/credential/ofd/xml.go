package ofd

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// Limits on each parsed XML file.
const (
	maxXML      = 8 << 20 // bytes
	maxDepth    = 32
	maxElements = 200_000
	maxText     = 64 << 10 // bytes of one element's text
	maxAttrs    = 64       // of one element
	maxNameSize = 128      // bytes of an element's name
)

// An element is an open XML element. Names are local, because real files use one of two namespaces
// or none.
type element struct {
	path  []byte // local names from the root, joined by slashes; nested elements share the buffer
	attrs []xml.Attr
	text  string // its own text, trimmed; set at the end of the element

	raw []byte // text read so far
}

// name returns the local name of the element.
func (e *element) name() []byte { return e.path[bytes.LastIndexByte(e.path, '/')+1:] }

// attr returns the value of the attribute with this local name, or "".
func (e *element) attr(name string) string {
	for i := range e.attrs {
		if e.attrs[i].Name.Local == name {
			return e.attrs[i].Value
		}
	}

	return ""
}

// scan parses an XML file and calls begin and end for each element. The text is available in end.
// scan retains only the open elements. It rejects document types, custom entities, encodings other
// than UTF-8 and GB 18030, multiple roots, and input beyond the limits. The error is a
// trust.Refusal or a budget error.
func scan(data []byte, b *budget.Budget, what string, begin, end func(*element) error) error {
	return scanTexts(data, b, what, maxText, begin, end)
}

// ScanPage parses an XML file of a document's pages as strictly as the files that the verifier
// reads. Only a text may be longer: real licences have paths of 172 KB. Names are local, and the
// text is not trimmed. The error is a trust.Refusal or a budget error.
func ScanPage(data []byte, b *budget.Budget, begin func(name string, attrs []xml.Attr), end func(text string)) error {
	return scanTexts(data, b, "a file of the page", maxXML, func(e *element) error {
		begin(string(e.name()), e.attrs)
		return nil
	}, func(e *element) error {
		end(string(e.raw))
		return nil
	})
}

// scanTexts is scan with another limit on the bytes of one element's text.
func scanTexts(data []byte, b *budget.Budget, what string, maxText int, begin, end func(*element) error) error {
	if len(data) > maxXML {
		return trust.Refuse(trust.TooLarge, "%s has %d bytes, want at most %d", what, len(data), maxXML)
	}

	if err := b.Charge(len(data), budget.Byte); err != nil {
		return err
	}

	d := xml.NewDecoder(bytes.NewReader(bytes.TrimPrefix(data, []byte("\xef\xbb\xbf"))))
	d.CharsetReader = charset.Reader
	var open []element
	var names []byte // the path of the innermost open element
	elements := 0
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}

		if err != nil {
			return malformed("%s is not well-formed XML in UTF-8 or declared GB 18030", what)
		}

		switch t := token.(type) {
		case xml.Directive:
			return malformed("%s has a document type declaration", what)
		case xml.ProcInst:
			if t.Target != "xml" {
				return malformed("%s has a processing instruction", what)
			}
		case xml.CharData:
			if len(open) == 0 {
				if len(bytes.TrimSpace(t)) > 0 {
					return malformed("%s has text outside its root", what)
				}

				continue
			}

			e := &open[len(open)-1]
			if len(e.raw)+len(t) > maxText {
				return trust.Refuse(trust.TooLarge, "%s has a text of more than %d bytes", what, maxText)
			}

			e.raw = append(e.raw, t...)
		case xml.StartElement:
			if len(open) == 0 && elements > 0 {
				return malformed("%s has two roots", what)
			}

			elements++
			if elements > maxElements ||
				len(open) == maxDepth ||
				len(t.Attr) > maxAttrs ||
				len(t.Name.Local) > maxNameSize {
				return trust.Refuse(
					trust.TooLarge,
					"%s has more than %d elements, %d levels, %d attributes, or %d bytes in a name",
					what, maxElements, maxDepth, maxAttrs, maxNameSize,
				)
			}

			if err := b.Charge(1+len(t.Attr), budget.Element); err != nil {
				return err
			}

			if err := checkAttributes(t.Attr, what); err != nil {
				return err
			}

			if len(open) > 0 {
				names = append(names, '/')
			}

			names = append(names, t.Name.Local...)
			open = append(open, element{path: names, attrs: t.Attr})
			if err := begin(&open[len(open)-1]); err != nil {
				return err
			}
		case xml.EndElement:
			e := &open[len(open)-1]
			e.text = strings.TrimSpace(string(e.raw))
			if err := end(e); err != nil {
				return err
			}

			open = open[:len(open)-1]
			names = names[:0]
			if len(open) > 0 {
				names = names[:len(open[len(open)-1].path)]
			}
		}
	}

	if elements == 0 {
		return malformed("%s is empty", what)
	}

	return nil
}

// checkAttributes rejects attributes with the same local name, which encoding/xml allows.
func checkAttributes(attrs []xml.Attr, what string) error {
	for i := range attrs {
		if attrs[i].Name.Space == "xmlns" {
			continue
		}

		for j := range attrs[:i] {
			if attrs[j].Name.Local == attrs[i].Name.Local && attrs[j].Name.Space != "xmlns" {
				return malformed("%s has an attribute twice", what)
			}
		}
	}

	return nil
}
