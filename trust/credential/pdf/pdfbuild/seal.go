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

// A Signature describes a signature dictionary and where it hangs. Only Sign is required.
type Signature struct {
	// Sign returns the value of /Contents for the bytes of the range.
	Sign func(signed []byte) ([]byte, error)
	Room int // bytes reserved for the value; default: 8,192

	Annotation        bool       // hang it on a page annotation without a form field, as the patent office does
	Filter, SubFilter string     // default: Adobe.PPKLite and adbe.pkcs7.detached
	Time              trust.Time // /M; omitted if zero
	Entries           string     // further entries of the dictionary, before /ByteRange

	// further objects of the same revision, which may replace those of Seal
	With Objects
	// returns the /ByteRange to write and sign in place of the right one; it must lie in the file
	Range func(right [4]int) [4]int
}

// Seal returns the file, which must come from New, with one more revision that holds the signature.
// The dictionary is object f.Next(), and its field or annotation is the next. It fails if Sign
// does, or if the value needs more room.
func (f File) Seal(s Signature) (File, error) {
	value := f.Next()
	holder := f.Next() + 1
	subtype := "BJCA:Annot"
	f.annotations += fmt.Sprintf(" %d 0 R", holder)
	objects := Objects{PageObject: page("/Annots[" + f.annotations + "]")}
	if !s.Annotation {
		subtype = "Widget"
		f.fields += fmt.Sprintf(" %d 0 R", holder)
		objects[CatalogObject] = catalog("/AcroForm<</SigFlags 3/Fields[" + f.fields + "]>>")
	}

	objects[holder] = fmt.Sprintf(
		"<</Type/Annot/Subtype/%s/FT/Sig/T(Seal%d)/V %[2]d 0 R/P %d 0 R/F 132/Rect[400 500 480 580]/AP<</N %d 0 R>>>>",
		subtype, value, PageObject, AppearanceObject,
	)
	return f.Sign(objects, value, s)
}

// Sign returns the file with one more revision, which has the objects and, as the object value, the
// signature's dictionary. The caller's objects must hang it on a field; s.Annotation has no effect.
// It fails as Seal does.
func (f File) Sign(objects Objects, value int, s Signature) (File, error) {
	objects = maps.Clone(objects)
	if s.Time != 0 {
		s.Entries += time.Unix(int64(s.Time), 0).In(time.FixedZone("", 8*60*60)).Format("/M(D:20060102150405") +
			"+08'00')"
	}

	room := cmp.Or(s.Room, 8192)
	blank := "/ByteRange" + strings.Repeat(" ", 48) + "/Contents"
	objects[value] = fmt.Sprintf(
		"<</Type/Sig/Filter/%s/SubFilter/%s%s%s<%s>>>",
		cmp.Or(s.Filter, "Adobe.PPKLite"),
		cmp.Or(s.SubFilter, "adbe.pkcs7.detached"),
		s.Entries,
		blank,
		strings.Repeat("00", room),
	)
	maps.Copy(objects, s.With)

	f = f.Update(objects)
	at := bytes.LastIndex(f.Data, []byte(blank)) // a picture before it may have these bytes too
	from := at + len(blank)
	to := from + len("<>") + 2*room
	r := [4]int{0, from, to, len(f.Data) - to}
	if s.Range != nil {
		r = s.Range(r)
	}

	copy(f.Data[at+len("/ByteRange"):], fmt.Sprint(r))
	signature, err := s.Sign(slices.Concat(f.Data[r[0]:r[0]+r[1]], f.Data[r[2]:r[2]+r[3]]))
	if err != nil {
		return File{}, fmt.Errorf("signing the PDF: %w", err)
	}

	if len(signature) > room {
		return File{}, fmt.Errorf("the signature has %d bytes, want at most %d", len(signature), room)
	}

	hex.Encode(f.Data[from+1:], signature)
	return f, nil
}
