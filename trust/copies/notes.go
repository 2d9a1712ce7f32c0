package copies

import (
	"fmt"
	"slices"
	"strings"

	"rsc.io/qr"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfdraw"
)

// labelOf returns the Chinese name of a field of GB/T 36903, and any other name as it is.
func labelOf(item ofd.MetadataItem) string {
	if f := fields.Lookup(item.Name); f.IsStandard() {
		return f.ChineseName()
	}

	return item.Name
}

// findClaims returns the distinct values of the first label that has any values.
func findClaims(items []ofd.MetadataItem, labels ...string) (claims []credential.Claim) {
	for _, label := range labels {
		for _, item := range items {
			claim := (credential.Claim{Name: label, Value: item.Value})
			if item.Value != "" && labelOf(item) == label && !slices.Contains(claims, claim) {
				claims = append(claims, claim)
			}
		}

		if claims != nil {
			break
		}
	}

	return claims
}

// issuerName returns the name of the issuing authority from the metadata, or else from the
// original's certificate.
func issuerName(items []ofd.MetadataItem, lockingSig *ofd.Signature) string {
	if claims := findClaims(items, "证照颁发机构"); claims != nil {
		return claims[0].Value
	}

	return lockingSig.Signer.DisplayName()
}

// The geometry of the annotation pages, in millimetres from the upper left corner of A4.
const (
	pageWidth     = 210
	pageHeight    = 297
	contentLeft   = 20
	valueLeft     = 66
	contentRight  = 190
	contentTop    = 26
	contentBottom = 278
	textSize      = 3.6
	lineHeight    = 5.4
	minTextSize   = 1.6

	qrModuleSize = 0.7 // at this size, the largest QR code fills the column of values
	quietZone    = 4 * qrModuleSize
)

var (
	qrCodeNote = []string{
		"在核验页面上传本文件。打印件请扫描下方的码，并核对持证人和证照编号。",
		"Drop this file on the check page. For a printout, scan the code and compare the holder and the number.",
	}
	noQRCodeNote = []string{
		"本加注件没有核验码，打印件无法核验。请核验 PDF 文件本身。",
		"This copy has no code, so a printout cannot be checked. Check the PDF file itself.",
	}
	missingGlyphsNote = []string{
		"方框代表字库中没有的字，框内是该字的 Unicode 编码。",
		"A box stands for a character that the fonts lack, and shows its code point.",
	}
)

// A notesWriter writes the pages that follow the licence's own pages: the annotations, the code,
// and the signed fields.
type notesWriter struct {
	opts                      Options
	items                     []ofd.MetadataItem
	issuerName, authorityCode string
	qrCode                    *qr.Code // may be nil
	omissions                 []omission

	doc  *pdfdraw.Document
	page *pdfdraw.Page
	y    float64 // the baseline of the next line
}

func (n *notesWriter) write(doc *pdfdraw.Document) {
	n.doc = doc
	n.newPage()
	receiver, purpose, queryID := splitCause(n.opts.Cause)
	n.writeRow("签发机关 Issuer", fmt.Sprintf("%s（%s）", n.issuerName, n.authorityCode))
	n.writeRow("接收方 Receiver", receiver)
	n.writeRow("用途 Purpose", purpose)
	n.writeRow("编号 Number", queryID)
	n.writeRow("制作时间 Made", formatChinaTime(n.opts.Now))
	n.writeRow("有效期至 Valid until", formatChinaTime(n.opts.ExpiresAt)+"（北京时间 UTC+8）")
	for _, o := range n.omissions {
		n.writeRow("未能绘出 Not drawn", fmt.Sprintf("第 %d 页：%s", o.pageNumber, o.ZH), o.EN)
	}

	n.drawSeparator()
	n.writeQRCode()
	n.drawSeparator()
	for _, item := range n.items {
		if !copyFieldPattern.MatchString(item.Name) && item.Name != ofd.OriginalField {
			n.writeRow(labelOf(item), item.Value)
		}
	}

	if doc.MissingGlyphCount() > 0 {
		n.drawSeparator()
		n.writeRow("缺字 Missing glyphs", missingGlyphsNote...)
	}
}

// newPage starts a page. The page has no watermark, which would run across the code; its heading
// gives the same information.
func (n *notesWriter) newPage() {
	n.page = n.doc.AddPage(pageWidth, pageHeight)
	n.page.WriteText(contentLeft, contentTop, 6.5, watermarkTitle)
	n.page.WriteText(contentLeft, contentBottom+9, 2.8, "有效期至 Valid until "+formatChinaTime(n.opts.ExpiresAt))
	n.y = contentTop + 1.4*lineHeight
	n.drawSeparator()
}

// ensureSpace starts a new page unless the current page has height millimetres left.
func (n *notesWriter) ensureSpace(height float64) {
	if n.y+height > contentBottom {
		n.newPage()
	}
}

func (n *notesWriter) drawSeparator() {
	n.page.FillRectangles([4]float64{contentLeft, n.y - textSize, contentRight - contentLeft, 0.2})
	n.y += lineHeight / 2
}

// writeRow writes a label and its paragraphs side by side. It writes nothing for an empty value.
func (n *notesWriter) writeRow(label string, paragraphs ...string) {
	if strings.Join(paragraphs, "") == "" {
		return
	}

	labelLines := wrapText(n.doc.WidthInEms, (valueLeft-contentLeft-2)/textSize, label)
	valueLines := wrapText(n.doc.WidthInEms, (contentRight-valueLeft)/textSize, paragraphs...)
	fontSize := textSize
	if word := paragraphs[0]; len(paragraphs) == 1 && len(valueLines) > 1 && isASCIIWord(word) {
		if fittedSize := (contentRight - valueLeft) / n.doc.WidthInEms(word); fittedSize >= minTextSize {
			valueLines = paragraphs
			fontSize = fittedSize
		}
	}

	for i := range max(len(labelLines), len(valueLines)) {
		n.ensureSpace(0)
		if i < len(labelLines) {
			n.page.WriteText(contentLeft, n.y, textSize, labelLines[i])
		}

		if i < len(valueLines) {
			n.page.WriteText(valueLeft, n.y, fontSize, valueLines[i])
		}

		n.y += lineHeight
	}

	n.y += lineHeight / 4
}

// isASCIIWord reports whether text is ASCII without spaces, such as an identifier. It must stay on
// one line, or a viewer copies it in pieces.
func isASCIIWord(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

func (n *notesWriter) writeQRCode() {
	const label = "核验 To verify"
	if n.qrCode == nil {
		n.writeRow(label, noQRCodeNote...)
		return
	}

	n.writeRow(label, qrCodeNote...)
	sideLength := float64(n.qrCode.Size) * qrModuleSize
	n.ensureSpace(sideLength + quietZone)
	var darkRects [][4]float64
	for y := range n.qrCode.Size {
		for x := range n.qrCode.Size {
			if !n.qrCode.Black(x, y) {
				continue
			}

			if n.qrCode.Black(x-1, y) {
				darkRects[len(darkRects)-1][2] += qrModuleSize
			} else {
				darkRects = append(
					darkRects,
					[4]float64{
						valueLeft + float64(x)*qrModuleSize,
						n.y + float64(y)*qrModuleSize,
						qrModuleSize,
						qrModuleSize,
					},
				)
			}
		}
	}

	n.page.FillRectangles(darkRects...)
	n.y += sideLength + quietZone + lineHeight
}
