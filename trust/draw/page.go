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
	MaxPixels     = 40 << 20 // summed over all uses of images; A4 at 600 dpi has 35 million
	maxImageBytes = 16 << 20 // summed over the page's distinct images
	maxElements   = 30_000   // objects, clips and glyphs
	maxSegments   = 300_000  // summed over all paths and glyphs
	maxNesting    = 16       // depth of blocks, composite objects and patterns; also limits an object's clips
	maxSide       = 5000     // millimetres
)

// A pageRenderer holds the state of drawing one page.
type pageRenderer struct {
	*Document
	*pageTotals
	pageResources resources // including those of the page's templates
}

// resource returns the resource or template with this ID, or nil.
func (r *pageRenderer) resource(kind, id string) *node {
	return r.chargeNode(cmp.Or(r.pageResources[resourceID{kind, id}], r.sharedResources[resourceID{kind, id}]))
}

// pageTotals records what has been drawn on a page so far, including the pages inside its seals.
type pageTotals struct {
	pageBounds                                         extent
	omissions                                          map[Omission]bool
	seenImages                                         map[*Image]bool
	elementCount, segmentCount, pixelCount, imageBytes int
	isTooDeep                                          bool
}

func (t *pageTotals) recordOmission(o Omission) { t.omissions[o] = true }

func (t *pageTotals) isTooLarge() bool {
	return t.elementCount > maxElements ||
		t.segmentCount > maxSegments ||
		t.pixelCount > MaxPixels ||
		t.imageBytes > maxImageBytes ||
		t.isTooDeep
}

// chargeElement counts an element, and reports whether drawing may continue. The charge includes
// the cost of writing the element out.
func (r *pageRenderer) chargeElement() bool {
	r.elementCount++
	return !r.isTooLarge() && r.budget.Charge(10, budget.CostPerElement) == nil
}

// chargeSegments is chargeElement for the segments of a path.
func (r *pageRenderer) chargeSegments(n int) bool {
	r.segmentCount += n
	return !r.isTooLarge() && r.budget.Charge(n, budget.CostPerElement) == nil
}

// RenderPage draws page n, counted from 1. The error is a budget error or a trust.Refusal: TooLarge
// beyond the limits of a page, Malformed if there is no such page or it has no size, and Incomplete
// if its file is missing, unsigned or unreadable.
func (d *Document) RenderPage(n int) (*Page, error) {
	if n < 1 || n > len(d.pages) {
		return nil, trust.Refuse(trust.Malformed, "invalid page number %d, must be 1 to %d", n, len(d.pages))
	}

	renderer := &pageRenderer{
		d,
		&pageTotals{omissions: map[Omission]bool{}, seenImages: map[*Image]bool{}},
		resources{},
	}
	entry := d.pages[n-1]
	content, area, err := renderer.loadPage(entry)
	if err != nil {
		if budgetErr := d.budget.Err(); budgetErr != nil {
			return nil, budgetErr
		}

		return nil, err
	}

	renderer.pageBounds = extent{0, 0, area[2], area[3]}
	elements := renderer.drawPage(entry, content, drawState{matrix: translation(-area[0], -area[1]), alpha: 1})
	if err := d.budget.Err(); err != nil {
		return nil, err
	}

	if renderer.isTooLarge() {
		return nil, trust.Refuse(
			trust.TooLarge,
			"page %d has more than %d elements, %d segments, %d pixels, %d bytes of images or %d levels of nesting",
			n, maxElements, maxSegments, MaxPixels, maxImageBytes, maxNesting,
		)
	}

	if d.files.IsPartial {
		renderer.recordOmission(omissionUnsignedPart)
	}

	if d.files.HasLaterSignatures {
		renderer.recordOmission(omissionLaterSignature)
	}

	omissions := slices.SortedFunc(
		maps.Keys(renderer.omissions),
		func(a, b Omission) int { return cmp.Compare(a.Code, b.Code) },
	)
	return &Page{Width: area[2], Height: area[3], Elements: elements, Omissions: omissions}, nil
}

