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

// CopyName marks an annotated copy (docs/formats/copy.md). It is the propertyInfo of the copy's
// seal signature, and the key of its fields in the signature's dictionary. The signer writes both,
// so no document can bring them along when it is handed in for sealing.
const CopyName = "HutongCopy"

// maxCopyFields is above the number that an OFD file's metadata may have.
const maxCopyFields = 2048

// utf8BOM starts a text string in UTF-8 (ISO 32000-2, 7.9.2.2).
const utf8BOM = "\ufeff"

// CopyEntry returns the entry of a signature's dictionary that states these fields.
func CopyEntry(items []ofd.Item) string {
	var entry strings.Builder
	for _, item := range items {
		fmt.Fprintf(&entry, "<%x><%x>\n", utf8BOM+item.Name, utf8BOM+item.Value)
	}

	return "/" + CopyName + "[" + entry.String() + "]"
}

// readCopy gives c the claims that its signature own states.
func (r *reader) readCopy(c *credential.Credential, own signature) error {
	if later := r.file[own.end:]; len(later) > 0 {
		if len(bytes.TrimLeft(later, whitespace)) == 0 {
			return trust.Refuse(trust.Malformed, "the PDF was damaged in transport: white space follows its end")
		}

		// An update can supply another dictionary around the same value.
		signed := find(r.file[:own.end], r.budget).framed
		own.fields = nil
		if i := slices.IndexFunc(signed, func(s signature) bool { return s.span == own.span }); i >= 0 {
			own.fields = signed[i].fields
		}
	}

	items, ok := copyFields(own.fields)
	if !ok {
		return trust.Refuse(trust.Malformed, "the fields of the PDF copy are missing or unreadable")
	}

	if err := ofd.NewMetadata(items).SetClaims(c); err != nil {
		return err
	}

	if c.Identifier == "" || c.CopyExpiresAt.IsZero() || c.Original == nil {
		return trust.Refuse(trust.Malformed, "the PDF copy lacks its identifier, its expiry or its original's signer")
	}

	return nil
}

// copyFields reverses CopyEntry. It follows no references.
func copyFields(o objects.Object) (items []ofd.Item, ok bool) {
	written, _ := o.(objects.Array)
	if len(written) == 0 || len(written)%2 != 0 || len(written) > 2*maxCopyFields {
		return nil, false
	}

	for pair := range slices.Chunk(written, 2) {
		name, isName := utf8Text(pair[0])
		value, isValue := utf8Text(pair[1])
		if !isName || !isValue {
			return nil, false
		}

		items = append(items, ofd.Item{Name: name, Value: value})
	}

	return items, true
}

func utf8Text(o objects.Object) (string, bool) {
	s, _ := o.(objects.String)
	text, marked := strings.CutPrefix(string(s.Value), utf8BOM)
	return text, marked && utf8.ValidString(text)
}
