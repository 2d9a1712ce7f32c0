package copies

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/query"
)

func asPDF(o Options) Options {
	o.Format = PDF
	return o
}

// makePDFCopy returns the PDF copy of a document, and what it is missing.
func makePDFCopy(s Sealer, f ofdbuild.Files, o Options) (file []byte, gaps Gaps) {
	o.OnGaps = func(g Gaps) { gaps = g }
	file = must(Make(must(sealWith(s, f).Zip()), asPDF(o), s))
	return file, gaps
}

// A PDF copy of a sealed OFD licence states the original's fields, and its own cause and expiry. It
// contains neither the original file nor its signature. The licence has an expiry date and a remark
// that tries to inject PDF syntax.
func TestPDFStatesTheLicenceAndHidesTheOriginal(t *testing.T) {
	s := newSealer(t, sealV4)
	file := must(sealWith(s, newLicence("有效期截止日期", "2030-01-01", "备注", ") /ByteRange [0 1 2 3]")).Zip())
	original := must(ofd.Read(file, nil))
	data := must(Make(file, asPDF(copyOptions), s))
	c := must(pdf.Read(data, nil))
	if c.Identifier != licenceID {
		t.Errorf("Identifier = %v, want %v", c.Identifier, licenceID)
	}

	if c.Type != original.Type {
		t.Errorf("Type = %v, want %v", c.Type, original.Type)
	}

	if c.ExpiresAt != original.ExpiresAt {
		t.Errorf("ExpiresAt = %v, want %v", c.ExpiresAt, original.ExpiresAt)
	}

	if c.CopyExpiresAt != copyOptions.Now.Add(DefaultLifetime) {
		t.Errorf("CopyExpiresAt = %v, want %v", c.CopyExpiresAt, copyOptions.Now.Add(DefaultLifetime))
	}

	if !slices.Equal(c.CopyCauses, []string{copyOptions.Cause}) {
		t.Errorf("CopyCauses = %v, want %v", c.CopyCauses, []string{copyOptions.Cause})
	}

	if !slices.Equal(c.Fields[:len(original.Fields)], original.Fields) {
		t.Errorf("the first fields = %v, want %v", c.Fields[:len(original.Fields)], original.Fields)
	}

	if c.Original.IssuedAt != original.IssuedAt {
		t.Errorf("Original.IssuedAt = %v, want %v", c.Original.IssuedAt, original.IssuedAt)
	}

	for _, part := range [][]byte{
		[]byte("PK\x03\x04"),
		[]byte("EmbeddedFile"),
		hex.AppendEncode(nil, original.Signature[:32]),
	} {
		if bytes.Contains(data, part) {
			t.Errorf("the copy contains %q", part)
		}
	}

	if n := bytes.Count(data, []byte("%%EOF")); n != 1 {
		t.Errorf("the copy has %d revisions, want 1", n)
	}
}

// Making a PDF copy reports missing glyphs, omitted pages and a missing QR code. The sealer has no
// fonts. ZZBS is the identifier, and ZZLXDM the type code.
func TestPDFReportsItsGaps(t *testing.T) {
	s := newSealer(t, sealV4)
	if _, gaps := makePDFCopy(s, newLicence(), copyOptions); gaps.MissingGlyphCount == 0 || gaps.NoQRCode {
		t.Errorf("without fonts: gaps = %+v, want substitute glyphs and a code", gaps)
	}

	_, gaps := makePDFCopy(s, newLicence().WithFile(ofdbuild.PageFile, []byte("<")), copyOptions)
	if !slices.Equal(gaps.OmissionCodes, []string{pagesOmission.Code}) {
		t.Errorf("with an unreadable page: gaps = %+v, want it reported", gaps)
	}

	_, gaps = makePDFCopy(s, ofdbuild.Document("ZZBS", "local-1", "ZZLXDM", strings.Repeat("9", 65)), copyOptions)
	if !gaps.NoQRCode {
		t.Errorf("with a type that no code can hold: gaps = %+v, want no code", gaps)
	}
}

