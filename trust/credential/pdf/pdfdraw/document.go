// Package pdfdraw writes the pages of a PDF (ISO 32000-2, 8 and 9) from plain text and from display
// lists, the form in which package draw renders OFD pages. That is how an OFD licence becomes a
// copy for an office that can only open PDF.
//
// All text uses one embedded font, so a viewer needs none of its own, and no string of the untrusted
// original can become a PDF operator. There is one typeface: bold and italic are imitated.
package pdfdraw

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust/credential/pdf/fonts"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/draw"
)

// The numbers of the objects that every document has.
const (
	catalogObject = iota + 1
	pagesObject
	resourcesObject
	fontObject
)

const pointsPerMM = 72 / 25.4

// A Document collects pages. It is not safe for concurrent use.
type Document struct {
	font                 *fonts.Subset
	pages                []*Page
	objects              pdfbuild.Objects
	nextObjectNumber     int                 // the first free object number
	objectNumbersByImage map[*draw.Image]int // 0 if the image is unreadable
	graphicsStates       []string            // as PDF dictionaries
}

// New returns a document without pages. fontSet may be nil.
func New(fontSet *fonts.Set) *Document {
	return &Document{
		font:                 fontSet.NewSubset(),
		objects:              pdfbuild.Objects{},
		nextObjectNumber:     fontObject + fonts.ObjectCount,
		objectNumbersByImage: map[*draw.Image]int{},
	}
}

// A Page is one page of a Document. Coordinates are in millimetres from its top left corner, with y
// pointing down.
type Page struct {
	doc           *Document
	width, height float64
	content       bytes.Buffer
}

// AddPage appends an empty page.
func (d *Document) AddPage(width, height float64) *Page {
	p := &Page{doc: d, width: width, height: height}
	p.writeOp("cm", pointsPerMM, 0, 0, -pointsPerMM, 0, height*pointsPerMM)
	d.pages = append(d.pages, p)
	return p
}

// ReserveObjectNumber returns an object number for the caller's use.
func (d *Document) ReserveObjectNumber() int {
	d.nextObjectNumber++
	return d.nextObjectNumber - 1
}

func (d *Document) addObject(object string) int {
	number := d.ReserveObjectNumber()
	d.objects[number] = object
	return number
}

// WidthInEms returns the width of text that the caller is about to write.
func (d *Document) WidthInEms(text string) (width float64) {
	for _, r := range text {
		width += d.font.AddGlyph(r).Advance
	}

	return width
}

// MissingGlyphCount returns how many distinct characters have been drawn as boxes so far.
func (d *Document) MissingGlyphCount() int { return len(d.font.MissingRunes()) }

// Finish completes the document and returns its objects. catalogEntries and lastPageEntries are
// added to the dictionaries of the catalog and the last page.
func (d *Document) Finish(catalogEntries, lastPageEntries string) pdfbuild.Objects {
	var kids, images, states strings.Builder
	for i, page := range d.pages {
		entries := ""
		if i == len(d.pages)-1 {
			entries = lastPageEntries
		}

		contentObject := d.addObject(pdfbuild.DeflatedStream("", page.content.Bytes()))
		fmt.Fprintf(
			&kids,
			"%d 0 R ",
			d.addObject(fmt.Sprintf("<</Type/Page/Parent %d 0 R/Resources %d 0 R/MediaBox[0 0 %s]/Contents %d 0 R%s>>",
				pagesObject, resourcesObject, appendNumbers(nil, page.width*pointsPerMM, page.height*pointsPerMM),
				contentObject, entries)),
		)
	}

	for _, number := range slices.Sorted(maps.Values(d.objectNumbersByImage)) {
		if number != 0 {
			fmt.Fprintf(&images, "/P%d %[1]d 0 R", number)
		}
	}

	for i, state := range d.graphicsStates {
		fmt.Fprintf(&states, "/G%d%s", i, state)
	}

	d.objects[catalogObject] = fmt.Sprintf("<</Type/Catalog/Pages %d 0 R%s>>", pagesObject, catalogEntries)
	d.objects[pagesObject] = fmt.Sprintf("<</Type/Pages/Count %d/Kids[%s]>>", len(d.pages), &kids)
	d.objects[resourcesObject] = fmt.Sprintf("<</Font<</F %d 0 R>>/XObject<<%s>>/ExtGState<<%s>>>>",
		fontObject, &images, &states)
	maps.Copy(d.objects, d.font.Objects(fontObject))
	return d.objects
}

// writeOp writes an operator after its operands.
func (p *Page) writeOp(operator string, operands ...float64) {
	p.content.Write(appendNumbers(p.content.AvailableBuffer(), operands...))
	p.content.WriteString(operator + "\n")
}

// setGraphicsState sets entries of the graphics state.
func (p *Page) setGraphicsState(format string, args ...any) {
	state := "<<" + fmt.Sprintf(format, args...) + ">>"
	i := slices.Index(p.doc.graphicsStates, state)
	if i < 0 {
		i = len(p.doc.graphicsStates)
		p.doc.graphicsStates = append(p.doc.graphicsStates, state)
	}

	fmt.Fprintf(&p.content, "/G%d gs\n", i)
}

// appendNumbers writes each value with at most five decimals and a space. PDF has no exponents.
func appendNumbers(b []byte, values ...float64) []byte {
	for _, v := range values {
		b = append(strconv.AppendFloat(b, math.Round(min(1e9, max(-1e9, v))*1e5)/1e5, 'f', -1, 64), ' ')
	}

	return b
}

// FillRectangles fills rectangles in black. Each is given as x, y, width and height. They form one
// path, so viewers leave no seams between them.
func (p *Page) FillRectangles(rects ...[4]float64) {
	for _, r := range rects {
		p.writeOp("re", r[:]...)
	}

	p.writeOp("f")
}
