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
	maxXMLBytes         = 8 << 20
	maxXMLDepth         = 32
	maxXMLElements      = 200_000
	maxTextBytes        = 64 << 10 // per element
	maxAttrs            = 64       // per element
	maxElementNameBytes = 128
)

// An element is an open XML element. Names are local, because real files use one of two namespaces
// or none.
type element struct {
	path  []byte // local names from the root, joined by slashes; nested elements share the buffer
	attrs []xml.Attr
	text  string // its own text, trimmed; set at the end of the element

	rawText []byte // text read so far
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

// scanXML parses an XML file and calls onStart and onEnd for each element. The text is available in
// onEnd. The scan retains only the open elements. It rejects document types, custom entities,
// encodings other than UTF-8 and GB 18030, multiple roots, and input beyond the limits. The error
// is a trust.Refusal or a budget error.
func scanXML(data []byte, b *budget.Budget, description string, onStart, onEnd func(*element) error) error {
	return scanXMLWithTextLimit(data, b, description, maxTextBytes, onStart, onEnd)
}

// ScanPage parses an XML file of a document's pages as strictly as the files that the verifier
// reads. Only an element's text may be longer: real licences have paths of 172 KB. Names are local,
// and the text is not trimmed. The error is a trust.Refusal or a budget error.
func ScanPage(
	data []byte,
	b *budget.Budget,
	onStart func(name string, attrs []xml.Attr),
	onEnd func(text string),
) error {
	return scanXMLWithTextLimit(data, b, "a file of the page", maxXMLBytes, func(e *element) error {
		onStart(string(e.name()), e.attrs)
		return nil
	}, func(e *element) error {
		onEnd(string(e.rawText))
		return nil
	})
}

// scanXMLWithTextLimit is like scanXML, but limits the text of each element to textLimit bytes.
func scanXMLWithTextLimit(
	data []byte,
	b *budget.Budget,
	description string,
	textLimit int,
	onStart, onEnd func(*element) error,
) error {
	if len(data) > maxXMLBytes {
		return trust.Refuse(trust.TooLarge, "size of %s is %d bytes, must be at most %d",
			description, len(data), maxXMLBytes)
	}

	if err := b.Charge(len(data), budget.CostPerByte); err != nil {
		return err
	}

	decoder := xml.NewDecoder(bytes.NewReader(bytes.TrimPrefix(data, []byte("\xef\xbb\xbf"))))
	decoder.CharsetReader = charset.NewXMLReader
	var openElements []element
	var elementPath []byte // the path of the innermost open element
	elementCount := 0
	for {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			break
		}

		if err != nil {
			return malformedError("%s is not well-formed XML in UTF-8 or declared GB 18030", description)
		}

		switch t := token.(type) {
		case xml.Directive:
			return malformedError("%s has a document type declaration", description)
		case xml.ProcInst:
			if t.Target != "xml" {
				return malformedError("%s has a processing instruction", description)
			}
		case xml.CharData:
			if len(openElements) == 0 {
				if len(bytes.TrimSpace(t)) > 0 {
					return malformedError("%s has text outside its root", description)
				}

				continue
			}

			e := &openElements[len(openElements)-1]
			if len(e.rawText)+len(t) > textLimit {
				return trust.Refuse(trust.TooLarge, "%s has an element whose text exceeds %d bytes",
					description, textLimit)
			}

			e.rawText = append(e.rawText, t...)
		case xml.StartElement:
			if len(openElements) == 0 && elementCount > 0 {
				return malformedError("%s has more than one root element", description)
			}

			elementCount++
			if elementCount > maxXMLElements ||
				len(openElements) == maxXMLDepth ||
				len(t.Attr) > maxAttrs ||
				len(t.Name.Local) > maxElementNameBytes {
				return trust.Refuse(trust.TooLarge,
					"%s has more than %d elements, %d levels, %d attributes, or %d bytes in a name",
					description, maxXMLElements, maxXMLDepth, maxAttrs, maxElementNameBytes)
			}

			if err := b.Charge(1+len(t.Attr), budget.CostPerElement); err != nil {
				return err
			}

			if err := checkAttributes(t.Attr, description); err != nil {
				return err
			}

			if len(openElements) > 0 {
				elementPath = append(elementPath, '/')
			}

			elementPath = append(elementPath, t.Name.Local...)
			openElements = append(openElements, element{path: elementPath, attrs: t.Attr})
			if err := onStart(&openElements[len(openElements)-1]); err != nil {
				return err
			}
		case xml.EndElement:
			e := &openElements[len(openElements)-1]
			e.text = strings.TrimSpace(string(e.rawText))
			if err := onEnd(e); err != nil {
				return err
			}

			openElements = openElements[:len(openElements)-1]
			elementPath = elementPath[:0]
			if len(openElements) > 0 {
				elementPath = elementPath[:len(openElements[len(openElements)-1].path)]
			}
		}
	}

	if elementCount == 0 {
		return malformedError("%s is empty", description)
	}

	return nil
}

// checkAttributes rejects attributes with the same local name, which encoding/xml allows.
func checkAttributes(attrs []xml.Attr, description string) error {
	for i := range attrs {
		if attrs[i].Name.Space == "xmlns" {
			continue
		}

		for j := range attrs[:i] {
			if attrs[j].Name.Local == attrs[i].Name.Local && attrs[j].Name.Space != "xmlns" {
				return malformedError("%s has a duplicate attribute", description)
			}
		}
	}

	return nil
}