// The longest authority name and purpose still fit in the QR code of a PDF copy, and can be
// recovered from the cause.
func TestLongestCauseFits(t *testing.T) {
	var text []rune
	for i := range query.MaxPurposeChars {
		text = append(text, 0x4e00+rune(i*7919%20000))
	}

	q := &query.Query{
		From:          "310000",
		Authority:     authority,
		AuthorityName: string(text[:query.MaxAuthorityNameChars]),
		Purpose:       string(text),
		ID:            query.NewID(),
	}
	options := Options{Cause: CauseOf(q), Now: copyOptions.Now}
	if _, gaps := makePDFCopy(newSealer(t, sealV4), newLicence(), options); gaps.NoQRCode {
		t.Error("the copy has no code")
	}

	receiver, purpose, number := splitCause(CauseOf(q))
	if receiver != fmt.Sprintf("%s（%s，310000）", q.AuthorityName, authority) {
		t.Errorf("receiver = %v, want %v", receiver, fmt.Sprintf("%s（%s，310000）", q.AuthorityName, authority))
	}

	if purpose != q.Purpose {
		t.Errorf("purpose = %v, want %v", purpose, q.Purpose)
	}

	if number != q.ID {
		t.Errorf("number = %v, want %v", number, q.ID)
	}
}

func TestWrapLosesNothing(t *testing.T) {
	text := strings.Repeat("餐", 100) + " a few short words " + strings.Repeat("x", 100)
	lines := wrapText(widthInEms, 20, text)
	tooWide := slices.ContainsFunc(lines, func(line string) bool { return widthInEms(line) > 20.01 })
	got := strings.ReplaceAll(strings.Join(lines, ""), " ", "")
	if got != strings.ReplaceAll(text, " ", "") {
		t.Errorf("wrapText() = %q, want all of %q", lines, text)
	}

	if tooWide {
		t.Errorf("wrapText() = %q, want no line wider than 20 ems", lines)
	}
}

// hasCopyClaims reports whether c has the claims that let a copy expire or be revoked with its
// original.
func hasCopyClaims(c *credential.Credential) bool {
	return c.Identifier != "" && !c.CopyExpiresAt.IsZero() && c.Original != nil && c.Original.Signer != nil
}

func FuzzPDF(f *testing.F) {
	file, _ := makePDFCopy(newSealer(f, sealV4), newLicence(), copyOptions)
	at := bytes.Index(file, []byte("/"+pdf.CopyMarker))
	entry := file[at : at+bytes.IndexByte(file[at:], ']')+1]
	f.Add(bytes.Clone(entry))
	f.Fuzz(func(t *testing.T, other []byte) {
		changed := bytes.Clone(file)
		copy(changed[at:at+len(entry)], append(other, bytes.Repeat([]byte(" "), len(entry))...))
		if c, err := pdf.Read(changed, nil); err == nil && c.File.SignatureErr == nil && !hasCopyClaims(c) {
			t.Error("Read accepted a copy without its marks")
		}
	})
}

// The QR code of a printout names the holder (持证主体 or CZZT). It includes a person's name (姓名) only
// if there is no holder. A case's fields alternate names and values.
func TestPrintoutNamesTheHolderAlone(t *testing.T) {
	for name, row := range map[string]struct {
		fields []string
		want   string
	}{
		"a person before the holder": {
			[]string{"姓名", "李四", "CZZT", "示例公司", "ZZMC", "营业执照"},
			"[{证照类型名称 营业执照} {持证主体 示例公司}]",
		},
		"an empty field first": {[]string{"持证主体", "", "CZZT", "张三"}, "[{持证主体 张三}]"},
		"two holders": {
			[]string{"持证主体", "张三", "CZZT", "张三", "持证主体", "李四"},
			"[{持证主体 张三} {持证主体 李四}]",
		},
		"names with separators": {
			[]string{"certificate_holder_name", "张三", "证照编号：", "7"},
			"[{证照编号 7} {持证主体 张三}]",
		},
		"only a person": {[]string{"姓名", "张三"}, "[{姓名 张三}]"},
		// a verdict shows a title to anybody
		"a title with the holder": {[]string{"ZZMC", "张三的执业证", "Name", "张三"}, "[]"},
	} {
		var items []ofd.MetadataItem
		for pair := range slices.Chunk(append(row.fields, "ZZBS", licenceID, "JZJZZSY", "入学"), 2) {
			items = append(items, ofd.MetadataItem{Name: pair[0], Value: pair[1]})
		}

		if got := fmt.Sprint(must(claimsOf(items, copyOptions.Now, newSealer(t, sealV4))).Fields); got != row.want {
			t.Errorf("%s: the code has %s, want %s", name, got, row.want)
		}
	}

	if got := labelOf(ofd.MetadataItem{Name: "姓名"}); got != "姓名" {
		t.Errorf("the page labels 姓名 as %s", got)
	}
}
