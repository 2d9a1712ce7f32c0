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
	maxPageSideMM = 5000
)

// A pageRenderer holds the state of drawing one page.
type pageRenderer struct {
	*Document
	*pageTotals
	pageResources resources // including those of the page's templates
}

// resource returns the resource or template with this ID, or nil.
func (r *pageRenderer) resource(kind, id string) *xmlNode {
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

// RenderPage draws the page with the given number, counted from 1. The error is a budget error or a
// trust.Refusal: TooLarge beyond the limits of a page, Malformed if there is no such page or it has
// no size, and Incomplete if its file is missing, unsigned or unreadable.
func (d *Document) RenderPage(pageNumber int) (*Page, error) {
	if pageNumber < 1 || pageNumber > len(d.pageRefs) {
		return nil, trust.Refuse(trust.Malformed, "invalid page number %d, must be 1 to %d",
			pageNumber, len(d.pageRefs))
	}

	renderer := &pageRenderer{
		d,
		&pageTotals{omissions: map[Omission]bool{}, seenImages: map[*Image]bool{}},
		resources{},
	}
	pageRef := d.pageRefs[pageNumber-1]
	content, area, err := renderer.loadPage(pageRef)
	if err != nil {
		if budgetErr := d.budget.Err(); budgetErr != nil {
			return nil, budgetErr
		}

		return nil, err
	}

	renderer.pageBounds = extent{0, 0, area[2], area[3]}
	elements := renderer.drawPage(pageRef, content, drawState{matrix: translation(-area[0], -area[1]), alpha: 1})
	if err := d.budget.Err(); err != nil {
		return nil, err
	}

	if renderer.isTooLarge() {
		return nil, trust.Refuse(trust.TooLarge,
			"page %d has more than %d elements, %d segments, %d pixels, %d bytes of images or %d levels of nesting",
			pageNumber, maxElements, maxSegments, MaxPixels, maxImageBytes, maxNesting)
	}

	if d.view.IsPartial {
		renderer.recordOmission(omissionUnsignedPart)
	}

	if d.view.HasLaterSignatures {
		renderer.recordOmission(omissionLaterSignature)
	}

	omissions := slices.SortedFunc(
		maps.Keys(renderer.omissions),
		func(a, b Omission) int { return cmp.Compare(a.Code, b.Code) },
	)
	return &Page{Width: area[2], Height: area[3], Elements: elements, Omissions: omissions}, nil
}

// loadPage returns the content and the physical box of the page that an entry of the root names.
func (r *pageRenderer) loadPage(pageRef *xmlNode) (content *xmlNode, area box, err error) {
	if content = r.chargeNode(r.loadXML(pageRef, pageRef.attr("BaseLoc"))); content == nil {
		return nil, area, trust.Refuse(trust.Incomplete, "the page is missing, unsigned or unreadable")
	}

	if area = parseBox(content.find("Area", "PhysicalBox").trimmedText()); area.isEmpty() {
		area = parseBox(r.chargeNode(r.root).find("CommonData", "PageArea", "PhysicalBox").trimmedText())
	}

	if min(area[2], area[3]) < 1 || max(area[2], area[3]) > maxPageSideMM {
		return nil, area, trust.Refuse(trust.Malformed, "the page's width and height must be between 1 and %d mm",
			maxPageSideMM)
	}

	return content, area, nil
}

func (r *pageRenderer) drawPage(pageRef, content *xmlNode, state drawState) []Element {
	for _, ref := range content.findAll("PageRes") {
		r.addResources(r.pageResources, ref)
	}

	elements := slices.Concat(
		r.drawTemplates(content, false, state),
		r.drawLayers(content, state),
		r.drawTemplates(content, true, state),
	)
	return slices.Concat(elements, r.drawAnnotations(pageRef.attr("ID"), state), r.drawSeals(pageRef.attr("ID"), state))
}

// drawTemplates draws the templates behind the page's own layers or, if foreground is set, those in
// front of them. A template cannot use another template (GB/T 33190, 7.7).
func (r *pageRenderer) drawTemplates(page *xmlNode, foreground bool, state drawState) (elements []Element) {
	for _, templateRef := range page.findAll("Template") {
		template := r.resource("TemplatePage", templateRef.attr("TemplateID"))
		if (firstAttr("ZOrder", templateRef, template) == "Foreground") != foreground || !r.chargeElement() {
			continue
		}

		content := r.chargeNode(r.loadXML(template, template.attr("BaseLoc")))
		isAbsent := template != nil && r.view.IsAbsent(template.attr("BaseLoc"))
		if (content == nil && !isAbsent) || content.find("Template") != nil {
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

func (r *pageRenderer) drawLayers(page *xmlNode, state drawState) (elements []Element) {
	layers := page.findAll("Content", "Layer")
	for rank := -1; rank <= 1; rank++ {
		for _, l := range layers {
			if layerRanks[l.attr("Type")] == rank && r.chargeElement() {
				state.drawParams = r.drawParamChain(l)
				elements = append(elements, r.drawBlock(l, state)...)
			}
		}
	}

	return elements
}

func (r *pageRenderer) drawAnnotations(pageID string, state drawState) (elements []Element) {
	ref := r.chargeNode(r.root).find("Annotations")
	annotationIndex := r.chargeNode(r.loadXML(ref, ref.trimmedText()))
	if annotationIndex == nil && !r.view.IsAbsent(ref.trimmedText()) {
		r.recordOmission(omissionMissingPart)
	}

	for _, pageEntry := range annotationIndex.findAll("Page") {
		if pageEntry.attr("PageID") != pageID || !r.chargeElement() {
			continue
		}

		fileRef := pageEntry.find("FileLoc").trimmedText()
		pageAnnotations := r.chargeNode(r.loadXML(pageEntry, fileRef))
		if pageAnnotations == nil && !r.view.IsAbsent(fileRef) {
			r.recordOmission(omissionMissingPart)
		}

		for _, annot := range pageAnnotations.findAll("Annot") {
			if appearance := annot.find("Appearance"); appearance != nil && annot.boolAttr("Visible", true) {
				elements = append(
					elements,
					r.drawBlock(
						appearance,
						state.withTransform(parseBox(appearance.attr("Boundary")).originMatrix()),
					)...)
			}
		}
	}

	return elements
}
