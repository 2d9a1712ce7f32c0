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
func labelOf(item ofd.Item) string {
	if f := fields.Of(item.Name); f.Standard() {
		return f.Chinese()
	}

	return item.Name
}

// claimsUnder returns the different values under the first of the labels that has any.
func claimsUnder(items []ofd.Item, labels ...string) (found []credential.Claim) {
	for _, label := range labels {
		for _, item := range items {
			claim := (credential.Claim{Name: label, Value: item.Value})
			if item.Value != "" && labelOf(item) == label && !slices.Contains(found, claim) {
				found = append(found, claim)
			}
		}

		if found != nil {
			break
		}
	}

	return found
}

// issuerName returns the name of the issuing authority from the metadata, or else from the
// original's certificate.
func issuerName(items []ofd.Item, lock *ofd.Signature) string {
	if stated := claimsUnder(items, "证照颁发机构"); stated != nil {
		return stated[0].Value
	}

	return lock.Signer.DisplayName()
}

// The geometry of the annotation pages, in millimetres from the upper left corner of A4.
const (
	pageWidth    = 210
	pageHeight   = 297
	left         = 20
	valueLeft    = 66
	right        = 190
	top          = 26
	bottom       = 278
	textSize     = 3.6
	lineHeight   = 5.4
	smallestSize = 1.6

	module    = 0.7 // of the QR code; the largest one then fills the column of values
	quietZone = 4 * module
)

var (
	aboutCode = []string{
		"在核验页面上传本文件。打印件请扫描下方的码，并核对持证人和证照编号。",
		"Drop this file on the check page. For a printout, scan the code and compare the holder and the number.",
	}
	withoutCode = []string{
		"本加注件没有核验码，打印件无法核验。请核验 PDF 文件本身。",
		"This copy has no code, so a printout cannot be checked. Check the PDF file itself.",
	}
	aboutBoxes = []string{
		"方框代表字库中没有的字，框内是该字的 Unicode 编码。",
		"A box stands for a character that the fonts lack, and shows its code point.",
	}
)

// notes are the pages that follow the licence's own: the annotations, the code, and the signed fields.
type notes struct {
	order             Order
	items             []ofd.Item
	issuer, authority string
	code              *qr.Code // may be nil
	omitted           []omission

	doc  *pdfdraw.Document
	page *pdfdraw.Page
	y    float64 // the baseline of the next line
}

func (n *notes) write(doc *pdfdraw.Document) {
	n.doc = doc
	n.newPage()
	receiver, purpose, number := splitCause(n.order.Cause)
	n.row("颁发机构 Issuer", fmt.Sprintf("%s（%s）", n.issuer, n.authority))
	n.row("接收方 Receiver", receiver)
	n.row("用途 Purpose", purpose)
	n.row("编号 Number", number)
	n.row("制作时间 Made", chinaTime(n.order.Now))
	n.row("有效期至 Valid until", chinaTime(n.order.Until)+"（北京时间 UTC+8）")
	for _, o := range n.omitted {
		n.row("未能绘出 Not drawn", fmt.Sprintf("第 %d 页：%s", o.page, o.ZH), o.EN)
	}

	n.rule()
	n.writeCode()
	n.rule()
	for _, item := range n.items {
		if !copyField.MatchString(item.Name) && item.Name != ofd.OriginalField {
			n.row(labelOf(item), item.Value)
		}
	}

	if doc.StandIns() > 0 {
		n.rule()
		n.row("缺字 Missing glyphs", aboutBoxes...)
	}
}

// newPage starts a page. It has no watermark, which would cross the code; its heading says the same.
func (n *notes) newPage() {
	n.page = n.doc.AddPage(pageWidth, pageHeight)
	n.page.Text(left, top, 6.5, watermarkTitle)
	n.page.Text(left, bottom+9, 2.8, "有效期至 Valid until "+chinaTime(n.order.Until))
	n.y = top + 1.4*lineHeight
	n.rule()
}

// room starts a new page unless this one has so many millimetres left.
func (n *notes) room(height float64) {
	if n.y+height > bottom {
		n.newPage()
	}
}

func (n *notes) rule() {
	n.page.Rectangles([4]float64{left, n.y - textSize, right - left, 0.2})
	n.y += lineHeight / 2
}

// row writes a label and its paragraphs side by side. It writes nothing for an empty value.
func (n *notes) row(label string, paragraphs ...string) {
	if strings.Join(paragraphs, "") == "" {
		return
	}

	names := wrap(n.doc.Ems, (valueLeft-left-2)/textSize, label)
	values := wrap(n.doc.Ems, (right-valueLeft)/textSize, paragraphs...)
	size := textSize
	if word := paragraphs[0]; len(paragraphs) == 1 && len(values) > 1 && isWord(word) {
		if fitted := (right - valueLeft) / n.doc.Ems(word); fitted >= smallestSize {
			values = paragraphs
			size = fitted
		}
	}

	for i := range max(len(names), len(values)) {
		n.room(0)
		if i < len(names) {
			n.page.Text(left, n.y, textSize, names[i])
		}

		if i < len(values) {
			n.page.Text(valueLeft, n.y, size, values[i])
		}

		n.y += lineHeight
	}

	n.y += lineHeight / 4
}

// isWord reports whether text is ASCII without spaces, such as an identifier. It must stay on one
// line, or a viewer copies it in pieces.
func isWord(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

func (n *notes) writeCode() {
	const label = "核验 To verify"
	if n.code == nil {
		n.row(label, withoutCode...)
		return
	}

	n.row(label, aboutCode...)
	side := float64(n.code.Size) * module
	n.room(side + quietZone)
	var dark [][4]float64
	for y := range n.code.Size {
		for x := range n.code.Size {
			if !n.code.Black(x, y) {
				continue
			}

			if n.code.Black(x-1, y) {
				dark[len(dark)-1][2] += module
			} else {
				dark = append(dark, [4]float64{valueLeft + float64(x)*module, n.y + float64(y)*module, module, module})
			}
		}
	}

	n.page.Rectangles(dark...)
	n.y += side + quietZone + lineHeight
}
