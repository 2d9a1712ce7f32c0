package objects_test

import (
	"bytes"
	"compress/zlib"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/pdf/objects"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
)

// firstObject is the number of the first object that the pdfWith functions write.
const firstObject = 1

// unlimitedBudget is nil, which allows any amount of work.
var unlimitedBudget *budget.Budget

var layouts = []pdfbuild.Layout{pdfbuild.LayoutTable, pdfbuild.LayoutStreams, pdfbuild.LayoutHybrid}

// pdfWithObjects returns a file with a table whose objects 1, 2, … have these texts.
func pdfWithObjects(texts ...string) string {
	all := pdfbuild.Objects{}
	for i, text := range texts {
		all[i+1] = text
	}

	return string(pdfbuild.File{}.AppendRevision(all).Data)
}

// readObject returns one object of a file.
func readObject(file string, number int, b *budget.Budget) (objects.Object, error) {
	f, err := objects.Open([]byte(file), b)
	if err != nil {
		return nil, err
	}

	return f.Resolve(objects.Ref{Number: number})
}

func deflate(data string) string {
	var out strings.Builder
	w := zlib.NewWriter(&out)
	w.Write([]byte(data))
	w.Close()
	return out.String()
}

// pdfWithXrefStream returns a file in which object 2, at offset 9, is container. A cross-reference
// stream with the given entries and data follows.
func pdfWithXrefStream(container, entries, rows string) string {
	head := "%PDF-1.5\n2 0 obj" + container + "\nendobj\n"
	return fmt.Sprintf("%s3 0 obj%s\nendobj\nstartxref\n%d\n%%%%EOF",
		head, pdfbuild.Stream("/Type/XRef"+entries, rows), len(head))
}

// pdfWithObjStream returns a file that lists object 1 as part of container.
func pdfWithObjStream(container string) string {
	return pdfWithXrefStream(container, "/W[1 1 0]/Index[1 2]", "\x02\x02\x01\x09")
}

func TestObjectSyntaxIsParsed(t *testing.T) {
	for text, want := range map[string]objects.Object{
		"null":                 nil,
		"true":                 true,
		"false":                false,
		"+17":                  int64(17),
		"-.5":                  objects.Real("-.5"),
		"99999999999999999999": objects.Real("99999999999999999999"),
		"/Byte#52ange":         objects.Name("ByteRange"),
		"/A#2":                 objects.Name("A#2"),
		"[1 2 3 0 R%c\r4/N[]]": objects.Array{
			int64(1),
			int64(2),
			objects.Ref{Number: 3},
			int64(4),
			objects.Name("N"),
			objects.Array{},
		},
		"7 0 R":                     nil, // unlisted
		"1 1 R":                     nil, // another generation
		"% a comment with [\n12 %]": int64(12),
	} {
		got, err := readObject(pdfWithObjects(text), firstObject, unlimitedBudget)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q = %#v, %v, want %#v", text, got, err, want)
		}
	}
}

func TestStringsAreDecodedAndReportTheirOffsets(t *testing.T) {
	for text, want := range map[string]string{
		"<4a4B>":             "JK",
		"<4 a\n4>":           "J@",
		"<>":                 "",
		"(a(b)\\))":          "a(b))",
		"(\\0533\\53\\n\\q)": "+3+\nq",
		"(a\\\r\nb\r\nc\rd)": "ab\nc\nd",
	} {
		// offsets count from the header, places from the first byte
		for _, before := range []string{"", "\xef\xbb\xbf"} {
			file := before + pdfWithObjects(text)
			o, err := readObject(file, firstObject, unlimitedBudget)
			got, _ := o.(objects.String)
			if err != nil {
				t.Errorf("%q: error = %v, want nil", text, err)
				continue
			}

			if string(got.Value) != want {
				t.Errorf("%q: Value = %q, want %q", text, string(got.Value), want)
			}

			if file[got.Start:got.End] != text {
				t.Errorf("%q: text from Start to End = %v, want %v", text, file[got.Start:got.End], text)
			}

			if got.Hex != (text[0] == '<') {
				t.Errorf("%q: Hex = %v, want %v", text, got.Hex, text[0] == '<')
			}
		}
	}

	o, err := readObject(pdfWithObjStream(pdfbuild.Stream("/N 1/First 4", "1 0 <41>")), firstObject, unlimitedBudget)
	if want := (objects.String{Value: []byte("A"), Hex: true}); err != nil || !reflect.DeepEqual(o, want) {
		t.Errorf("a string in an object stream = %+v, %v, want no place", o, err)
	}
}

