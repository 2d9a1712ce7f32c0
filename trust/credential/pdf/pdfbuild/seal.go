package pdfbuild

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// A Signature describes a signature dictionary and where it is attached. Only Sign is required.
type Signature struct {
	// Sign returns the value of /Contents for the bytes that /ByteRange covers.
	Sign          func(signedBytes []byte) ([]byte, error)
	ReservedBytes int // space for the signature value; default: 8,192

	// AnnotationOnly attaches the signature to a page annotation without a form field, as the
	// patent office does.
	AnnotationOnly    bool
	Filter, SubFilter string     // default: Adobe.PPKLite and adbe.pkcs7.detached
	SigningTime       trust.Time // /M; omitted if zero
	ExtraEntries      string     // added to the dictionary before /ByteRange

	// ExtraObjects are added to the same revision. They may replace the objects that Seal writes.
	ExtraObjects Objects
	// OverrideRange returns the /ByteRange to write and sign in place of the correct one. The range
	// must lie within the file.
	OverrideRange func(correct [4]int) [4]int
}

// Seal returns the file, which must come from New, with one more revision that holds the signature.
// The signature dictionary is object f.NextObjectNumber(), and its field or annotation is the
// object after that. Seal fails if sig.Sign fails, or if the value exceeds the reserved space.
func (f File) Seal(sig Signature) (File, error) {
	sigObject := f.NextObjectNumber()
	annotationObject := f.NextObjectNumber() + 1
	subtype := "BJCA:Annot"
	f.annotationRefs += fmt.Sprintf(" %d 0 R", annotationObject)
	objects := Objects{PageObject: pageDict("/Annots[" + f.annotationRefs + "]")}
	if !sig.AnnotationOnly {
		subtype = "Widget"
		f.fieldRefs += fmt.Sprintf(" %d 0 R", annotationObject)
		objects[CatalogObject] = catalogDict("/AcroForm<</SigFlags 3/Fields[" + f.fieldRefs + "]>>")
	}

	objects[annotationObject] = fmt.Sprintf("<</Type/Annot/Subtype/%s/FT/Sig/T(Seal%d)/V %[2]d 0 R/P %d 0 R/F 132/Rect[400 500 480 580]/AP<</N %d 0 R>>>>",
		subtype, sigObject, PageObject, AppearanceObject)
	return f.Sign(objects, sigObject, sig)
}

// Sign returns the file with one more revision, which contains the objects and the signature
// dictionary, numbered sigObject. The caller's objects must attach the dictionary to a field;
// sig.AnnotationOnly has no effect. Sign fails in the same cases as Seal.
func (f File) Sign(objects Objects, sigObject int, sig Signature) (File, error) {
	objects = maps.Clone(objects)
	if sig.SigningTime != 0 {
		sig.ExtraEntries += time.Unix(int64(sig.SigningTime), 0).
			In(time.FixedZone("", 8*60*60)).
			Format("/M(D:20060102150405") +
			"+08'00')"
	}

	reservedBytes := cmp.Or(sig.ReservedBytes, 8192)
	placeholder := "/ByteRange" + strings.Repeat(" ", 48) + "/Contents"
	objects[sigObject] = fmt.Sprintf("<</Type/Sig/Filter/%s/SubFilter/%s%s%s<%s>>>",
		cmp.Or(sig.Filter, "Adobe.PPKLite"), cmp.Or(sig.SubFilter, "adbe.pkcs7.detached"), sig.ExtraEntries,
		placeholder, strings.Repeat("00", reservedBytes))
	maps.Copy(objects, sig.ExtraObjects)

	f = f.AppendRevision(objects)
	placeholderStart := bytes.LastIndex(f.Data, []byte(placeholder)) // an earlier picture may contain the same bytes
	valueStart := placeholderStart + len(placeholder)
	valueEnd := valueStart + len("<>") + 2*reservedBytes
	byteRange := [4]int{0, valueStart, valueEnd, len(f.Data) - valueEnd}
	if sig.OverrideRange != nil {
		byteRange = sig.OverrideRange(byteRange)
	}

	copy(f.Data[placeholderStart+len("/ByteRange"):], fmt.Sprint(byteRange))
	signature, err := sig.Sign(
		slices.Concat(f.Data[byteRange[0]:byteRange[0]+byteRange[1]], f.Data[byteRange[2]:byteRange[2]+byteRange[3]]),
	)
	if err != nil {
		return File{}, fmt.Errorf("signing the PDF: %w", err)
	}

	if len(signature) > reservedBytes {
		return File{}, fmt.Errorf("signature size is %d bytes, must be at most %d", len(signature), reservedBytes)
	}

	hex.Encode(f.Data[valueStart+1:], signature)
	return f, nil
}