// loadPage returns the content and the physical box of the page that an entry of the root names.
func (r *pageRenderer) loadPage(entry *node) (content *node, area box, err error) {
	if content = r.chargeNode(r.loadXML(entry, entry.attr("BaseLoc"))); content == nil {
		return nil, area, trust.Refuse(trust.Incomplete, "the page is missing, unsigned or unreadable")
	}

	if area = readBox(content.find("Area", "PhysicalBox").trimmedText()); area.isEmpty() {
		area = readBox(r.chargeNode(r.root).find("CommonData", "PageArea", "PhysicalBox").trimmedText())
	}

	if min(area[2], area[3]) < 1 || max(area[2], area[3]) > maxSide {
		return nil, area, trust.Refuse(
			trust.Malformed,
			"the page's width and height must be between 1 and %d mm",
			maxSide,
		)
	}

	return content, area, nil
}

func (r *pageRenderer) drawPage(entry, content *node, state drawState) []Element {
	for _, ref := range content.findAll("PageRes") {
		r.addResources(r.pageResources, ref)
	}

	elements := slices.Concat(
		r.drawTemplates(content, false, state),
		r.drawLayers(content, state),
		r.drawTemplates(content, true, state),
	)
	return slices.Concat(elements, r.drawAnnotations(entry.attr("ID"), state), r.drawSeals(entry.attr("ID"), state))
}

// drawTemplates draws the templates behind the page's own layers or, if foreground is set, those in
// front of them. A template cannot use another template (GB/T 33190, 7.7).
func (r *pageRenderer) drawTemplates(page *node, foreground bool, state drawState) (elements []Element) {
	for _, templateRef := range page.findAll("Template") {
		template := r.resource("TemplatePage", templateRef.attr("TemplateID"))
		if (firstAttr("ZOrder", templateRef, template) == "Foreground") != foreground || !r.chargeElement() {
			continue
		}

		content := r.chargeNode(r.loadXML(template, template.attr("BaseLoc")))
		if content == nil || content.find("Template") != nil {
			r.recordOmission(omissionMissingPart)
		}

		for _, ref := range content.findAll("PageRes") {
			r.addResources(r.pageResources, ref)
		}

		elements = append(elements, r.drawLayers(content, state)...)
	}

	return elements
}

var layerRanks = map[string]int{"Background": -1, "Foreground": 1}

func (r *pageRenderer) drawLayers(page *node, state drawState) (elements []Element) {
	layers := page.findAll("Content", "Layer")
	for rank := -1; rank <= 1; rank++ {
		for _, l := range layers {
			if layerRanks[l.attr("Type")] == rank && r.chargeElement() {
				state.params = r.paramChain(l)
				elements = append(elements, r.drawBlock(l, state)...)
			}
		}
	}

	return elements
}

func (r *pageRenderer) drawAnnotations(pageID string, state drawState) (elements []Element) {
	ref := r.chargeNode(r.root).find("Annotations")
	index := r.chargeNode(r.loadXML(ref, ref.trimmedText()))
	if index == nil && ref.trimmedText() != "" {
		r.recordOmission(omissionMissingPart)
	}

	for _, p := range index.findAll("Page") {
		if p.attr("PageID") != pageID || !r.chargeElement() {
			continue
		}

		list := r.chargeNode(r.loadXML(p, p.find("FileLoc").trimmedText()))
		if list == nil {
			r.recordOmission(omissionMissingPart)
		}

		for _, a := range list.findAll("Annot") {
			if appearance := a.find("Appearance"); appearance != nil && a.boolAttr("Visible", true) {
				elements = append(
					elements,
					r.drawBlock(
						appearance,
						state.withTransform(readBox(appearance.attr("Boundary")).originMatrix()),
					)...)
			}
		}
	}

	return elements
}
