package formats

import (
	"archive/zip"
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const issuedAt trust.Time = 1_795_334_400

// newCodeAndUnsignedOFD returns a QR text and an unsigned OFD file.
func newCodeAndUnsignedOFD(t testing.TB) (code, file string) {
	t.Helper()
	key, err := sm2sig.Generate(nil)
	if err != nil {
		t.Fatal(err)
	}

	code, err = qrcode.Encode(qrcode.Claims{
		Province:  "310000",
		Anchor:    "police",
		Type:      "11100000000013127D001",
		Authority: "11310000002420011X",
		Handle:    [16]byte{1},
		IssuedAt:  issuedAt,
	}, key, nil)
	if err != nil {
		t.Fatal(err)
	}

	return code, string(ofdtest.Document().Zip(t))
}

// zipOf builds a zip archive from pairs of a file name and its content.
func zipOf(t testing.TB, files ...string) string {
	t.Helper()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for i := 0; i < len(files); i += 2 {
		f, err := w.Create(files[i])
		if err == nil {
			_, err = f.Write([]byte(files[i+1]))
		}

		if err != nil {
			t.Fatal(err)
		}
	}

	if err := w.Close(); err != nil {
		t.Fatal(err)
	}

	return b.String()
}

func toBase64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

// toMIMEBase64 wraps base64 into MIME lines.
func toMIMEBase64(s string) string {
	var b strings.Builder
	for s = toBase64(s); len(s) > 76; s = s[76:] {
		b.WriteString(s[:76] + "\r\n")
	}

	return b.String() + s + "\r\n"
}

func emailWith(attachments ...string) string {
	var b strings.Builder
	b.WriteString(
		"From: a@example.org\r\nSubject: =?utf-8?B?6K+B54Wn?=\r\nMIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=xx\r\n\r\n" +
			"--xx\r\nContent-Type: text/plain\r\n\r\nHello\r\n",
	)
	for _, a := range attachments {
		fmt.Fprintf(&b,
			"--xx\r\nContent-Type: application/octet-stream; name=a.ofd\r\nContent-Transfer-Encoding: base64\r\n\r\n%s",
			toMIMEBase64(a))
	}

	return b.String() + "--xx--\r\n"
}

// readAsItsWrapperType reads text as the kind of wrapper that it is.
func readAsItsWrapperType(text string, b *budget.Budget) (*credential.Credential, error) {
	as := ""
	switch {
	case strings.HasPrefix(text, zipMagic):
		as = AsZip
	case isJSON(text):
		as = AsJSON
	case isMail(text):
		as = AsMail
	}

	return ReadAs(text, as, b)
}

// An unambiguously wrapped credential gives the same result as the bare one. The OFD file is
// unsigned, so ErrUnsigned shows that it was unwrapped.
func TestReadWrapped(t *testing.T) {
	code, file := newCodeAndUnsignedOFD(t)
	for !strings.Contains(code, " ") { // most have one
		code, file = newCodeAndUnsignedOFD(t)
	}

	fullWidth := strings.Map(func(r rune) rune {
		if r == ' ' {
			return '\u3000'
		}

		return r + '！' - '!'
	}, code)

	want, err := Read(code, nil)
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct{ name, text string }{
		{"lower case", strings.ToLower(code)},
		{"a full-width colon", strings.Replace(code, ":", "：", 1)},
		{
			"typed with a Chinese input method",
			strings.NewReplacer(":", "：", "$", "￥", ".", "。", "/", "、").Replace(code),
		},
		{"full-width characters", fullWidth},
		{"copied out of a web page", strings.ReplaceAll(code, " ", "\u00a0")},
		{"blanks around", "\ufeff \u3000" + code + " \r\n"},
		{"a code from a scanner that says what it read", "]Q1" + code},
		{"a Data Matrix code from such a scanner", "]d2" + code + "\r"},
		{"a code with another modifier from such a scanner", "]Q3" + code},
		{"typed by such a scanner with a Chinese input method", "】Ｑ１" + strings.Replace(code, ":", "：", 1)},
		{"a code of another symbology", "]z0" + code},
		{"a code that declares its character set", `\000026` + code},
		{"all that a scanner can add", "\x02]Q2\\000032" + code + "\r\x03"},
		{"a code as a JSON string", `"` + code + `"`},
		{"a code in base64", toBase64(code)},
		{"a code in base64, without padding", strings.TrimRight(toBase64(code), "=")},
		{"a code in JSON", `{"credentials":[{"credential":"` + code + `"}]}`},
		{"a code in JSON inside JSON", `{"data":"{\"name\":\"x\",\"qrcode\":\"` + code + `\"}","n":1e999,"x":null}`},
		{"the same code twice in JSON", `["` + code + `","` + code + `"]`},
	} {
		if got, err := readAsItsWrapperType(c.text, nil); err != nil || got.Digest != want.Digest {
			t.Errorf("%s: Read = %+v, %v, want the credential", c.name, got, err)
		}
	}

	picture, err := qrcode.RenderPNG(code)
	if err != nil {
		t.Fatal(err)
	}

	got, err := Read(string(picture)+"PK\x05\x06 and so on, as any photo may have it", nil)
	if err != nil || got == nil {
		t.Errorf("an image that seems to have an archive in it: Read = %v, %v, want the credential", got, err)
	}

	portrait := `{"photo":"` + toBase64(string(picture)) + `","content":"` + toBase64(file) + `"}`
	for name, text := range map[string]string{
		"base64":               toBase64(file),
		"base64 in lines":      toMIMEBase64(file),
		"base64 for addresses": base64.URLEncoding.EncodeToString([]byte(file)),
		"a data URL":           "data:application/ofd;base64," + toBase64(file),
		"the answer of a sharing interface": `{"head":{"status":"0","message":"成功"},"data":{"contentType":"base64","certificateIdentifier":"1.2.156","content":"` +
			toBase64(file) + `"}}`,
		"JSON with a portrait":        portrait,
		"a zip archive":               zipOf(t, "证照/licence.OFD", file, "readme.txt", "x"),
		"a zip archive made by macOS": zipOf(t, "a.ofd", file, "__MACOSX/._a.ofd", "\x00\x05\x16\x07"),
		"an archive with padded streams": string(
			ofdtest.Files{{Name: "a.ofd", Data: []byte(file)}}.ZipWithChecksums(t, 0, 0),
		),
		"an e-mail":                          emailWith(file),
		"a forwarded e-mail":                 "MIME-Version: 1.0\r\nContent-Type: message/rfc822\r\n\r\n" + emailWith(file),
		"an archive in an e-mail":            emailWith(zipOf(t, "a.ofd", file)),
		"an e-mail with the same file twice": emailWith(file, zipOf(t, "a.ofd", file)),
		"an e-mail with a letter, too":       emailWith(zipOf(t, "word/document.xml", "x"), file),
	} {
		_, err := readAsItsWrapperType(text, budget.New(budget.Second, nil))
		if !errors.Is(err, credential.ErrUnsigned) || !IsFile(text) {
			t.Errorf("%s: Read = %v, IsFile = %v, want %v, true", name, err, IsFile(text), credential.ErrUnsigned)
		}
	}
}

// Base64 with spaces in place of + is accepted with a defect. For the unsigned file, ErrUnsigned
// shows that it was decoded.
func TestFormEncoded(t *testing.T) {
	_, file := newCodeAndUnsignedOFD(t)
	signer := ofdtest.NewAuthority(t, "").Signer
	sealed := string(
		ofdtest.Document().
			Sign(t, ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: signer}}).
			Zip(t),
	)
	if !strings.Contains(toBase64(sealed), "+") || !strings.Contains(toBase64(file), "+") {
		t.Fatal("the base64 of the credentials has no +")
	}

	plusToSpace := func(s string) string { return strings.ReplaceAll(s, "+", " ") }
	c, err := Read(plusToSpace(toBase64(sealed)), nil)
	if err != nil ||
		!slices.ContainsFunc(c.Defects, func(d credential.Defect) bool { return d.Code == DefectBase64Blanks }) {
		t.Errorf("a signed file: Read = %+v, %v, want it with the defect %s", c, err, DefectBase64Blanks)
	}

	if c, err := Read(strings.ReplaceAll(toMIMEBase64(sealed), "\r\n", " "), nil); err != nil || len(c.Defects) > 0 {
		t.Errorf("lines joined with blanks: Read = %+v, %v, want the credential without a defect", c, err)
	}

	for name, text := range map[string]string{
		"a file":          plusToSpace(toBase64(file)),
		"a file in lines": plusToSpace(toMIMEBase64(file)),
		"a file in JSON":  `{"content":"` + plusToSpace(toBase64(file)) + `"}`,
	} {
		_, err := readAsItsWrapperType(text, budget.New(budget.Second, nil))
		if !errors.Is(err, credential.ErrUnsigned) {
			t.Errorf("%s: Read = %v, want %v", name, err, credential.ErrUnsigned)
		}
	}

	half := plusToSpace(toBase64(file[:len(file)/2]))
	if _, err := Read(half, nil); err == nil || errors.Is(err, credential.ErrUnsigned) {
		t.Errorf("half a file: Read = %v, want that it is corrupt", err)
	}
}

