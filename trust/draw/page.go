package draw

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
)

// Limits of a page. They bound the size of its SVG and the viewer's work.
const (
	MaxPixels     = 40 << 20 // of all uses of images together; A4 at 600 dpi has 35 million
	maxImageBytes = 16 << 20 // of its distinct images
	maxElements   = 30_000   // objects, clips and glyphs
	maxSegments   = 300_000  // of all paths and glyphs
	maxNesting    = 16       // of blocks, composite objects and patterns; also the clips of one object
	maxSide       = 5000     // millimetres
)

// A drawing is the work on one page.
type drawing struct {
	*Document
	*pageTotals
	own resources // of the page and its templates
}

// resource returns the resource or template with this ID, or nil.
func (d *drawing) resource(kind, id string) *node {
	return d.use(cmp.Or(d.own[resourceID{kind, id}], d.shared[resourceID{kind, id}]))
}

// pageTotals is what a page has so far, including the pages inside its seals.
type pageTotals struct {
	paper                                  extent
	omitted                                map[Omission]bool
	shown                                  map[*Image]bool
	elements, segments, pixels, imageBytes int
	tooDeep                                bool
}

func (t *pageTotals) omit(o Omission) { t.omitted[o] = true }

func (t *pageTotals) tooLarge() bool {
	return t.elements > maxElements ||
		t.segments > maxSegments ||
		t.pixels > MaxPixels ||
		t.imageBytes > maxImageBytes ||
		t.tooDeep
}

// addElement counts an element, and reports whether drawing may go on. The price includes writing
// it out.
func (d *drawing) addElement() bool {
	d.elements++
	return !d.tooLarge() && d.budget.Charge(10, budget.Element) == nil
}

// addSegments is addElement for the segments of a path.
func (d *drawing) addSegments(n int) bool {
	d.segments += n
	return !d.tooLarge() && d.budget.Charge(n, budget.Element) == nil
}

// Page draws page n, counted from 1. The error is a budget error or a trust.Refusal: TooLarge
// beyond the limits of a page, Malformed if there is no such page or it has no size, and Incomplete
// if its file is missing, unsigned or unreadable.
func (d *Document) Page(n int) (*Page, error) {
	if n < 1 || n > len(d.pages) {
		return nil, trust.Refuse(trust.Malformed, "page %d, want 1 to %d", n, len(d.pages))
	}

	w := &drawing{d, &pageTotals{omitted: map[Omission]bool{}, shown: map[*Image]bool{}}, resources{}}
	entry := d.pages[n-1]
	content, area, err := w.sheet(entry)
	if err != nil {
		if budgetErr := d.budget.Err(); budgetErr != nil {
			return nil, budgetErr
		}

		return nil, err
	}

	w.paper = extent{0, 0, area[2], area[3]}
	elements := w.page(entry, content, place{matrix: shift(-area[0], -area[1]), alpha: 1})
	if err := d.budget.Err(); err != nil {
		return nil, err
	}

	if w.tooLarge() {
		return nil, trust.Refuse(
			trust.TooLarge,
			"page %d has more than %d elements, %d segments, %d pixels, %d bytes of images or %d levels",
			n, maxElements, maxSegments, MaxPixels, maxImageBytes, maxNesting,
		)
	}

	if d.files.IsPartial {
		w.omit(unsignedPart)
	}

	if d.files.HasLaterSignatures {
		w.omit(laterSeal)
	}

	omitted := slices.SortedFunc(maps.Keys(w.omitted), func(a, b Omission) int { return cmp.Compare(a.Code, b.Code) })
	return &Page{Width: area[2], Height: area[3], Elements: elements, Omitted: omitted}, nil
}

// sheet returns the content and the physical box of the page that an entry of the root names.
func (d *drawing) sheet(entry *node) (content *node, area box, err error) {
	if content = d.use(d.load(entry, entry.attr("BaseLoc"))); content == nil {
		return nil, area, trust.Refuse(trust.Incomplete, "the page is missing, unsigned or unreadable")
	}

	if area = readBox(content.one("Area", "PhysicalBox").value()); area.empty() {
		area = readBox(d.use(d.root).one("CommonData", "PageArea", "PhysicalBox").value())
	}

	if min(area[2], area[3]) < 1 || max(area[2], area[3]) > maxSide {
		return nil, area, trust.Refuse(trust.Malformed, "the page has no size between 1 and %d mm", maxSide)
	}

	return content, area, nil
}

func (d *drawing) page(entry, content *node, at place) []Element {
	for _, ref := range content.all("PageRes") {
		d.addResources(d.own, ref)
	}

	elements := slices.Concat(d.templates(content, false, at), d.layers(content, at), d.templates(content, true, at))
	return slices.Concat(elements, d.annotations(entry.attr("ID"), at), d.seals(entry.attr("ID"), at))
}

// templates draws those behind the page's own layers, or those in front. A template cannot use
// another (GB/T 33190, 7.7).
func (d *drawing) templates(page *node, front bool, at place) (elements []Element) {
	for _, use := range page.all("Template") {
		t := d.resource("TemplatePage", use.attr("TemplateID"))
		if (first("ZOrder", use, t) == "Foreground") != front || !d.addElement() {
			continue
		}

		content := d.use(d.load(t, t.attr("BaseLoc")))
		if content == nil || content.one("Template") != nil {
			d.omit(missingPart)
		}

		for _, ref := range content.all("PageRes") {
			d.addResources(d.own, ref)
		}

		elements = append(elements, d.layers(content, at)...)
	}

	return elements
}

var layerRanks = map[string]int{"Background": -1, "Foreground": 1}

func (d *drawing) layers(page *node, at place) (elements []Element) {
	layers := page.all("Content", "Layer")
	for rank := -1; rank <= 1; rank++ {
		for _, l := range layers {
			if layerRanks[l.attr("Type")] == rank && d.addElement() {
				at.params = d.params(l)
				elements = append(elements, d.block(l, at)...)
			}
		}
	}

	return elements
}

func (d *drawing) annotations(pageID string, at place) (elements []Element) {
	ref := d.use(d.root).one("Annotations")
	index := d.use(d.load(ref, ref.value()))
	if index == nil && ref.value() != "" {
		d.omit(missingPart)
	}

	for _, p := range index.all("Page") {
		if p.attr("PageID") != pageID || !d.addElement() {
			continue
		}

		list := d.use(d.load(p, p.one("FileLoc").value()))
		if list == nil {
			d.omit(missingPart)
		}

		for _, a := range list.all("Annot") {
			if look := a.one("Appearance"); look != nil && a.flag("Visible", true) {
				elements = append(elements, d.block(look, at.within(readBox(look.attr("Boundary")).origin()))...)
			}
		}
	}

	return elements
}
