package pdf

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/pdf/objects"
)

// CopyMarker marks an annotated copy (docs/formats/copy.md). It is the propertyInfo of the copy's
// seal signature, and the key of its fields in the signature's dictionary. The signer writes both,
// so they cannot be smuggled in with a document that is submitted for sealing.
const CopyMarker = "HutongCopy"

// maxCopyFields is higher than the number of fields that an OFD file's metadata may have.
const maxCopyFields = 2048

// utf8BOM starts a text string in UTF-8 (ISO 32000-2, 7.9.2.2).
const utf8BOM = "\ufeff"

// CopyDictEntry returns the entry of a signature's dictionary that states these fields.
func CopyDictEntry(items []ofd.MetadataItem) string {
	var entry strings.Builder
	for _, item := range items {
		fmt.Fprintf(&entry, "<%x><%x>\n", utf8BOM+item.Name, utf8BOM+item.Value)
	}

	return "/" + CopyMarker + "[" + entry.String() + "]"
}

// setCopyClaims sets the claims of cred to those that issuerSig states.
func (r *reader) setCopyClaims(cred *credential.Credential, issuerSig signature) error {
	if appendedBytes := r.file[issuerSig.end:]; len(appendedBytes) > 0 {
		if len(bytes.TrimLeft(appendedBytes, whitespace)) == 0 {
			return trust.Refuse(trust.Malformed, "the PDF was corrupted in transit: white space was appended to it")
		}

		// An update can supply another dictionary around the same value.
		revisionSigs := findSignatures(r.file[:issuerSig.end], r.budget).signatures
		issuerSig.copyFields = nil
		hasSameSpan := func(s signature) bool { return s.signedSpan == issuerSig.signedSpan }
		if i := slices.IndexFunc(revisionSigs, hasSameSpan); i >= 0 {
			issuerSig.copyFields = revisionSigs[i].copyFields
		}
	}

	items, ok := parseCopyFields(issuerSig.copyFields)
	if !ok {
		return trust.Refuse(trust.Malformed, "the fields of the PDF copy are missing or unreadable")
	}

	if err := ofd.NewMetadata(items).SetClaims(cred); err != nil {
		return err
	}

	if cred.Identifier == "" || cred.CopyExpiresAt.IsZero() || cred.Original == nil {
		return trust.Refuse(trust.Malformed,
			"the PDF copy is missing its identifier, its expiry or its original's signer")
	}

	return nil
}

// parseCopyFields reverses CopyDictEntry. It follows no references.
func parseCopyFields(o objects.Object) (items []ofd.MetadataItem, ok bool) {
	array, _ := o.(objects.Array)
	if len(array) == 0 || len(array)%2 != 0 || len(array) > 2*maxCopyFields {
		return nil, false
	}

	for pair := range slices.Chunk(array, 2) {
		name, nameOK := decodeUTF8String(pair[0])
		value, valueOK := decodeUTF8String(pair[1])
		if !nameOK || !valueOK {
			return nil, false
		}

		items = append(items, ofd.MetadataItem{Name: name, Value: value})
	}

	return items, true
}

func decodeUTF8String(o objects.Object) (string, bool) {
	s, _ := o.(objects.String)
	text, hasBOM := strings.CutPrefix(string(s.Value), utf8BOM)
	return text, hasBOM && utf8.ValidString(text)
}