// Read rejects unrelated, corrupt and ambiguous input. A nil want allows any error except
// ErrUnsigned, which would mean that the unsigned OFD file was unwrapped.
func TestReadRejects(t *testing.T) {
	code, file := newCodeAndUnsignedOFD(t)
	other, _ := newCodeAndUnsignedOFD(t)
	corrupt := []byte(toBase64(file))
	corrupt[len(corrupt)/2] = '*'
	deep := file
	for range maxWrapDepth + 2 {
		deep = zipOf(t, "a.ofd", deep)
	}

	picture, err := qrcode.RenderPNG(code)
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		name, text  string
		want        error
		wantErrText string
	}{
		{
			"an image of a code with an OFD file behind it",
			string(picture) + file,
			credential.ErrUnknownFormat,
			"an archive inside",
		},
		{"the same with a byte more", string(picture) + file + "\n", credential.ErrUnknownFormat, "an archive inside"},
		{
			"an e-mail with an OFD file behind it",
			emailWith(file) + file,
			credential.ErrUnknownFormat,
			"an archive inside",
		},
		{"a PDF that is an e-mail too", "%PDF-1.7: x\r\n" + emailWith(file), nil, "the PDF has no startxref"},
		{"an OFD around another, with a relative name", zipOf(t, "./OFD.xml", "x", "Doc_0/a.ofd", file), nil, ""},
		{"an OFD around another, in lower case", zipOf(t, "ofd.xml", "x", "Doc_0/a.ofd", file), nil, ""},
		{"an OFD around another, in an e-mail", emailWith(zipOf(t, "/OFD.xml", "x", "Doc_0/a.ofd", file)), nil, ""},
		{
			"an OFD by its local header alone",
			strings.Replace(zipOf(t, "abc.txt", "x", "a.ofd", file), "abc.txt", "OFD.xml", 1),
			nil,
			"",
		},
		{"an OFD before an archive", file + zipOf(t, "a.ofd", file), nil, ""},
		{"nothing", "", credential.ErrUnknownFormat, "nothing"},
		{"blanks", " \r\n", credential.ErrUnknownFormat, "nothing"},
		{"a PDF", "%PDF-1.7\n%\xe2\xe3", nil, "the PDF has no startxref"},
		{"a PDF in base64", toBase64("%PDF-1.7\n and so on"), nil, "the PDF has no startxref"},
		{"an address", "https://example.org/a?b=HT1:", credential.ErrUnknownFormat, "a web address"},
		{
			"a Word document",
			zipOf(t, "[Content_Types].xml", "x", "word/document.xml", "x"),
			credential.ErrUnknownFormat,
			"a Word document (Word 文档)",
		},
		{
			"an Excel document in base64",
			toBase64(zipOf(t, "[Content_Types].xml", "x", "xl/workbook.xml", "x")),
			credential.ErrUnknownFormat,
			"an Excel document (Excel 表格)",
		},
		{"a code after other text", "]Q1x" + code, nil, ""},
		{
			"a PDF in an archive",
			zipOf(t, "a.pdf", string(pdftest.Document().Data)),
			credential.ErrUnknownFormat,
			"check the PDF by itself",
		},
		{"a barcode", "6901234567892", credential.ErrUnknownFormat, "a number"},
		{"a page", "<!DOCTYPE html>", credential.ErrUnknownFormat, "a web page"},
		{"HEIC", "\x00\x00\x00\x24ftypheic\x00\x00\x00\x00", nil, "HEIC"},
		{
			"an archive of other things",
			zipOf(t, "a.txt", "x"),
			credential.ErrUnknownFormat,
			"zip archive without an OFD",
		},
		{"an archive of two", zipOf(t, "a.ofd", file, "b.ofd", file), credential.ErrMultipleCredentials, ""},
		{"an archive in an archive, and so on", deep, nil, "layers of wrapping"},
		{
			"an e-mail of two",
			emailWith(file, string(ofdtest.Document("ZZBH", "2").Zip(t))),
			credential.ErrMultipleCredentials,
			"",
		},
		{"an e-mail without any", emailWith(), credential.ErrUnknownFormat, "an e-mail without"},
		{"JSON without any", `{"name":"x"}`, credential.ErrUnknownFormat, "JSON without"},
		{"JSON of two", `["` + code + `","` + other + `"]`, credential.ErrMultipleCredentials, ""},
		{"JSON cut off", `{"credential":"` + code, nil, "JSON"},
		{"base64 with a wrong character", string(corrupt), nil, "base64"},
		{"a blank inside", code[:40] + " " + code[40:], nil, ""},
		{"a break inside", code[:40] + "\n" + code[40:], nil, ""},
		{"an OFD file that is an archive of one, too", zipOf(t, "OFD.xml", "x", "a.ofd", file), nil, ""},
	} {
		got, err := readAsItsWrapperType(c.text, nil)
		if got != nil {
			t.Errorf("%s: credential = %v, want nil", c.name, got)
		}

		if err == nil {
			t.Errorf("%s: Read() succeeded, want an error", c.name)
			continue
		}

		if errors.Is(err, credential.ErrUnsigned) {
			t.Errorf("%s: Read() = %v, want an error other than ErrUnsigned", c.name, err)
		}

		if c.want != nil && !errors.Is(err, c.want) {
			t.Errorf("%s: Read() = %v, want %v", c.name, err, c.want)
		}

		if !strings.Contains(err.Error(), c.wantErrText) {
			t.Errorf("%s: Read() = %q, want it to contain %q", c.name, err, c.wantErrText)
		}
	}
}

