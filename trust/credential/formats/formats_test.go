package formats

import (
	"errors"
	"testing"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/credential/photo"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
)

func TestMediaType(t *testing.T) {
	picture, err := qrcode.RenderPNG("HT1:ABC")
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		name, text, want string
		file             bool
	}{
		{"nothing", "", TextType, false},
		{"a code", "HT1:ABC", TextType, false},
		{"a package", "PK\x03\x04", OFDType, true},
		{"an image", string(picture), photo.PNG, true},
		{"a JPEG's beginning", "\xff\xd8\xff", photo.JPEG, true},
		{"half a PNG's beginning", "\x89PNG", UnknownType, false},
		{"a seal alone", "\x30\x82", UnknownType, false},
		{"a program", "\x7fELF\x00", UnknownType, false},
		{"Chinese text", "证照", TextType, false},
	} {
		if got := MediaType(c.text); got != c.want || IsFile(c.text) != c.file {
			t.Errorf("%s: MediaType = %s, IsFile = %v, want %s, %v", c.name, got, IsFile(c.text), c.want, c.file)
		}
	}
}

// Read distinguishes other input from corrupt credentials.
func TestReadOthers(t *testing.T) {
	if _, err := Read("\x30\x82\x01\x00", nil); !errors.Is(err, credential.ErrUnknownFormat) {
		t.Errorf("Read of DER = %v, want %v", err, credential.ErrUnknownFormat)
	}

	if _, err := Read(string(ofdtest.Document().Zip(t)), nil); !errors.Is(err, credential.ErrUnsigned) {
		t.Errorf("Read of an unsigned OFD = %v, want %v", err, credential.ErrUnsigned)
	}

	attached := pdftest.Document().AppendRevision(pdfbuild.Objects{
		30: pdfbuild.Stream("/Type/EmbeddedFile", zipOf(t, "a.txt", "x")),
	})
	if _, err := Read(string(attached.Data), nil); !errors.Is(err, credential.ErrUnsigned) {
		t.Errorf("Read of an unsigned PDF with an attached archive = %v, want %v", err, credential.ErrUnsigned)
	}

	if _, err := Read(zipOf(t, "%PDF-1.7", "as at the start of a stored PDF"), nil); !errors.Is(err, errPDFInside) {
		t.Errorf("Read of an archive that starts like a PDF = %v, want %v", err, errPDFInside)
	}
}

// Read strips the prefixes and framing that a barcode scanner adds, so that a province receives its
// own code exactly as the holder's app wrote it. The map goes from the scanned text to the text
// that ForeignCodeError must carry.
func TestScannerAddsNothing(t *testing.T) {
	const code = "https://s.bj.example/0123abCD"
	for scanned, want := range map[string]string{
		code:                        code,
		"]Q1" + code:                code,
		`\000026` + code:            code,
		`]Q2\000029` + code:         code,
		"】Ｑ２、000026" + code:         code,
		"\x02" + code + "\r\n\x03":  code,
		`\000026` + "\ufeff" + code: code,
		`]Q2a\\000026b\000026c`:     `a\000026bc`,
		`a\\b\000026`:               `a\\b\000026`,
		"\x02\x00\xff\x03":          "\x02\x00\xff\x03",
	} {
		_, err := Read(scanned, nil)
		if got, ok := errors.AsType[credential.ForeignCodeError](err); !ok || got.Text() != want {
			t.Errorf("Read(%q) = %v, want a code with the text %q", scanned, err, want)
		}
	}
}

// An image gives the same result as its text, and that text is never treated as a file.
func TestReadImage(t *testing.T) {
	const text = "HT1:NOT A CREDENTIAL"
	picture, err := qrcode.RenderPNG(text)
	if err != nil {
		t.Fatal(err)
	}

	_, want := Read(text, nil)
	if want == nil {
		t.Fatal("Read of the text = nil, want an error")
	}

	if _, err := Read(string(picture), nil); err == nil || err.Error() != want.Error() {
		t.Errorf("Read of an image = %v, want that of its text: %v", err, want)
	}
}