func TestRepeatedKeyIsReportedAndLastValueWins(t *testing.T) {
	for text, want := range map[string]bool{
		"<</A 2/B<</A 1>>>>": false,
		"<</A 1/#41 2>>":     true,
		"<</A null/A 2>>":    true,
	} {
		o, err := readObject(pdfWithObjects(text), firstObject, unlimitedBudget)
		d, _ := o.(objects.Dict)
		if err != nil {
			t.Errorf("%s: error = %v, want nil", text, err)
			continue
		}

		if got := d.HasRepeatedKey(); got != want {
			t.Errorf("%s: HasRepeatedKey() = %v, want %v", text, got, want)
		}

		if got := d.Get("A"); got != int64(2) {
			t.Errorf("%s: Get(\"A\") = %v, want %v", text, got, int64(2))
		}
	}
}

func TestTheNewestRevisionWins(t *testing.T) {
	for _, older := range layouts {
		for _, newer := range layouts {
			first := pdfbuild.File{Layout: older}.AppendRevision(pdfbuild.Objects{1: "/Old", 2: "/Kept"})
			first.Layout = newer
			second := first.AppendRevision(pdfbuild.Objects{1: "/New"})
			data := append(slices.Clone(second.Data), "appended"...)
			f, err := objects.Open(data, nil)
			if err != nil {
				t.Fatal(err)
			}

			for number, want := range map[int]objects.Name{1: "New", 2: "Kept"} {
				if got, err := objects.ResolveAs[objects.Name](f, objects.Ref{Number: number}); got != want {
					t.Errorf("layouts %d, %d: object %d = %q, %v, want %q", older, newer, number, got, err, want)
				}
			}

			// without and with the line end
			ends := []int{len(first.Data) - 1, len(first.Data), len(second.Data) - 1, len(second.Data)}
			for end := -1; end <= len(data)+1; end++ {
				if got := f.EndsRevision(end); got != slices.Contains(ends, end) {
					t.Errorf("layouts %d, %d: EndsRevision(%d) = %t, want true only for %v",
						older, newer, end, got, ends)
				}
			}

			if !bytes.Equal(objects.PreviousRevision(data), first.Data) {
				t.Errorf("layouts %d, %d: PreviousRevision(second revision) is not the first revision", older, newer)
			}

			if objects.PreviousRevision(first.Data) != nil {
				t.Errorf("layouts %d, %d: PreviousRevision(first revision) is not nil", older, newer)
			}
		}
	}
}

func TestAnUpdateFreesAnObject(t *testing.T) {
	file := pdfWithObjects("/Old")
	file += fmt.Sprintf("xref 1 1 0 1 f trailer<</Prev %d>>startxref %d %%%%EOF",
		strings.Index(file, "xref"), len(file))
	if got, err := readObject(file, firstObject, unlimitedBudget); got != nil || err != nil {
		t.Errorf("the freed object = %v, %v, want nil", got, err)
	}
}

// A PDF contains a complete second PDF in a stream. The end of the inner file is not mistaken for
// the end of a revision of the outer one.
func TestAnAttachedFileEndsNoRevision(t *testing.T) {
	inner := pdfWithObjects("1")
	file := pdfWithObjects(pdfbuild.Stream("", inner))
	f, err := objects.Open([]byte(file), nil)
	if err != nil {
		t.Fatal(err)
	}

	if f.EndsRevision(strings.Index(file, inner) + len(inner)) {
		t.Error("EndsRevision(the end of the attachment) = true, want false")
	}
}

