package pdfbuild_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/pdf/objects"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

func digest(signed []byte) ([]byte, error) {
	sum := sm3.Sum(signed)
	return sum[:], nil
}

func get[T objects.Dict | objects.Array | objects.String](t *testing.T, f *objects.File, o objects.Object) T {
	t.Helper()
	v, err := objects.ResolveAs[T](f, o)
	if err != nil {
		t.Fatal(err)
	}

	return v
}

func TestEachSealFramesItsRevision(t *testing.T) {
	for _, layout := range []pdfbuild.Layout{pdfbuild.LayoutTable, pdfbuild.LayoutStreams, pdfbuild.LayoutHybrid} {
		file := pdfbuild.New(pdfbuild.Page{Lines: []string{"专利证书"}, PaddingBytes: 1000, Layout: layout})
		var ends []int
		for _, annotation := range []bool{true, false} {
			var err error
			file, err = file.Seal(pdfbuild.Signature{
				AnnotationOnly: annotation,
				SigningTime:    1_700_000_000,
				ReservedBytes:  32,
				Sign:           digest,
			})
			if err != nil {
				t.Fatal(err)
			}

			ends = append(ends, len(file.Data))
		}

		f, err := objects.Open(file.Data, nil)
		if err != nil {
			t.Fatalf("layout %d: %v", layout, err)
		}

		form := get[objects.Dict](t, f, get[objects.Dict](t, f, f.Trailer().Get("Root")).Get("AcroForm"))
		annotations := get[objects.Array](
			t,
			f,
			get[objects.Dict](t, f, objects.Ref{Number: pdfbuild.PageObject}).Get("Annots"),
		)
		fields := get[objects.Array](t, f, form.Get("Fields"))
		if len(annotations) != 2 || !slices.Equal(fields, annotations[1:]) {
			t.Fatalf("layout %d: fields %v, annotations %v, want two annotations of which the second is a field",
				layout, fields, annotations)
		}

		for i, annotation := range annotations {
			d := get[objects.Dict](t, f, get[objects.Dict](t, f, annotation).Get("V"))
			value := get[objects.String](t, f, d.Get("Contents"))
			want := objects.Array{int64(0), int64(value.Start), int64(value.End), int64(ends[i] - value.End)}
			got := get[objects.Array](t, f, d.Get("ByteRange"))
			if !slices.Equal(got, want) || !f.EndsRevision(ends[i]) {
				t.Errorf("layout %d: range %v, want %v, which ends a revision", layout, got, want)
			}

			sum := sm3.Sum(file.Data[:value.Start], file.Data[value.End:ends[i]])
			if !bytes.Equal(value.Value, sum[:]) {
				t.Errorf("layout %d: signature %d is not over its range", layout, i)
			}

			if got := get[objects.String](t, f, d.Get("M")).Value; string(got) != "D:20231115061320+08'00'" {
				t.Errorf("/M = %s", got)
			}
		}
	}
}

func TestSealFails(t *testing.T) {
	file := pdfbuild.New(pdfbuild.Page{})
	broken := errors.New("no key")
	if _, err := file.Seal(pdfbuild.Signature{ReservedBytes: 31, Sign: digest}); err == nil {
		t.Error("Seal put 32 bytes into the room for 31")
	}

	_, err := file.Seal(pdfbuild.Signature{Sign: func([]byte) ([]byte, error) { return nil, broken }})
	if !errors.Is(err, broken) {
		t.Errorf("Seal = %v, want %v", err, broken)
	}
}
