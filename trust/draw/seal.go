package draw

import (
	"github.com/hutong-project/hutong/trust/credential/ofd"
)

// A stamp is a signature together with the positions of its seal. Its Picture is nil if the
// signature did not pass the checks.
type stamp struct {
	ofd.Stamp
	annotations      []*xmlNode // StampAnnot elements
	isMakerUnchecked bool       // no trust list was consulted

	isLoaded bool // Picture has been decoded into image or document, if it is readable
	image    *Image
	document *Document
}

// drawSeals draws the seals on a page. It uses the multiply blend mode, because their pictures
// often have a white background.
func (r *pageRenderer) drawSeals(pageID string, state drawState) (elements []Element) {
	for _, s := range r.stamps {
		for _, annot := range s.annotations {
			if r.chargeNode(annot).attr("PageRef") != pageID || !r.chargeElement() {
				continue
			}

			if s.Picture == nil {
				r.recordOmission(omissionSealNotPassed)
				break
			}

			boundary := parseBox(annot.attr("Boundary"))
			originMatrix := boundary.originMatrix().Then(state.matrix)
			seal := &Group{
				IsSeal:   true,
				Multiply: true,
				Elements: r.drawSealPicture(s, sealMatrix(annot, boundary).Then(originMatrix)),
			}
			if clip := parseBox(annot.attr("Clip")); !clip.isEmpty() { // a seal across the edges of several pages
				seal.Clip = clip.path().Transform(originMatrix)
			}

			if len(seal.Elements) == 0 {
				r.recordOmission(omissionSealPicture)
				continue
			}

			if s.isMakerUnchecked {
				r.recordOmission(omissionSealMakerNotChecked)
			}

			elements = append(elements, seal)
		}
	}

	return elements
}

// sealMatrix maps the unit square to a seal's boundary. GB/T 33190 does not define a CTM for a
// StampAnnot. A CTM that enlarges is read like an image's CTM, which includes the size. Any other
// CTM rotates or moves the seal at its normal size.
func sealMatrix(annot *xmlNode, boundary box) Matrix {
	ctm := parseMatrix(annot.attr("CTM"), identity)
	if scaleFactor(ctm) > 2 {
		return ctm
	}

	return scaling(boundary[2], boundary[3]).Then(ctm)
}

// drawSealPicture draws a seal's picture into the unit square transformed by m. The picture is an
// image or an OFD file. Such a file has no stamps, so seals do not nest.
func (r *pageRenderer) drawSealPicture(s *stamp, m Matrix) []Element {
	if !s.isLoaded {
		s.isLoaded = true
		s.image = readImage(s.Picture, r.budget)
		if files, err := ofd.OpenSealPicture(s.Picture, r.budget); err == nil {
			s.document, _ = newDocument(files, r.budget) // the caller reports an unreadable picture
		}
	}

	if s.image != nil {
		return r.drawPicture(s.image, drawState{matrix: m, alpha: 1})
	}

	if s.document == nil {
		return nil
	}

	sealRenderer := &pageRenderer{s.document, r.pageTotals, resources{}}
	pageRef := s.document.pageRefs[0]
	content, area, err := sealRenderer.loadPage(pageRef)
	if err != nil {
		return nil
	}

	state := drawState{matrix: translation(-area[0], -area[1]).Then(scaling(1/area[2], 1/area[3])).Then(m), alpha: 1}
	return []Element{
		&Group{Clip: area.path().Transform(state.matrix), Elements: sealRenderer.drawPage(pageRef, content, state)},
	}
}