// The rows were worked out by hand from RFC 2083, 6. All decode to "1 0 /Abc".
func TestPredictors(t *testing.T) {
	for name, c := range map[string]struct {
		predictor int
		rows      string
	}{
		"TIFF":    {2, "1\xef\x10\xf0/\x12\x21\x01"},
		"sub":     {11, "\x011\xef\x10\xf0\x01/\x12\x21\x01"},
		"up":      {12, "\x021 0 \x02\xfe\x21\x32\x43"},
		"average": {13, "\x001 0 \x03\x17\x1a\x2a\x22"},
		"Paeth":   {15, "\x001 0 \x04\xfe\x21\x21\x01"},
	} {
		entries := fmt.Sprintf("/N 1/First 4/Filter[/FlateDecode]/DecodeParms[<</Predictor %d/Columns 4>>]",
			c.predictor)
		file := pdfWithObjStream(pdfbuild.Stream(entries, deflate(c.rows)))
		got, err := readObject(file, firstObject, unlimitedBudget)
		if got != objects.Name("Abc") {
			t.Errorf("%s: %v, %v, want /Abc", name, got, err)
		}
	}
}

// Of three objects, the second has broken stream data and the third broken syntax. Only reading the
// third fails.
func TestCorruptionElsewhereIsTolerated(t *testing.T) {
	file := pdfWithObjects("/Whole", "<</Length 99999/Filter/FlateDecode>>stream\nbroken", "<<(")
	for number, isCorrupt := range map[int]bool{1: false, 2: false, 3: true} {
		if _, err := readObject(file, number, unlimitedBudget); (err != nil) != isCorrupt {
			t.Errorf("object %d: %v, want an error: %t", number, err, isCorrupt)
		}
	}
}

func TestEncryptionIsDetectedInTrailerAndXrefStream(t *testing.T) {
	for _, file := range []string{
		strings.Replace(pdfWithObjects("1"), "/Root", "/Encrypt 9 0 R/Root", 1),
		pdfWithXrefStream("0", "/W[1 1 1]/Size 0/Encrypt<<>>", ""),
	} {
		if f, err := objects.Open([]byte(file), nil); err != nil || !f.IsEncrypted() {
			t.Errorf("Open(%q) = %v, want an encrypted file", file, err)
		}
	}
}

type malformedFile struct{ file, want string }

