package draw

import (
	"github.com/hutong-project/hutong/trust/credential/ofd"
)

// A stamp is a signature with the places of its seal. It has no Picture if it did not pass.
type stamp struct {
	ofd.Stamp
	places []*node // StampAnnot elements

	read     bool // Picture has been read into one of these, if it is readable
	image    *Image
	document *Document
}

// seals draws the seals on a page. They are multiplied onto it, because their pictures often have
// white paper.
func (d *drawing) seals(pageID string, at place) (elements []Element) {
	for _, s := range d.stamps {
		for _, a := range s.places {
			if d.use(a).attr("PageRef") != pageID || !d.addElement() {
				continue
			}

			if s.Picture == nil {
				d.omit(sealNotPassed)
				break
			}

			boundary := readBox(a.attr("Boundary"))
			corner := boundary.origin().Then(at.matrix)
			seal := &Group{Seal: true, Multiply: true, Elements: d.impression(s, sealMatrix(a, boundary).Then(corner))}
			if clip := readBox(a.attr("Clip")); !clip.empty() { // a seal across the edges of several pages
				seal.Clip = clip.path().Moved(corner)
			}

			if len(seal.Elements) == 0 {
				d.omit(sealPicture)
				continue
			}

			elements = append(elements, seal)
		}
	}

	return elements
}

// sealMatrix leads from the unit square to a seal's boundary. GB/T 33190 gives a StampAnnot no CTM.
// One that enlarges is read as an image's, which includes the size; another one turns or moves the
// seal at its size.
func sealMatrix(annot *node, boundary box) Matrix {
	ctm := readMatrix(annot.attr("CTM"), identity)
	if stretch(ctm) > 2 {
		return ctm
	}

	return scale(boundary[2], boundary[3]).Then(ctm)
}

// impression draws a seal's picture into the unit square under m. The picture is an image or an OFD
// file. Such a file has no stamps, so seals do not nest.
func (d *drawing) impression(s *stamp, m Matrix) []Element {
	if !s.read {
		s.read = true
		s.image = readImage(s.Picture, d.budget)
		if files, err := ofd.OpenSealPicture(s.Picture, d.budget); err == nil {
			s.document, _ = open(files, d.budget) // the caller reports an unreadable picture
		}
	}

	if s.image != nil {
		return d.picture(s.image, place{matrix: m, alpha: 1})
	}

	if s.document == nil {
		return nil
	}

	inner := &drawing{s.document, d.pageTotals, resources{}}
	entry := s.document.pages[0]
	content, area, err := inner.sheet(entry)
	if err != nil {
		return nil
	}

	at := place{matrix: shift(-area[0], -area[1]).Then(scale(1/area[2], 1/area[3])).Then(m), alpha: 1}
	return []Element{&Group{Clip: area.path().Moved(at.matrix), Elements: inner.page(entry, content, at)}}
}
