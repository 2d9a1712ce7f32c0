package draw

import (
	"math"
	"slices"
)

// A place is what an object inherits from those around it.
type place struct {
	matrix   Matrix  // to the page
	alpha    float64 // from 0 to 1
	params   []*node // drawing parameters, nearest first
	depth    int
	repeated bool // it is a cell of a pattern, which may well leave the page
}

func (p place) within(m Matrix) place {
	p.matrix = m.Then(p.matrix)
	return p
}

// params returns the chain of drawing parameters that n names, nearest first.
func (d *drawing) params(n *node) (chain []*node) {
	for id := n.attr("DrawParam"); id != "" && len(chain) < maxNesting; {
		p := d.resource("DrawParam", id)
		if p == nil {
			break
		}

		chain = append(chain, p)
		id = p.attr("Relative")
	}

	return chain
}

// block draws the objects of a layer, page block, appearance, composite object or cell. The caller
// has charged for reading it.
func (d *drawing) block(block *node, at place) (elements []Element) {
	at.depth++
	if at.depth > maxNesting {
		d.tooDeep = true
	}

	for _, n := range block.all("*") {
		switch {
		case !d.addElement():
			return nil
		case !n.flag("Visible", true):
		case n.name == "PageBlock":
			elements = append(elements, d.block(n, at)...)
		default:
			elements = append(elements, d.object(n, at)...)
		}
	}

	return elements
}

// object draws a graphic unit (GB/T 33190, 8.5).
func (d *drawing) object(n *node, around place) (elements []Element) {
	boundary := readBox(n.attr("Boundary"))
	corner := around.within(boundary.origin())
	corner.alpha *= n.opacity()
	corner.params = slices.Concat(d.params(n), around.params)
	at := corner.within(readMatrix(n.attr("CTM"), identity))
	switch n.name {
	case "PathObject":
		elements = d.shape(n, at)
	case "TextObject":
		elements = d.text(n, at)
	case "ImageObject":
		elements = d.imageObject(n, corner.within(readMatrix(n.attr("CTM"), scale(boundary[2], boundary[3]))))
	case "CompositeObject":
		content := d.resource("CompositeGraphicUnit", n.attr("ResourceID")).one("Content")
		if content == nil {
			d.omit(missingPart)
		}

		elements = d.block(content, at)
	default:
		d.omit(unknown)
	}

	elements = d.confine(elements, boundary, around.matrix)
	if !n.one("Clips").flag("TransFlag", true) {
		at = corner
	}

	elements = d.clip(elements, n.all("Clips", "Clip"), at.matrix)
	if blend := n.attr("BlendMode"); len(elements) > 0 && (blend == "Darken" || blend == "Multiply") {
		return []Element{&Group{Multiply: true, Elements: elements}}
	}

	return elements
}

// confine clips elements to their object's boundary, if they leave it. Writers put the boundary on
// the middle of a line, so strokes get some room. Text is only reported: writers misjudge its
// boundary, and no character must be lost for that.
func (d *drawing) confine(elements []Element, boundary box, m Matrix) []Element {
	if len(elements) == 0 || boundary.empty() {
		return elements
	}

	room := 0.1
	last := elements[len(elements)-1]
	switch element := last.(type) {
	case *Shape:
		room += element.Paint.Width * stretch(element.Matrix) / stretch(m)
	case *Text:
		room += stretch(element.Glyphs[0].Matrix.Then(element.Matrix)) / stretch(m) / 2
	}

	clip := boundary.grown(bounded(room)).path().Moved(m)
	inside := clip.extent(identity)
	all := extentOf(elements)
	if inside.contains(all) {
		return elements
	}

	switch last.(type) {
	case *Text:
		d.omit(misplaced)
		return elements
	case *Picture:
		if !inside.meets(all) {
			d.omit(misplaced)
		}
	}

	d.addSegments(len(clip))
	return []Element{&Group{Clip: clip, Elements: elements}}
}

// stretch returns about how much m enlarges lengths. It is positive.
func stretch(m Matrix) float64 { return max(1e-9, math.Hypot(m[0], m[1]), math.Hypot(m[2], m[3])) }

// clip limits elements to the intersection of clips. Each clip is the union of its areas.
func (d *drawing) clip(elements []Element, clips []*node, m Matrix) []Element {
	if len(clips) > maxNesting {
		d.tooDeep = true
	}

	for _, clip := range clips {
		g := &Group{Elements: elements}
		for _, area := range clip.all("Area") {
			if len(elements) == 0 || !d.addElement() {
				return nil
			}

			p := area.one("Path")
			if p == nil {
				d.omit(textClip)
			}

			own := readMatrix(
				p.attr("CTM"),
				identity,
			).Then(readBox(p.attr("Boundary")).origin()).Then(readMatrix(area.attr("CTM"), identity))
			g.Clip = append(g.Clip, d.path(p).Moved(own.Then(m))...)
			g.EvenOdd = p.attr("Rule") == "Even-Odd"
		}

		if len(g.Clip) > 0 {
			elements = []Element{g}
		}
	}

	return elements
}

func (d *drawing) shape(n *node, at place) (elements []Element) {
	s := &Shape{Matrix: at.matrix, Path: d.path(n)}
	if len(s.Path) == 0 {
		return nil
	}

	style := d.style(n, at)
	s.Paint = style.line()
	if n.flag("Stroke", true) {
		s.Paint.Stroke = d.plain(style.child("StrokeColor"), black, at)
	}

	fill := style.child("FillColor")
	if n.flag("Fill", false) {
		if elements = d.shading(fill, s.Path.extent(identity), at); elements == nil {
			s.Paint.Fill = d.plain(fill, Color{}, at)
		} else if d.addSegments(len(s.Path)) {
			elements = []Element{&Group{Clip: s.Path.Moved(s.Matrix), EvenOdd: s.Paint.EvenOdd, Elements: elements}}
		}
	}

	if s.Paint.Fill.A > 0 || s.Paint.Stroke.A > 0 {
		elements = append(elements, s)
	}

	return elements
}