func malformedFiles() map[string]malformedFile {
	good := pdfWithObjects("/Good")
	edit := func(old, new string) string { return strings.Replace(good, old, new, 1) }
	withFlateStream := func(entries, data string) string {
		return pdfWithObjStream(pdfbuild.Stream("/N 1/First 4/Filter/FlateDecode"+entries, data))
	}

	return map[string]malformedFile{
		"no header":              {edit("%PDF", "%FDP"), "no PDF header"},
		"cut short":              {good[:60], "no startxref"},
		"startxref elsewhere":    {edit("startxref\n", "startxref\n20 "), "expected an object"},
		"startxref at an object": {edit("startxref\n", "startxref\n15 "), "expected cross-references"},
		"startxref beyond":       {edit("startxref\n", "startxref\n999"), "beyond the end"},
		"startxref overflows":    {edit("startxref\n", "startxref\n18446744073709551616"), "expected a number"},
		"/Prev in a circle":      {edit("/Root", fmt.Sprintf("/Prev %d/Root", strings.Index(good, "xref"))), "cycle"},
		"/Prev negative":         {edit("/Root", "/Prev -1/Root"), "not a valid offset"},
		"entry of no kind":       {edit(" n ", " x "), "expected n or f"},
		"no trailer":             {edit("trailer\n", "trailer 1"), "expected a trailer"},
		"a billion entries":      {edit("xref\n0 2", "xref\n0 1000000000"), "cross-reference entries"},
		"another object":         {edit("1 0 obj", "2 0 obj"), "is not at offset"},
		"references in a circle": {pdfWithObjects("2 0 R", "1 0 R"), "cycle"},
		"deep":                   {pdfWithObjects(strings.Repeat("[", 100)), "nesting"},
		"open string":            {pdfWithObjects("(a"), "expected a string"},
		"not hexadecimal":        {pdfWithObjects("<4g>"), "expected a string"},
		"key without a value":    {pdfWithObjects("<</A>>"), "expected a value"},
		"value without a key":    {pdfWithObjects("<<1 2>>"), "expected a key"},
		"wide fields":            {pdfWithXrefStream("0", "/W[1 9 1]/Size 0", ""), "expected cross-references"},
		"odd index":              {pdfWithXrefStream("0", "/W[1 1 1]/Index[1]", ""), "pairs"},
		"missing rows":           {pdfWithXrefStream("0", "/W[1 1 1]/Size 2", "abc"), "as many"},
		"rows of no bytes":       {pdfWithXrefStream("0", "/W[0 0 0]/Size 1000000000", ""), "cross-reference entries"},
		"stream inside itself":   {pdfWithXrefStream("0", "/W[1 1 0]/Index[1 1]", "\x02\x01"), "depend on each other"},
		"length inside itself": {
			pdfWithObjStream("<</N 1/First 4/Length 1 0 R>>stream\n1 0 5"),
			"depend on each other",
		},
		"length beyond":    {pdfWithObjStream("<</N 1/First 4/Length 9999>>stream\n1 0 5"), "invalid length"},
		"no object stream": {pdfWithObjStream("<<>>"), "not an object stream"},
		"not in the stream": {
			pdfWithObjStream(pdfbuild.Stream("/N 1/First 4", "7 0 5")),
			"is not in object stream",
		},
		"beyond the stream": {
			pdfWithObjStream(pdfbuild.Stream("/N 1/First 40", "1 0 5")),
			"is not in object stream",
		},
		"a billion objects": {pdfWithObjStream(pdfbuild.Stream("/N 1000000000/First 4", "1 0 5")), "values"},
		"other filter": {
			pdfWithObjStream(pdfbuild.Stream("/N 1/First 4/Filter/LZWDecode", "1 0 5")),
			"filter other",
		},
		"corrupt stream": {withFlateStream("", deflate("1 0 5")[:5]), "is corrupt"},
		"no columns": {
			withFlateStream("/DecodeParms<</Predictor 2/Columns 0>>", deflate("1 0 5")),
			"predictor",
		},
		"half a row": {
			withFlateStream("/DecodeParms<</Predictor 12/Columns 9>>", deflate("\x001 0 5")),
			"predictor",
		},
		"unknown PNG filter": {
			withFlateStream("/DecodeParms<</Predictor 12/Columns 5>>", deflate("\x051 0 5")),
			"predictor",
		},
	}
}

// Each malformed file, and each file that exceeds a limit, is refused with an error that names the
// fault. malformedFiles pairs PDFs that have a broken header, cross-reference table, object or
// stream with the expected error text. Two files are added here: one with too many revisions, and a
// compression bomb.
func TestMalformedFilesAreRefused(t *testing.T) {
	all := malformedFiles()
	updated := pdfbuild.File{}
	for range objects.MaxXrefSections + 1 {
		updated = updated.AppendRevision(pdfbuild.Objects{1: "1"})
	}

	all["many updates"] = malformedFile{string(updated.Data), "sections"}
	all["bomb"] = malformedFile{
		pdfWithObjStream(
			pdfbuild.Stream("/N 1/First 4/Filter/FlateDecode", deflate(strings.Repeat(" ", objects.MaxDecodedBytes+1))),
		),
		"bytes in",
	}
	for name, c := range all {
		_, err := readObject(c.file, firstObject, unlimitedBudget)
		if _, refused := trust.AsRefusal(err); !refused || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want a refusal with %q", name, err, c.want)
		}
	}
}