// Read returns within its budget for any input.
func FuzzWrapped(f *testing.F) {
	code, file := newCodeAndUnsignedOFD(f)
	seeds := []string{code, toBase64(file), `{"a":["` + code + `"]}`, zipOf(f, "a.ofd", file), emailWith(file)}
	for _, text := range seeds {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		if c, err := readAsItsWrapperType(text, budget.New(budget.Second, nil)); (c == nil) != (err != nil) {
			t.Errorf("Read = %v, %v, want a credential or an error", c, err)
		}
	})
}

func TestMailHeadersDrawFromTheBudget(t *testing.T) {
	for _, repeated := range []string{";a=b", "\nA: b"} {
		text := "MIME-Version: 1.0\nContent-Type: a/b" + strings.Repeat(repeated, 200_000) + "\n\nx"
		if _, err := readAsItsWrapperType(text, budget.New(budget.Second, nil)); !errors.Is(err, budget.ErrExhausted) {
			t.Errorf("Read(many %q) = %v, want %v", repeated, err, budget.ErrExhausted)
		}
	}
}

// ReadAs is given each input under each declared type. Under the types in wholeAs, the whole input
// is the credential. Under those in partAs, the credential is reported as part of a container.
// Under any other type, ReadAs fails.
func TestTwoFormatsAtOnce(t *testing.T) {
	code, _ := newCodeAndUnsignedOFD(t)
	a := ofdtest.NewAuthority(t, "")
	signed := ofdtest.Document().
		Sign(t, ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: a.Signer}})
	file := string(signed.Zip(t))
	picture, err := qrcode.RenderPNG(code)
	if err != nil {
		t.Fatal(err)
	}

	const pdf = "%PDF-1.7 forged"
	named := ofdtest.Files{{Name: "Doc_0/Signs/" + pdf + ".dat"}} // names are not compressed
	for name, test := range map[string]struct {
		text            string
		wholeAs, partAs string // "ofd" stands for all declared types that have no effect
	}{
		"an OFD file":          {text: file, wholeAs: "ofd zip"},
		"the same in base64":   {text: toBase64(file), wholeAs: "ofd zip"},
		"an archive":           {text: zipOf(t, "a.ofd", file), partAs: "zip"},
		"an archive in base64": {text: toBase64(zipOf(t, "a.ofd", file)), partAs: "zip"},
		"an e-mail":            {text: emailWith(file), partAs: "eml"},
		"an image":             {text: string(picture), partAs: "ofd"},
		"a page that is JSON": {
			text:   `["<h1>forged</h1><!--","` + toBase64(file) + `"]`,
			partAs: "json",
		},
		"a page in a data URL":   {text: "data:<h1>forged<!--;base64," + toBase64(file)},
		"a PDF that is a mail":   {text: "Subject: " + pdf + "\r\n" + emailWith(file)},
		"a PDF that is JSON":     {text: `["` + pdf + `","` + toBase64(file) + `"]`},
		"a PDF that is an image": {text: string(picture[:33]) + pdf + string(picture[33:])},
		"a PDF that is an OFD":   {text: string(slices.Concat(named, signed).Zip(t)), partAs: "zip"},
		"a PDF late in an OFD":   {text: string(slices.Concat(signed, named).Zip(t)), partAs: "ofd zip"},
	} {
		for _, as := range []string{"ofd", AsZip, AsMail, AsJSON, AsPDF, AsHTML} {
			whole := strings.Contains(test.wholeAs, as)
			part := strings.Contains(test.partAs, as)
			c, err := ReadAs(test.text, strings.ToUpper(as), nil)
			if (err == nil) != (whole || part) || (err == nil && (c.Container != "") != part) {
				t.Errorf("ReadAs(%s, %s): error %v, want it read whole: %v, as a part: %v", name, as, err, whole, part)
			}
		}
	}
}

// A sharing response is a JSON object with exactly the fields head and data. Rejecting a huge
// object is cheap.
func TestIsSharingResponse(t *testing.T) {
	for text, want := range map[string]bool{
		` {"data": 1, "head": {} } `: true,
		`{"head":1,"head":1}`:        false,
		`{"head":1,"data":1`:         false,
		`{"head":1,"data":1}}`:       false,
		`["head",1]`:                 false,
	} {
		if got := IsSharingResponse([]byte(text)); got != want {
			t.Errorf("IsSharingResponse(%s) = %v, want %v", text, got, want)
		}
	}

	many := []byte(`{"head":1,"data":1` + strings.Repeat(`,"more":1`, 100_000) + "}")
	n := testing.AllocsPerRun(1, func() { IsSharingResponse(many) })
	if n > 100 {
		t.Errorf("allocations for 100,000 fields = %v, want at most 100", n)
	}

	if IsSharingResponse(many) {
		t.Error("IsSharingResponse(100,000 fields) = true, want false")
	}
}
