package specimen

import (
	"math"
	"strconv"
	"strings"
)

// A point is a position on the page, with y downwards.
type point struct{ x, y float64 }

func (p point) String() string { return formatNumber(p.x) + " " + formatNumber(p.y) + " " }

// formatNumber writes v with at most three decimals.
func formatNumber(v float64) string {
	return strconv.FormatFloat(math.Round(v*1000)/1000+0, 'f', -1, 64)
}

// polar returns the point at distance r from centre. The angle is in radians, clockwise from the top.
func polar(centre point, r, angle float64) point {
	return point{centre.x + r*math.Sin(angle), centre.y - r*math.Cos(angle)}
}

// An outline is the AbbreviatedData of a path (GB/T 33190, 9.3). Outlines can be combined by
// concatenation.
type outline string

// line joins the points.
func line(points ...point) outline {
	o := "M " + points[0].String()
	for _, p := range points[1:] {
		o += "L " + p.String()
	}

	return outline(o)
}

func rectangle(x, y, width, height float64) outline {
	return line(point{x, y}, point{x + width, y}, point{x + width, y + height}, point{x, y + height}) + "C "
}

// star has its tips at the distance outer from the centre, and its notches at inner.
func star(centre point, tips int, outer, inner float64) outline {
	var points []point
	for i := range 2 * tips {
		points = append(points, polar(centre, []float64{outer, inner}[i%2], math.Pi*float64(i)/float64(tips)))
	}

	return line(points...) + "C "
}

// curve follows a smooth function from pointAt(0) to pointAt(1) in Bézier segments.
func curve(segments int, pointAt func(t float64) point) outline {
	const epsilon = 1e-5
	step := 1 / float64(segments)
	controlPoint := func(t, direction float64) point { // a third of a step along the tangent
		p := pointAt(t)
		q := pointAt(t + epsilon)
		scale := direction * step / 3 / epsilon
		return point{p.x + (q.x-p.x)*scale, p.y + (q.y-p.y)*scale}
	}

	var o strings.Builder
	o.WriteString("M " + pointAt(0).String())
	for i := range segments {
		t := float64(i) * step
		o.WriteString("B " + controlPoint(t, 1).String() + controlPoint(t+step, -1).String() + pointAt(t+step).String())
	}

	return outline(o.String())
}