// Each kind of expensive content exhausts a small work budget. The data of a picture is not charged
// when only its dictionary is read.
func TestWorkIsCharged(t *testing.T) {
	const size = 100_000
	for name, file := range map[string]string{
		"string":          pdfWithObjects("(" + strings.Repeat("a", size) + ")"),
		"unclosed string": pdfWithObjects("<" + strings.Repeat("a", size)),
		"looking for R":   pdfWithObjects("1" + strings.Repeat(" ", size)),
		"values":          pdfWithObjects("[" + strings.Repeat("/", size/50) + "]"),
		"appended bytes":  pdfWithObjects("1") + strings.Repeat(" ", size),
		"entries":         pdfWithXrefStream("0", "/W[0 0 0]/Size 100000", ""),
		"inflating": pdfWithObjStream(pdfbuild.Stream("/N 1/First 4/Filter/FlateDecode",
			deflate("1 0 /A"+strings.Repeat(" ", size)))),
	} {
		_, err := readObject(file, firstObject, budget.New(size*budget.CostPerByte, nil))
		if !errors.Is(err, budget.ErrExhausted) {
			t.Errorf("%s: %v, want ErrExhausted", name, err)
		}
	}

	scan := pdfbuild.New(pdfbuild.Page{PaddingBytes: 10 * size})
	smallBudget := budget.New(size*budget.CostPerByte/10, nil)
	if _, err := readObject(string(scan.Data), pdfbuild.PictureObject, smallBudget); err != nil {
		t.Errorf("reading a picture's dictionary = %v, want its data to cost nothing", err)
	}
}

// assertObjectTreeValid visits everything that o leads to, and checks the places of strings.
func assertObjectTreeValid(t *testing.T, data []byte, f *objects.File, o objects.Object) {
	o, err := f.Resolve(o)
	assertDocumentedError(t, err)
	switch o := o.(type) {
	case objects.String:
		written := data[o.Start:o.End]
		if o.End > 0 && !slices.Contains([]string{"<>", "()"}, string([]byte{written[0], written[len(written)-1]})) {
			t.Fatalf("a string is said to be at %q", written)
		}
	case objects.Array:
		for _, element := range o {
			assertObjectTreeValid(t, data, f, element)
		}
	case objects.Dict:
		for _, key := range []objects.Name{"Root", "Pages", "Kids", "Annots", "AcroForm", "Fields", "V", "Contents"} {
			assertObjectTreeValid(t, data, f, o.Get(key))
		}
	}
}

func assertDocumentedError(t *testing.T, err error) {
	_, refused := trust.AsRefusal(err)
	if err != nil && !refused && !errors.Is(err, budget.ErrExhausted) && !errors.Is(err, objects.ErrEncrypted) {
		t.Fatalf("an error of no documented kind: %v", err)
	}
}

func FuzzOpen(f *testing.F) {
	for _, layout := range layouts {
		file, err := pdfbuild.New(pdfbuild.Page{Layout: layout}).Seal(pdfbuild.Signature{
			ReservedBytes: 4,
			Sign:          func([]byte) ([]byte, error) { return nil, nil },
		})
		if err != nil {
			f.Fatal(err)
		}

		f.Add(file.Data)
	}

	f.Add([]byte(pdfWithObjStream(pdfbuild.Stream("/N 1/First 4", "1 0 [(a\\053)<41>/A#42 1.5 2 0 R]"))))
	for _, c := range malformedFiles() {
		f.Add([]byte(c.file))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		before := bytes.Clone(data)
		file, err := objects.Open(data, budget.New(budget.Second/500, nil))
		assertDocumentedError(t, err)
		if err == nil {
			assertObjectTreeValid(t, data, file, file.Trailer())
			assertObjectTreeValid(t, data, file, objects.Ref{Number: 1})
			file.EndsRevision(len(data))
		}

		earlier := objects.PreviousRevision(data)
		if earlier != nil && len(earlier) >= len(data) {
			t.Fatalf("PreviousRevision() has %d bytes, want fewer than %d", len(earlier), len(data))
		}

		if !bytes.Equal(data, before) {
			t.Fatal("the input was modified")
		}
	})
}
