package draw

import (
	"math"
	"slices"
)

// A drawState is the state that an object inherits from the objects that enclose it.
type drawState struct {
	matrix     Matrix     // maps the object's coordinates to the page
	alpha      float64    // from 0 to 1
	drawParams []*xmlNode // nearest first
	depth      int
	inPattern  bool // the object is in a pattern cell, which may extend beyond the page
}

func (s drawState) withTransform(m Matrix) drawState {
	s.matrix = m.Then(s.matrix)
	return s
}

// drawParamChain returns the chain of drawing parameters that n names, nearest first.
func (r *pageRenderer) drawParamChain(n *xmlNode) (chain []*xmlNode) {
	for id := n.attr("DrawParam"); id != "" && len(chain) < maxNesting; {
		p := r.resource("DrawParam", id)
		if p == nil {
			break
		}

		chain = append(chain, p)
		id = p.attr("Relative")
	}

	return chain
}

// drawBlock draws the objects of a layer, page block, appearance, composite object or cell. The
// caller has charged for reading it.
func (r *pageRenderer) drawBlock(block *xmlNode, state drawState) (elements []Element) {
	state.depth++
	if state.depth > maxNesting {
		r.isTooDeep = true
	}

	for _, n := range block.findAll("*") {
		switch {
		case !r.chargeElement():
			return nil
		case !n.boolAttr("Visible", true):
		case n.name == "PageBlock":
			elements = append(elements, r.drawBlock(n, state)...)
		default:
			elements = append(elements, r.drawObject(n, state)...)
		}
	}

	return elements
}

// drawObject draws a graphic unit (GB/T 33190, 8.5).
func (r *pageRenderer) drawObject(n *xmlNode, parentState drawState) (elements []Element) {
	boundary := parseBox(n.attr("Boundary"))
	originState := parentState.withTransform(boundary.originMatrix())
	originState.alpha *= n.opacity()
	originState.drawParams = slices.Concat(r.drawParamChain(n), parentState.drawParams)
	state := originState.withTransform(parseMatrix(n.attr("CTM"), identity))
	switch n.name {
	case "PathObject":
		elements = r.drawShape(n, state)
	case "TextObject":
		elements = r.drawText(n, state)
	case "ImageObject":
		elements = r.drawImageObject(
			n,
			originState.withTransform(parseMatrix(n.attr("CTM"), scaling(boundary[2], boundary[3]))),
		)
	case "CompositeObject":
		content := r.resource("CompositeGraphicUnit", n.attr("ResourceID")).find("Content")
		if content == nil {
			r.recordOmission(omissionMissingPart)
		}

		elements = r.drawBlock(content, state)
	default:
		r.recordOmission(omissionUnknownObject)
	}

	elements = r.clipToBoundary(elements, boundary, parentState.matrix)
	if !n.find("Clips").boolAttr("TransFlag", true) {
		state = originState
	}

	elements = r.applyClips(elements, n.findAll("Clips", "Clip"), state.matrix)
	if blend := n.attr("BlendMode"); len(elements) > 0 && (blend == "Darken" || blend == "Multiply") {
		return []Element{&Group{Multiply: true, Elements: elements}}
	}

	return elements
}

// clipToBoundary clips elements to their object's boundary if they extend beyond it. Writers put
// the boundary on the centre of a line, so strokes get a margin. Text is reported but not clipped:
// writers often get its boundary wrong, and no character may be lost because of that.
func (r *pageRenderer) clipToBoundary(elements []Element, boundary box, m Matrix) []Element {
	if len(elements) == 0 || boundary.isEmpty() {
		return elements
	}

	margin := 0.1
	lastElement := elements[len(elements)-1]
	switch element := lastElement.(type) {
	case *Shape:
		margin += element.Paint.StrokeWidth * scaleFactor(element.Matrix) / scaleFactor(m)
	case *Text:
		margin += scaleFactor(element.Glyphs[0].Matrix.Then(element.Matrix)) / scaleFactor(m) / 2
	}

	clip := boundary.withMargin(clampCoordinate(margin)).path().Transform(m)
	clipExtent := clip.extent(identity)
	contentExtent := extentOf(elements)
	if clipExtent.contains(contentExtent) {
		return elements
	}

	switch lastElement.(type) {
	case *Text:
		r.recordOmission(omissionMisplaced)
		return elements
	case *Picture:
		if !clipExtent.overlaps(contentExtent) {
			r.recordOmission(omissionMisplaced)
		}
	}

	r.chargeSegments(len(clip))
	return []Element{&Group{Clip: clip, Elements: elements}}
}

// scaleFactor returns the approximate factor by which m scales lengths. The result is positive.
func scaleFactor(m Matrix) float64 { return max(1e-9, math.Hypot(m[0], m[1]), math.Hypot(m[2], m[3])) }

// applyClips limits elements to the intersection of clips. Each clip is the union of its areas.
func (r *pageRenderer) applyClips(elements []Element, clips []*xmlNode, m Matrix) []Element {
	if len(clips) > maxNesting {
		r.isTooDeep = true
	}

	for _, clip := range clips {
		group := &Group{Elements: elements}
		for _, area := range clip.findAll("Area") {
			if len(elements) == 0 || !r.chargeElement() {
				return nil
			}

			pathNode := area.find("Path")
			if pathNode == nil {
				r.recordOmission(omissionTextClip)
			}

			areaMatrix := parseMatrix(
				pathNode.attr("CTM"),
				identity,
			).Then(parseBox(pathNode.attr("Boundary")).originMatrix()).Then(parseMatrix(area.attr("CTM"), identity))
			group.Clip = append(group.Clip, r.readPath(pathNode).Transform(areaMatrix.Then(m))...)
			group.EvenOdd = pathNode.attr("Rule") == "Even-Odd"
		}

		if len(group.Clip) > 0 {
			elements = []Element{group}
		}
	}

	return elements
}

func (r *pageRenderer) drawShape(n *xmlNode, state drawState) (elements []Element) {
	shape := &Shape{Matrix: state.matrix, Path: r.readPath(n)}
	if len(shape.Path) == 0 {
		return nil
	}

	style := r.resolveStyle(n, state)
	shape.Paint = style.basePaint()
	if n.boolAttr("Stroke", true) {
		shape.Paint.Stroke = r.solidColor(style.findChild("StrokeColor"), black, state)
	}

	fill := style.findChild("FillColor")
	if n.boolAttr("Fill", false) {
		if elements = r.drawShading(fill, shape.Path.extent(identity), state); elements == nil {
			shape.Paint.Fill = r.solidColor(fill, Color{}, state)
		} else if r.chargeSegments(len(shape.Path)) {
			elements = []Element{
				&Group{Clip: shape.Path.Transform(shape.Matrix), EvenOdd: shape.Paint.EvenOdd, Elements: elements},
			}
		}
	}

	if shape.Paint.Fill.A > 0 || shape.Paint.Stroke.A > 0 {
		elements = append(elements, shape)
	}

	return elements
}
