package ofd

import (
	"bytes"
	"encoding/base64"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/eseal"
)

// A signatureListEntry is an entry of a signature list.
type signatureListEntry struct {
	id              string
	kind            string // "Seal", the default, or "Sign"
	baseSignatureID string // the id of a signature that this one builds on (OFD 2.0); "" for none
	file            string // the path of its Signature.xml
}

// readSignatureList reads a Signatures.xml.
func (p *Package) readSignatureList(file string) (entries []signatureListEntry, err error) {
	data, _ := p.File(file)
	const description = "the list of signatures"
	seenIDs := make(map[string]bool)
	err = scanXML(data, p.budget, description, func(e *element) error {
		switch string(e.path) {
		case "Signatures":
		case "Signatures/Signature":
			if len(entries) == maxSignatures {
				return trust.Refuse(trust.TooLarge, "%s has more than %d entries", description, maxSignatures)
			}

			entry := signatureListEntry{id: e.attr("ID"), kind: e.attr("Type"), baseSignatureID: e.attr("Relative")}
			if entry.kind == "" {
				entry.kind = "Seal"
			}

			if entry.id == "" || len(entry.id) > 128 || seenIDs[entry.id] {
				return malformedError("%s has an entry with a missing, overlong or duplicate ID", description)
			}

			seenIDs[entry.id] = true
			var found bool
			if entry.file, found = p.Resolve(file, e.attr("BaseLoc")); !found {
				return malformedError("%s names a signature that is missing from the package", description)
			}

			for i := range entries {
				if entries[i].file == entry.file {
					return malformedError("%s names the same signature twice", description)
				}
			}

			entries = append(entries, entry)
		default:
			if !bytes.HasPrefix(e.path, []byte("Signatures/")) {
				return malformedError("the root element of %s is not Signatures", description)
			}
		}

		return nil
	}, func(*element) error { return nil })

	return entries, err
}

// A signedInfo is the content of a Signature.xml.
type signedInfo struct {
	signatureMethod string
	signingTime     trust.Time // SignatureDateTime; 0 if absent or malformed
	signingTimeText string
	checkMethod     string
	references      []reference
	sealRef         string // the path of the seal file as written; "" for none
	signedValueRef  string // the path of the SignedValue as written
}

type reference struct {
	file       string // as written
	checkValue string // base64, as written
}

// parseSignatureXML parses a Signature.xml. It rejects duplicate elements as ambiguous.
func parseSignatureXML(data []byte, b *budget.Budget) (*signedInfo, error) {
	const description = "a Signature.xml"
	info := new(signedInfo)
	countByPath := make(map[string]int)
	err := scanXML(data, b, description, func(e *element) error {
		switch string(e.path) {
		case "Signature", "Signature/SignedInfo", "Signature/SignedInfo/References":
			countByPath[string(e.path)]++
			if countByPath[string(e.path)] > 1 {
				return malformedError("%s has %s twice", description, e.path)
			}

			if string(e.path) == "Signature/SignedInfo/References" {
				info.checkMethod = e.attr("CheckMethod")
			}
		case "Signature/SignedInfo/References/Reference":
			if len(info.references) == maxReferences {
				return trust.Refuse(trust.TooLarge, "%s has more than %d references", description, maxReferences)
			}

			info.references = append(info.references, reference{file: e.attr("FileRef")})
		default:
			if !bytes.HasPrefix(e.path, []byte("Signature/")) {
				return malformedError("the root element of %s is not Signature", description)
			}
		}

		return nil
	}, func(e *element) error {
		var dst *string
		switch string(e.path) {
		case "Signature/SignedInfo/SignatureMethod":
			dst = &info.signatureMethod
		case "Signature/SignedInfo/SignatureDateTime":
			dst = &info.signingTimeText
		case "Signature/SignedInfo/Seal/BaseLoc":
			dst = &info.sealRef
		case "Signature/SignedValue":
			dst = &info.signedValueRef
		case "Signature/SignedInfo/References/Reference/CheckValue":
			dst = &info.references[len(info.references)-1].checkValue
		default:
			return nil
		}

		if *dst != "" {
			return malformedError("%s has %s twice", description, e.path)
		}

		*dst = e.text
		return nil
	})
	if err != nil {
		return nil, err
	}

	if info.signedValueRef == "" {
		return nil, malformedError("%s is missing its SignedValue", description)
	}

	info.signingTime, _, _ = eseal.ParseTimeText(info.signingTimeText)
	return info, nil
}

// decodeCheckValue decodes a base64 CheckValue. Some vendors wrap lines or omit the padding.
func decodeCheckValue(text string) ([]byte, bool) {
	text = strings.TrimRight(strings.Join(strings.Fields(text), ""), "=")
	raw, err := base64.RawStdEncoding.DecodeString(text)
	return raw, err == nil
}
