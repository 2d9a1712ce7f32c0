package draw

import (
	"math"
	"slices"
)

var black = Color{A: 1}

// A styleChain is an object and its drawing parameters, nearest first.
type styleChain []*xmlNode

func (r *pageRenderer) resolveStyle(n *xmlNode, state drawState) styleChain {
	s := styleChain{n}
	for _, p := range state.drawParams {
		s = append(s, r.chargeNode(p))
	}

	return s
}

func (s styleChain) findChild(name string) *xmlNode {
	for _, n := range s {
		if c := n.find(name); c != nil {
			return c
		}
	}

	return nil
}

// basePaint returns a Paint without colours. The defaults are those of GB/T 33190, 8.2.
func (s styleChain) basePaint() Paint {
	p := Paint{
		EvenOdd:     s[0].attr("Rule") == "Even-Odd",
		StrokeWidth: max(0, parseNumber(firstAttr("LineWidth", s...), 0.353)),
		Join:        max(0, slices.Index([]string{"Miter", "Round", "Bevel"}, firstAttr("Join", s...))),
		Cap:         max(0, slices.Index([]string{"Butt", "Round", "Square"}, firstAttr("Cap", s...))),
		MiterLimit:  max(1, parseNumber(firstAttr("MiterLimit", s...), 3.528)),
		DashOffset:  parseNumber(firstAttr("DashOffset", s...), 0),
	}

	// Finer dashes look like a solid line, and could cause the viewer unbounded work.
	dashes := parseNumbers(firstAttr("DashPattern", s...), 16)
	if len(dashes) > 0 && slices.Min(dashes) >= 0 && slices.Max(dashes) >= 0.01 {
		p.Dashes = dashes
	}

	return p
}

// solidColor returns a single colour for a CT_Color, which may be nil. For a gradient, it returns
// the colour at the midpoint.
func (r *pageRenderer) solidColor(colorNode *xmlNode, fallback Color, state drawState) Color {
	color := fallback
	if colorNode != nil {
		color = r.readColor(colorNode, fallback)
	}

	if colorNode.find("*") != nil {
		r.recordOmission(omissionColor)
		if stops := r.readColorStops(colorNode.find("*")); stops != nil {
			color = stops.colorAt(0.5)
			color.A *= colorNode.opacity()
		}
	}

	color.A *= state.alpha
	return color
}

// readColor reads the value of a CT_Color, or its entry in a palette. The number of components
// tells grey, RGB and CMYK apart.
func (r *pageRenderer) readColor(colorNode *xmlNode, fallback Color) Color {
	value := colorNode.attr("Value")
	colorSpace := r.resource("ColorSpace", colorNode.attr("ColorSpace"))
	if index := colorNode.attr("Index"); value == "" && index != "" {
		palette := colorSpace.findAll("Palette", "CV")
		i := int(parseNumber(index, -1))
		if i >= 0 && i < len(palette) {
			value = palette[i].trimmedText()
		}
	}

	v := parseNumbers(value, 4)
	maxComponent := math.Exp2(min(16, max(1, parseNumber(colorSpace.attr("BitsPerComponent"), 8)))) - 1
	for i := range v {
		v[i] = clampUnit(v[i] / maxComponent)
	}

	switch len(v) {
	case 1:
		return Color{v[0], v[0], v[0], colorNode.opacity()}
	case 3:
		return Color{v[0], v[1], v[2], colorNode.opacity()}
	case 4:
		return Color{(1 - v[0]) * (1 - v[3]), (1 - v[1]) * (1 - v[3]), (1 - v[2]) * (1 - v[3]), colorNode.opacity()}
	}

	if value != "" || colorNode.attr("Index") != "" {
		r.recordOmission(omissionColor)
	}

	fallback.A *= colorNode.opacity()
	return fallback
}
