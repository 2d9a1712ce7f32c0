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
	font    *fonts.Subset
	pages   []*Page
	objects pdfbuild.Objects
	next    int                 // the first free object number
	images  map[*draw.Image]int // their objects; 0 if unreadable
	states  []string            // the dictionaries of the graphics states
}

// New returns a document without pages. set may be nil.
func New(set *fonts.Set) *Document {
	return &Document{
		font:    set.NewSubset(),
		objects: pdfbuild.Objects{},
		next:    fontObject + fonts.ObjectCount,
		images:  map[*draw.Image]int{},
	}
}

// A Page takes lengths in millimetres from its top left corner, with y downwards.
type Page struct {
	doc           *Document
	width, height float64
	content       bytes.Buffer
}

// AddPage appends an empty page.
func (d *Document) AddPage(width, height float64) *Page {
	p := &Page{doc: d, width: width, height: height}
	p.op("cm", pointsPerMM, 0, 0, -pointsPerMM, 0, height*pointsPerMM)
	d.pages = append(d.pages, p)
	return p
}

// Reserve returns an object number for the caller's use.
func (d *Document) Reserve() int {
	d.next++
	return d.next - 1
}

func (d *Document) add(object string) int {
	number := d.Reserve()
	d.objects[number] = object
	return number
}

// Ems returns the width of text that the caller is about to write.
func (d *Document) Ems(text string) (width float64) {
	for _, r := range text {
		width += d.font.AddGlyph(r).Advance
	}

	return width
}

// StandIns returns how many different characters have become boxes so far.
func (d *Document) StandIns() int { return len(d.font.MissingRunes()) }

// Objects ends the document. catalog and lastPage are further entries of those dictionaries.
func (d *Document) Objects(catalog, lastPage string) pdfbuild.Objects {
	var kids, images, states strings.Builder
	for i, p := range d.pages {
		entries := ""
		if i == len(d.pages)-1 {
			entries = lastPage
		}

		content := d.add(pdfbuild.DeflatedStream("", p.content.Bytes()))
		fmt.Fprintf(
			&kids,
			"%d 0 R ",
			d.add(fmt.Sprintf(
				"<</Type/Page/Parent %d 0 R/Resources %d 0 R/MediaBox[0 0 %s]/Contents %d 0 R%s>>",
				pagesObject,
				resourcesObject,
				appendNumbers(nil, p.width*pointsPerMM, p.height*pointsPerMM),
				content,
				entries,
			)),
		)
	}

	for _, number := range slices.Sorted(maps.Values(d.images)) {
		if number != 0 {
			fmt.Fprintf(&images, "/P%d %[1]d 0 R", number)
		}
	}

	for i, state := range d.states {
		fmt.Fprintf(&states, "/G%d%s", i, state)
	}

	d.objects[catalogObject] = fmt.Sprintf("<</Type/Catalog/Pages %d 0 R%s>>", pagesObject, catalog)
	d.objects[pagesObject] = fmt.Sprintf("<</Type/Pages/Count %d/Kids[%s]>>", len(d.pages), &kids)
	d.objects[resourcesObject] = fmt.Sprintf("<</Font<</F %d 0 R>>/XObject<<%s>>/ExtGState<<%s>>>>",
		fontObject, &images, &states)
	maps.Copy(d.objects, d.font.Objects(fontObject))
	return d.objects
}

// op writes an operator after its operands.
func (p *Page) op(operator string, operands ...float64) {
	p.content.Write(appendNumbers(p.content.AvailableBuffer(), operands...))
	p.content.WriteString(operator + "\n")
}

// state sets entries of the graphics state.
func (p *Page) state(format string, args ...any) {
	state := "<<" + fmt.Sprintf(format, args...) + ">>"
	i := slices.Index(p.doc.states, state)
	if i < 0 {
		i = len(p.doc.states)
		p.doc.states = append(p.doc.states, state)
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

// Rectangles fills rectangles, each x, y, width and height, in black. They form one path, so
// viewers leave no seams between them.
func (p *Page) Rectangles(all ...[4]float64) {
	for _, r := range all {
		p.op("re", r[:]...)
	}

	p.op("f")
}
