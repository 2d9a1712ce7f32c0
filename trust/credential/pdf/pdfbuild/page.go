package pdfbuild

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"unicode/utf16"
)

// The numbers of the objects that New writes.
const (
	CatalogObject = iota + 1
	PagesObject
	PageObject
	ContentObject
	FontObject
	PictureObject
	AppearanceObject // the picture of every seal: a red frame
)

// HanFont is a font for Chinese text that viewers supply (ISO 32000-1, 9.7.5.2). Its strings are in
// UTF-16. Its glyphs are described by object n, which must be HanCIDFont, and object n+1, which
// must be HanDescriptor.
func HanFont(n int) string {
	return fmt.Sprintf("<</Type/Font/Subtype/Type0/BaseFont/STSong-Light/Encoding/UniGB-UTF16-H/DescendantFonts[%d 0 R]>>",
		n)
}

// HanCIDFont is object n of HanFont.
func HanCIDFont(n int) string {
	return fmt.Sprintf("<</Type/Font/Subtype/CIDFontType0/BaseFont/STSong-Light/FontDescriptor %d 0 R"+
		"/CIDSystemInfo<</Registry(Adobe)/Ordering(GB1)/Supplement 4>>>>", n+1)
}

// HanDescriptor is object n+1 of HanFont.
const HanDescriptor = "<</Type/FontDescriptor/FontName/STSong-Light/Flags 6/FontBBox[-25 -254 1000 880]/ItalicAngle 0/Ascent 880/Descent -120/CapHeight 880/StemV 93>>"

// A Page describes a document of one A4 page.
type Page struct {
	Lines        []string
	PaddingBytes int // size in bytes of a hidden picture of noise, which makes the file as large as a scan
	Layout       Layout
}

// New returns an unsigned document. The same Page gives the same bytes.
func New(p Page) File {
	noise := make([]byte, max(p.PaddingBytes, 1))
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // cannot fail
	const cidFontObject = AppearanceObject + 1
	return File{Layout: p.Layout}.AppendRevision(Objects{
		CatalogObject: catalogDict(""),
		PagesObject:   fmt.Sprintf("<</Type/Pages/Count 1/Kids[%d 0 R]>>", PageObject),
		PageObject:    pageDict(""),
		ContentObject: ContentStream(p.Lines...),
		FontObject:    HanFont(cidFontObject),
		PictureObject: Stream(
			fmt.Sprintf("/Subtype/Image/Width %d/Height 1/ColorSpace/DeviceGray/BitsPerComponent 8", len(noise)),
			string(noise),
		),
		AppearanceObject:  Stream("/Subtype/Form/BBox[0 0 80 80]", "1 0 0 RG 3 w 4 4 72 72 re S"),
		cidFontObject:     HanCIDFont(cidFontObject),
		cidFontObject + 1: HanDescriptor,
	})
}

// ContentStream returns a ContentObject that shows the lines. It is not compressed, so a test can
// find and change HexUTF16(line).
func ContentStream(lines ...string) string {
	var text strings.Builder
	for _, line := range lines {
		fmt.Fprintf(&text, "<%s> '\n", HexUTF16(line))
	}

	return Stream("", "BT /F 16 Tf 28 TL 72 770 Td\n"+text.String()+"ET")
}

// HexUTF16 returns the hexadecimal digits with which ContentStream writes s.
func HexUTF16(s string) string {
	var digits []byte
	for _, unit := range utf16.Encode([]rune(s)) {
		digits = fmt.Appendf(digits, "%04X", unit)
	}

	return string(digits)
}

func catalogDict(entries string) string {
	return fmt.Sprintf("<</Type/Catalog/Pages %d 0 R%s>>", PagesObject, entries)
}

func pageDict(entries string) string {
	return fmt.Sprintf("<</Type/Page/Parent %d 0 R/MediaBox[0 0 595 842]/Contents %d 0 R/Resources<</Font<</F %d 0 R>>/XObject<</P %d 0 R>>>>%s>>",
		PagesObject, ContentObject, FontObject, PictureObject, entries)
}
