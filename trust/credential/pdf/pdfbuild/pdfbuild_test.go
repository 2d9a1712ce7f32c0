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

func signWithBareDigest(signed []byte) ([]byte, error) {
	sum := sm3.Sum(signed)
	return sum[:], nil
}

func resolve[T objects.Dict | objects.Array | objects.String](t *testing.T, f *objects.File, o objects.Object) T {
	t.Helper()
	v, err := objects.ResolveAs[T](f, o)
	if err != nil {
		t.Fatal(err)
	}

	return v
}

// The byte range of each signature covers its whole revision, except for the signature value.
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
				Sign:           signWithBareDigest,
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

		catalog := resolve[objects.Dict](t, f, f.Trailer().Get("Root"))
		form := resolve[objects.Dict](t, f, catalog.Get("AcroForm"))
		page := resolve[objects.Dict](t, f, objects.Ref{Number: pdfbuild.PageObject})
		annotations := resolve[objects.Array](t, f, page.Get("Annots"))
		fields := resolve[objects.Array](t, f, form.Get("Fields"))
		if len(annotations) != 2 || !slices.Equal(fields, annotations[1:]) {
			t.Fatalf("layout %d: fields %v, annotations %v, want two annotations of which the second is a field",
				layout, fields, annotations)
		}

		for i, annotation := range annotations {
			d := resolve[objects.Dict](t, f, resolve[objects.Dict](t, f, annotation).Get("V"))
			value := resolve[objects.String](t, f, d.Get("Contents"))
			want := objects.Array{int64(0), int64(value.Start), int64(value.End), int64(ends[i] - value.End)}
			got := resolve[objects.Array](t, f, d.Get("ByteRange"))
			if !slices.Equal(got, want) {
				t.Errorf("layout %d: ByteRange = %v, want %v", layout, got, want)
			}

			if !f.EndsRevision(ends[i]) {
				t.Errorf("layout %d: EndsRevision(%d) = false, want true", layout, ends[i])
			}

			sum := sm3.Sum(file.Data[:value.Start], file.Data[value.End:ends[i]])
			if !bytes.Equal(value.Value, sum[:]) {
				t.Errorf("layout %d: signature %d is not over its range", layout, i)
			}

			if got := resolve[objects.String](t, f, d.Get("M")).Value; string(got) != "D:20231115061320+08'00'" {
				t.Errorf("/M = %s", got)
			}
		}
	}
}

func TestSealFails(t *testing.T) {
	file := pdfbuild.New(pdfbuild.Page{})
	signErr := errors.New("no key")
	if _, err := file.Seal(pdfbuild.Signature{ReservedBytes: 31, Sign: signWithBareDigest}); err == nil {
		t.Error("Seal put 32 bytes into the room for 31")
	}

	_, err := file.Seal(pdfbuild.Signature{Sign: func([]byte) ([]byte, error) { return nil, signErr }})
	if !errors.Is(err, signErr) {
		t.Errorf("Seal = %v, want %v", err, signErr)
	}
}
