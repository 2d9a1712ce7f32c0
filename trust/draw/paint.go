package draw

import (
	"math"
	"slices"
)

var black = Color{A: 1}

// A style is an object and its drawing parameters, nearest first.
type style []*node

func (d *drawing) style(n *node, at place) style {
	s := style{n}
	for _, p := range at.params {
		s = append(s, d.use(p))
	}

	return s
}

func (s style) child(name string) *node {
	for _, n := range s {
		if c := n.one(name); c != nil {
			return c
		}
	}

	return nil
}

// line returns a Paint without colours. The defaults are those of GB/T 33190, 8.2.
func (s style) line() Paint {
	p := Paint{
		EvenOdd:    s[0].attr("Rule") == "Even-Odd",
		Width:      max(0, number(first("LineWidth", s...), 0.353)),
		Join:       max(0, slices.Index([]string{"Miter", "Round", "Bevel"}, first("Join", s...))),
		Cap:        max(0, slices.Index([]string{"Butt", "Round", "Square"}, first("Cap", s...))),
		MiterLimit: max(1, number(first("MiterLimit", s...), 3.528)),
		DashOffset: number(first("DashOffset", s...), 0),
	}

	// Finer dashes look like a solid line, and cost the viewer without bound.
	dashes := numbers(first("DashPattern", s...), 16)
	if len(dashes) > 0 && slices.Min(dashes) >= 0 && slices.Max(dashes) >= 0.01 {
		p.Dashes = dashes
	}

	return p
}

// plain returns one colour for a CT_Color, which may be nil. For a gradient it is the middle one.
func (d *drawing) plain(c *node, otherwise Color, at place) Color {
	color := otherwise
	if c != nil {
		color = d.color(c, otherwise)
	}

	if c.one("*") != nil {
		d.omit(plainColor)
		if stops := d.stops(c.one("*")); stops != nil {
			color = stops.at(0.5)
			color.A *= c.opacity()
		}
	}

	color.A *= at.alpha
	return color
}

// color reads the value of a CT_Color, or its entry of a palette. The number of components tells
// grey, RGB and CMYK apart.
func (d *drawing) color(c *node, otherwise Color) Color {
	value := c.attr("Value")
	space := d.resource("ColorSpace", c.attr("ColorSpace"))
	if index := c.attr("Index"); value == "" && index != "" {
		palette := space.all("Palette", "CV")
		i := int(number(index, -1))
		if i >= 0 && i < len(palette) {
			value = palette[i].value()
		}
	}

	v := numbers(value, 4)
	full := math.Exp2(min(16, max(1, number(space.attr("BitsPerComponent"), 8)))) - 1
	for i := range v {
		v[i] = unit(v[i] / full)
	}

	switch len(v) {
	case 1:
		return Color{v[0], v[0], v[0], c.opacity()}
	case 3:
		return Color{v[0], v[1], v[2], c.opacity()}
	case 4:
		return Color{(1 - v[0]) * (1 - v[3]), (1 - v[1]) * (1 - v[3]), (1 - v[2]) * (1 - v[3]), c.opacity()}
	}

	if value != "" || c.attr("Index") != "" {
		d.omit(plainColor)
	}

	otherwise.A *= c.opacity()
	return otherwise
}
