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

var layouts = []pdfbuild.Layout{pdfbuild.LayoutTable, pdfbuild.LayoutStreams, pdfbuild.LayoutHybrid}

// with returns a file with a table whose objects 1, 2, … have these texts.
func with(texts ...string) string {
	all := pdfbuild.Objects{}
	for i, text := range texts {
		all[i+1] = text
	}

	return string(pdfbuild.File{}.AppendRevision(all).Data)
}

// read returns one object of a file.
func read(file string, number int, b *budget.Budget) (objects.Object, error) {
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

// streamed returns a file in which object 2, at offset 9, is container. A cross-reference stream
// with the given entries and data follows.
func streamed(container, entries, rows string) string {
	head := "%PDF-1.5\n2 0 obj" + container + "\nendobj\n"
	return fmt.Sprintf("%s3 0 obj%s\nendobj\nstartxref\n%d\n%%%%EOF",
		head, pdfbuild.Stream("/Type/XRef"+entries, rows), len(head))
}

// packed returns a file that lists object 1 as part of container.
func packed(container string) string {
	return streamed(container, "/W[1 1 0]/Index[1 2]", "\x02\x02\x01\x09")
}

func TestValues(t *testing.T) {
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
		if got, err := read(with(text), 1, nil); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q = %#v, %v, want %#v", text, got, err, want)
		}
	}
}

func TestStringsKnowTheirPlace(t *testing.T) {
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
			file := before + with(text)
			o, err := read(file, 1, nil)
			got, _ := o.(objects.String)
			if err != nil ||
				string(got.Value) != want ||
				file[got.Start:got.End] != text ||
				got.Hex != (text[0] == '<') {
				t.Errorf("%q = %+v, %v, want %q and its place", text, o, err, want)
			}
		}
	}

	o, err := read(packed(pdfbuild.Stream("/N 1/First 4", "1 0 <41>")), 1, nil)
	if want := (objects.String{Value: []byte("A"), Hex: true}); err != nil || !reflect.DeepEqual(o, want) {
		t.Errorf("a string in an object stream = %+v, %v, want no place", o, err)
	}
}

func TestRepeatedKeys(t *testing.T) {
	for text, want := range map[string]bool{
		"<</A 2/B<</A 1>>>>": false,
		"<</A 1/#41 2>>":     true,
		"<</A null/A 2>>":    true,
	} {
		o, err := read(with(text), 1, nil)
		if d, _ := o.(objects.Dict); err != nil || d.HasRepeatedKey() != want || d.Get("A") != int64(2) {
			t.Errorf("%s = %+v, %v, want /A 2 and repeated: %t", text, o, err, want)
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

			if !bytes.Equal(objects.PreviousRevision(data), first.Data) || objects.PreviousRevision(first.Data) != nil {
				t.Errorf("layouts %d, %d: Earlier does not go back by one revision", older, newer)
			}
		}
	}
}

func TestAnUpdateFreesAnObject(t *testing.T) {
	file := with("/Old")
	file += fmt.Sprintf("xref 1 1 0 1 f trailer<</Prev %d>>startxref %d %%%%EOF",
		strings.Index(file, "xref"), len(file))
	if got, err := read(file, 1, nil); got != nil || err != nil {
		t.Errorf("the freed object = %v, %v, want nil", got, err)
	}
}

func TestAnAttachedFileEndsNoRevision(t *testing.T) {
	inner := with("1")
	file := with(pdfbuild.Stream("", inner))
	f, err := objects.Open([]byte(file), nil)
	if err != nil || f.EndsRevision(strings.Index(file, inner)+len(inner)) {
		t.Errorf("Open = %v, or the end of the attachment counts as that of a revision", err)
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
		if got, err := read(packed(pdfbuild.Stream(entries, deflate(c.rows))), 1, nil); got != objects.Name("Abc") {
			t.Errorf("%s: %v, %v, want /Abc", name, got, err)
		}
	}
}

func TestCorruptionElsewhereIsTolerated(t *testing.T) {
	file := with("/Whole", "<</Length 99999/Filter/FlateDecode>>stream\nbroken", "<<(")
	for number, damaged := range map[int]bool{1: false, 2: false, 3: true} {
		if _, err := read(file, number, nil); (err != nil) != damaged {
			t.Errorf("object %d: %v, want an error: %t", number, err, damaged)
		}
	}
}

func TestEncrypted(t *testing.T) {
	for _, file := range []string{
		strings.Replace(with("1"), "/Root", "/Encrypt 9 0 R/Root", 1),
		streamed("0", "/W[1 1 1]/Size 0/Encrypt<<>>", ""),
	} {
		if f, err := objects.Open([]byte(file), nil); err != nil || !f.IsEncrypted() {
			t.Errorf("Open(%q) = %v, want an encrypted file", file, err)
		}
	}
}

type rejection struct{ file, want string }

