package ofd

import (
	"bytes"
	"encoding/base64"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/eseal"
)

// A listEntry is an entry of a signature list.
type listEntry struct {
	id       string
	kind     string // "Seal", the default, or "Sign"
	relative string // the id of a signature that this one builds on (OFD 2.0); "" for none
	file     string // the path of its Signature.xml
}

// readList reads a Signatures.xml.
func (p *Package) readList(file string) (all []listEntry, err error) {
	data, _ := p.File(file)
	const what = "the list of signatures"
	seen := make(map[string]bool)
	err = scan(data, p.budget, what, func(e *element) error {
		switch string(e.path) {
		case "Signatures":
		case "Signatures/Signature":
			if len(all) == maxSignatures {
				return trust.Refuse(trust.TooLarge, "%s has more than %d entries", what, maxSignatures)
			}

			l := listEntry{id: e.attr("ID"), kind: e.attr("Type"), relative: e.attr("Relative")}
			if l.kind == "" {
				l.kind = "Seal"
			}

			if l.id == "" || len(l.id) > 128 || seen[l.id] {
				return malformed("%s has an entry with a missing, overlong or duplicate ID", what)
			}

			seen[l.id] = true
			var found bool
			if l.file, found = p.Resolve(file, e.attr("BaseLoc")); !found {
				return malformed("%s names a signature that is not in the package", what)
			}

			for i := range all {
				if all[i].file == l.file {
					return malformed("%s names one signature twice", what)
				}
			}

			all = append(all, l)
		default:
			if !bytes.HasPrefix(e.path, []byte("Signatures/")) {
				return malformed("the root element of %s is not Signatures", what)
			}
		}

		return nil
	}, func(*element) error { return nil })

	return all, err
}

// A signedInfo is the content of a Signature.xml.
type signedInfo struct {
	method      string
	time        trust.Time // SignatureDateTime; 0 if absent or malformed
	timeText    string
	checkMethod string
	references  []reference
	seal        string // the path of the seal file as written; "" for none
	value       string // the path of the SignedValue as written
}

type reference struct {
	file  string // as written
	value string // base64, as written
}

// readSignature parses a Signature.xml. It rejects duplicate elements as ambiguous.
func readSignature(data []byte, b *budget.Budget) (*signedInfo, error) {
	const what = "a Signature.xml"
	s := new(signedInfo)
	count := make(map[string]int)
	err := scan(data, b, what, func(e *element) error {
		switch string(e.path) {
		case "Signature", "Signature/SignedInfo", "Signature/SignedInfo/References":
			count[string(e.path)]++
			if count[string(e.path)] > 1 {
				return malformed("%s has %s twice", what, e.path)
			}

			if string(e.path) == "Signature/SignedInfo/References" {
				s.checkMethod = e.attr("CheckMethod")
			}
		case "Signature/SignedInfo/References/Reference":
			if len(s.references) == maxReferences {
				return trust.Refuse(trust.TooLarge, "%s has more than %d references", what, maxReferences)
			}

			s.references = append(s.references, reference{file: e.attr("FileRef")})
		default:
			if !bytes.HasPrefix(e.path, []byte("Signature/")) {
				return malformed("the root element of %s is not Signature", what)
			}
		}

		return nil
	}, func(e *element) error {
		var into *string
		switch string(e.path) {
		case "Signature/SignedInfo/SignatureMethod":
			into = &s.method
		case "Signature/SignedInfo/SignatureDateTime":
			into = &s.timeText
		case "Signature/SignedInfo/Seal/BaseLoc":
			into = &s.seal
		case "Signature/SignedValue":
			into = &s.value
		case "Signature/SignedInfo/References/Reference/CheckValue":
			into = &s.references[len(s.references)-1].value
		default:
			return nil
		}

		if *into != "" {
			return malformed("%s has %s twice", what, e.path)
		}

		*into = e.text
		return nil
	})
	if err != nil {
		return nil, err
	}

	if s.value == "" {
		return nil, malformed("%s names no SignedValue", what)
	}

	s.time, _, _ = eseal.ParseTimeText(s.timeText)
	return s, nil
}

// decodeValue decodes a base64 CheckValue. Some vendors wrap lines or omit the padding.
func decodeValue(text string) ([]byte, bool) {
	text = strings.TrimRight(strings.Join(strings.Fields(text), ""), "=")
	raw, err := base64.RawStdEncoding.DecodeString(text)
	return raw, err == nil
}
