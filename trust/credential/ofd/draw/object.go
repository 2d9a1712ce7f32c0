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
		chain, id = append(chain, p), p.attr("Relative")
	}
	return chain
}

// block draws the objects of a layer, page block, appearance, composite object or cell. The caller has charged for reading it.
func (d *drawing) block(block *node, at place) (marks []Mark) {
	if at.depth++; at.depth > maxNesting {
		d.tooDeep = true
	}
	for _, n := range block.all("*") {
		switch {
		case !d.addMark():
			return nil
		case !n.flag("Visible", true):
		case n.name == "PageBlock":
			marks = append(marks, d.block(n, at)...)
		default:
			marks = append(marks, d.object(n, at)...)
		}
	}
	return marks
}

// object draws a graphic unit (GB/T 33190, 8.5).
func (d *drawing) object(n *node, around place) (marks []Mark) {
	boundary := readBox(n.attr("Boundary"))
	corner := around.within(boundary.origin())
	corner.alpha *= n.opacity()
	corner.params = slices.Concat(d.params(n), around.params)
	at := corner.within(readMatrix(n.attr("CTM"), identity))
	switch n.name {
	case "PathObject":
		marks = d.shape(n, at)
	case "TextObject":
		marks = d.text(n, at)
	case "ImageObject":
		marks = d.imageObject(n, corner.within(readMatrix(n.attr("CTM"), scale(boundary[2], boundary[3]))))
	case "CompositeObject":
		content := d.resource("CompositeGraphicUnit", n.attr("ResourceID")).one("Content")
		if content == nil {
			d.omit(missingPart)
		}
		marks = d.block(content, at)
	default:
		d.omit(unknown)
	}
	marks = d.confine(marks, boundary, around.matrix)
	if !n.one("Clips").flag("TransFlag", true) {
		at = corner
	}
	marks = d.clip(marks, n.all("Clips", "Clip"), at.matrix)
	if blend := n.attr("BlendMode"); len(marks) > 0 && (blend == "Darken" || blend == "Multiply") {
		return []Mark{&Group{Multiply: true, Marks: marks}}
	}
	return marks
}

// confine clips marks to their object's boundary, if they leave it. Writers put the boundary on the middle of a line, so strokes get
// some room. Text is only reported: writers misjudge its boundary, and no character must be lost for that.
func (d *drawing) confine(marks []Mark, boundary box, m Matrix) []Mark {
	if len(marks) == 0 || boundary.empty() {
		return marks
	}
	room, last := 0.1, marks[len(marks)-1]
	switch mark := last.(type) {
	case *Shape:
		room += mark.Paint.Width * stretch(mark.Matrix) / stretch(m)
	case *Text:
		room += stretch(mark.Glyphs[0].Matrix.Then(mark.Matrix)) / stretch(m) / 2
	}
	clip := boundary.grown(bounded(room)).path().Moved(m)
	inside, all := clip.extent(identity), extentOf(marks)
	if inside.contains(all) {
		return marks
	}
	switch last.(type) {
	case *Text:
		d.omit(misplaced)
		return marks
	case *Picture:
		if !inside.meets(all) {
			d.omit(misplaced)
		}
	}
	d.addSegments(len(clip))
	return []Mark{&Group{Clip: clip, Marks: marks}}
}

// stretch returns about how much m enlarges lengths. It is positive.
func stretch(m Matrix) float64 { return max(1e-9, math.Hypot(m[0], m[1]), math.Hypot(m[2], m[3])) }

// clip limits marks to the intersection of clips. Each clip is the union of its areas.
func (d *drawing) clip(marks []Mark, clips []*node, m Matrix) []Mark {
	if len(clips) > maxNesting {
		d.tooDeep = true
	}
	for _, clip := range clips {
		g := &Group{Marks: marks}
		for _, area := range clip.all("Area") {
			if len(marks) == 0 || !d.addMark() {
				return nil
			}
			p := area.one("Path")
			if p == nil {
				d.omit(textClip)
			}
			own := readMatrix(p.attr("CTM"), identity).Then(readBox(p.attr("Boundary")).origin()).Then(readMatrix(area.attr("CTM"), identity))
			g.Clip, g.EvenOdd = append(g.Clip, d.path(p).Moved(own.Then(m))...), p.attr("Rule") == "Even-Odd"
		}
		if len(g.Clip) > 0 {
			marks = []Mark{g}
		}
	}
	return marks
}

func (d *drawing) shape(n *node, at place) (marks []Mark) {
	s := &Shape{Matrix: at.matrix, Path: d.path(n)}
	if len(s.Path) == 0 {
		return nil
	}
	style := d.style(n, at)
	s.Paint = style.line()
	if n.flag("Stroke", true) {
		s.Paint.Stroke = d.plain(style.child("StrokeColor"), black, at)
	}
	if fill := style.child("FillColor"); n.flag("Fill", false) {
		if marks = d.shading(fill, s.Path.extent(identity), at); marks == nil {
			s.Paint.Fill = d.plain(fill, Color{}, at)
		} else if d.addSegments(len(s.Path)) {
			marks = []Mark{&Group{Clip: s.Path.Moved(s.Matrix), EvenOdd: s.Paint.EvenOdd, Marks: marks}}
		}
	}
	if s.Paint.Fill.A > 0 || s.Paint.Stroke.A > 0 {
		marks = append(marks, s)
	}
	return marks
}