func rejections() map[string]rejection {
	good := with("/Good")
	edit := func(old, new string) string { return strings.Replace(good, old, new, 1) }
	flated := func(entries, data string) string {
		return packed(pdfbuild.Stream("/N 1/First 4/Filter/FlateDecode"+entries, data))
	}

	return map[string]rejection{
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
		"references in a circle": {with("2 0 R", "1 0 R"), "cycle"},
		"deep":                   {with(strings.Repeat("[", 100)), "nesting"},
		"open string":            {with("(a"), "expected a string"},
		"not hexadecimal":        {with("<4g>"), "expected a string"},
		"key without a value":    {with("<</A>>"), "expected a value"},
		"value without a key":    {with("<<1 2>>"), "expected a key"},
		"wide fields":            {streamed("0", "/W[1 9 1]/Size 0", ""), "expected cross-references"},
		"odd index":              {streamed("0", "/W[1 1 1]/Index[1]", ""), "pairs"},
		"missing rows":           {streamed("0", "/W[1 1 1]/Size 2", "abc"), "as many"},
		"rows of no bytes":       {streamed("0", "/W[0 0 0]/Size 1000000000", ""), "cross-reference entries"},
		"stream inside itself":   {streamed("0", "/W[1 1 0]/Index[1 1]", "\x02\x01"), "depend on each other"},
		"length inside itself":   {packed("<</N 1/First 4/Length 1 0 R>>stream\n1 0 5"), "depend on each other"},
		"length beyond":          {packed("<</N 1/First 4/Length 9999>>stream\n1 0 5"), "invalid length"},
		"no object stream":       {packed("<<>>"), "not an object stream"},
		"not in the stream":      {packed(pdfbuild.Stream("/N 1/First 4", "7 0 5")), "is not in object stream"},
		"beyond the stream":      {packed(pdfbuild.Stream("/N 1/First 40", "1 0 5")), "is not in object stream"},
		"a billion objects":      {packed(pdfbuild.Stream("/N 1000000000/First 4", "1 0 5")), "values"},
		"other filter":           {packed(pdfbuild.Stream("/N 1/First 4/Filter/LZWDecode", "1 0 5")), "filter other"},
		"corrupt stream":         {flated("", deflate("1 0 5")[:5]), "is corrupt"},
		"no columns":             {flated("/DecodeParms<</Predictor 2/Columns 0>>", deflate("1 0 5")), "predictor"},
		"half a row": {
			flated("/DecodeParms<</Predictor 12/Columns 9>>", deflate("\x001 0 5")),
			"predictor",
		},
		"unknown PNG filter": {
			flated("/DecodeParms<</Predictor 12/Columns 5>>", deflate("\x051 0 5")),
			"predictor",
		},
	}
}

func TestRejects(t *testing.T) {
	all := rejections()
	updated := pdfbuild.File{}
	for range objects.MaxXrefSections + 1 {
		updated = updated.AppendRevision(pdfbuild.Objects{1: "1"})
	}

	all["many updates"] = rejection{string(updated.Data), "sections"}
	all["bomb"] = rejection{
		packed(
			pdfbuild.Stream("/N 1/First 4/Filter/FlateDecode", deflate(strings.Repeat(" ", objects.MaxDecodedBytes+1))),
		),
		"bytes in",
	}
	for name, c := range all {
		_, err := read(c.file, 1, nil)
		if _, refused := trust.AsRefusal(err); !refused || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want a refusal with %q", name, err, c.want)
		}
	}
}

func TestWorkIsCharged(t *testing.T) {
	const size = 100_000
	for name, file := range map[string]string{
		"string":          with("(" + strings.Repeat("a", size) + ")"),
		"unclosed string": with("<" + strings.Repeat("a", size)),
		"looking for R":   with("1" + strings.Repeat(" ", size)),
		"values":          with("[" + strings.Repeat("/", size/50) + "]"),
		"appended bytes":  with("1") + strings.Repeat(" ", size),
		"entries":         streamed("0", "/W[0 0 0]/Size 100000", ""),
		"inflating": packed(pdfbuild.Stream("/N 1/First 4/Filter/FlateDecode",
			deflate("1 0 /A"+strings.Repeat(" ", size)))),
	} {
		if _, err := read(file, 1, budget.New(size*budget.CostPerByte, nil)); !errors.Is(err, budget.ErrExhausted) {
			t.Errorf("%s: %v, want ErrExhausted", name, err)
		}
	}

	scan := pdfbuild.New(pdfbuild.Page{PaddingBytes: 10 * size})
	smallBudget := budget.New(size*budget.CostPerByte/10, nil)
	if _, err := read(string(scan.Data), pdfbuild.PictureObject, smallBudget); err != nil {
		t.Errorf("reading a picture's dictionary = %v, want its data to cost nothing", err)
	}
}

// walk visits everything that o leads to, and checks the places of strings.
func walk(t *testing.T, data []byte, f *objects.File, o objects.Object) {
	o, err := f.Resolve(o)
	checkError(t, err)
	switch o := o.(type) {
	case objects.String:
		written := data[o.Start:o.End]
		if o.End > 0 && !slices.Contains([]string{"<>", "()"}, string([]byte{written[0], written[len(written)-1]})) {
			t.Fatalf("a string is said to be at %q", written)
		}
	case objects.Array:
		for _, element := range o {
			walk(t, data, f, element)
		}
	case objects.Dict:
		for _, key := range []objects.Name{"Root", "Pages", "Kids", "Annots", "AcroForm", "Fields", "V", "Contents"} {
			walk(t, data, f, o.Get(key))
		}
	}
}

func checkError(t *testing.T, err error) {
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

	f.Add([]byte(packed(pdfbuild.Stream("/N 1/First 4", "1 0 [(a\\053)<41>/A#42 1.5 2 0 R]"))))
	for _, c := range rejections() {
		f.Add([]byte(c.file))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		before := bytes.Clone(data)
		file, err := objects.Open(data, budget.New(budget.Second/500, nil))
		checkError(t, err)
		if err == nil {
			walk(t, data, file, file.Trailer())
			walk(t, data, file, objects.Ref{Number: 1})
			file.EndsRevision(len(data))
		}

		earlier := objects.PreviousRevision(data)
		if (earlier != nil && len(earlier) >= len(data)) || !bytes.Equal(data, before) {
			t.Fatal("Earlier does not shorten the file, or the file was changed")
		}
	})
}
