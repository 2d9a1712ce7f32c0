package draw

import (
	"math"
	"slices"
)

const (
	maxBands = 32  // plain colours that stand for one gradient
	maxCells = 400 // of a pattern in one shape
)

// A stop is a colour of a gradient at a position from 0 to 1.
type stop struct {
	position float64
	color    Color
}

type stops []stop

// stops returns the colours of a gradient, or nil if it has none.
func (d *drawing) stops(gradient *node) (all stops) {
	segments := gradient.all("Segment")
	for i, s := range segments {
		even := float64(i) / float64(max(1, len(segments)-1))
		all = append(all, stop{unit(number(s.attr("Position"), even)), d.color(s.one("Color"), Color{})})
	}

	return all
}

func (s stops) at(t float64) Color {
	i := slices.IndexFunc(s, func(s stop) bool { return s.position > t })
	switch i {
	case -1:
		return s[len(s)-1].color
	case 0:
		return s[0].color
	}

	a := s[i-1].color
	b := s[i].color
	k := (t - s[i-1].position) / (s[i].position - s[i-1].position)
	return Color{mix(a.R, b.R, k), mix(a.G, b.G, k), mix(a.B, b.B, k), mix(a.A, b.A, k)}
}

func mix(a, b, k float64) float64 { return a + (b-a)*k }

// shading returns elements that paint the area e with the gradient or pattern of a CT_Color (GB/T
// 33190, 8.3). The caller clips them. It returns nil for a plain colour and for what it cannot draw.
func (d *drawing) shading(c *node, e extent, at place) []Element {
	if d.elements > maxElements/2 || d.segments > maxSegments/2 { // the rest is for the content
		return nil
	}

	at.alpha *= c.opacity()
	if pattern := c.one("Pattern"); pattern != nil {
		return d.pattern(pattern, e, at)
	}

	g := c.one("*")
	colors := d.stops(g)
	if colors == nil {
		return nil
	}

	from := readBox(g.attr("StartPoint"))
	to := readBox(g.attr("EndPoint"))
	var band func(t0, t1 float64) Path
	switch g.name {
	case "AxialShd":
		band = axial(from, to, e)
	case "RadialShd":
		from[2] = number(g.attr("StartRadius"), 0)
		to[2] = number(g.attr("EndRadius"), 0)
		band = radial(from, to, e)
	}

	if band == nil {
		return nil
	}

	if mapping := g.attr("MapType"); (mapping != "" && mapping != "Direct") || number(g.attr("Eccentricity"), 0) != 0 {
		d.omit(plainColor)
	}

	// A band is about half a millimetre wide.
	count := int(min(maxBands, max(4, 2*reach(box{e.left, e.top}, e)*stretch(at.matrix))))
	return d.bands(band, colors, count, int(number(g.attr("Extend"), 0)), at)
}

// bands paints a gradient as plain colours. Bit 0 of extend continues it before its start, and bit
// 1 beyond its end.
func (d *drawing) bands(
	band func(t0, t1 float64) Path,
	colors stops,
	count, extend int,
	at place,
) (elements []Element) {
	var edges []float64
	for i := 0; i <= count; i++ {
		edges = append(edges, float64(i)/float64(count))
	}

	if extend&1 != 0 {
		edges = slices.Insert(edges, 0, math.Inf(-1))
	}

	if extend&2 != 0 {
		edges = append(edges, math.Inf(1))
	}

	for i := 0; i+1 < len(edges) && d.addElement(); i++ {
		color := colors.at((edges[i] + edges[i+1]) / 2)
		end := edges[i+1]
		if color.A *= at.alpha; color.A == 1 { // the next band covers the overlap; without it, viewers show seams
			end = edges[min(i+2, len(edges)-1)]
		}

		if p := band(edges[i], end); d.addSegments(len(p)) {
			elements = append(elements, &Shape{Matrix: at.matrix, Path: p, Paint: Paint{Fill: color, EvenOdd: true}})
		}
	}

	return elements
}

// reach returns a distance from a point beyond which nothing of e lies.
func reach(from box, e extent) float64 {
	return math.Hypot(max(from[0]-e.left, e.right-from[0]), max(from[1]-e.top, e.bottom-from[1]))
}

// axial returns the strip between two positions on the axis, or nil if there is no axis.
func axial(from, to box, e extent) func(t0, t1 float64) Path {
	dx, dy := to[0]-from[0], to[1]-from[1]
	length := math.Hypot(dx, dy)
	if length < 1e-6 {
		return nil
	}

	far := reach(from, e)/length + 1
	return func(t0, t1 float64) Path {
		t0 = max(t0, -far)
		t1 = min(t1, far)
		return box{t0, -far, t1 - t0, 2 * far}.path().Moved(Matrix{dx, dy, -dy, dx, from[0], from[1]})
	}
}

// radial returns the ring between two positions, or nil unless the end's circle contains the
// start's. from and to have x, y and radius.
func radial(from, to box, e extent) func(t0, t1 float64) Path {
	if from[2] < 0 || to[2] <= from[2] || math.Hypot(to[0]-from[0], to[1]-from[1]) > to[2]-from[2] {
		return nil
	}

	circle := func(t float64) Path {
		if math.IsInf(t, -1) {
			return nil
		}

		k := unit(t)
		x := mix(from[0], to[0], k)
		y := mix(from[1], to[1], k)
		r := mix(from[2], to[2], k)
		if t > 1 {
			r += reach(to, e)
		}

		return append(
			Path{{
				Move,
				[]float64{x - r, y},
			}}.arc([]float64{r, r, 0, 0, 1, x + r, y}).arc([]float64{r, r, 0, 0, 1, x - r, y}),
			Segment{Op: Close},
		)
	}

	return func(t0, t1 float64) Path { return append(circle(t0), circle(t1)...) }
}

// pattern repeats a cell over e. It returns nil if that takes too many cells.
func (d *drawing) pattern(p *node, e extent, at place) (elements []Element) {
	cell := box{0, 0, number(p.attr("Width"), 0), number(p.attr("Height"), 0)}
	dx := max(cell[2], number(p.attr("XStep"), 0))
	dy := max(cell[3], number(p.attr("YStep"), 0))
	area := box{e.left, e.top, e.right - e.left, e.bottom - e.top}.path().Moved(at.matrix)
	if p.attr("RelativeTo") == "Page" {
		at.matrix = identity
	}

	at = at.within(readMatrix(p.attr("CTM"), identity))
	back, ok := at.matrix.inverse()
	if cell.empty() || !ok {
		return nil
	}

	e = area.extent(back)
	left := math.Floor(e.left / dx)
	top := math.Floor(e.top / dy)
	columns := math.Ceil(e.right/dx) - left
	rows := math.Ceil(e.bottom/dy) - top
	if !(columns >= 1 && rows >= 1 && columns*rows <= maxCells) {
		return nil
	}

	if reflect := p.attr("ReflectMethod"); reflect != "" && reflect != "Normal" {
		d.omit(plainColor)
	}

	at.params = nil
	at.repeated = true
	for i := 0; i < int(columns*rows) && d.addElement(); i++ {
		here := at.within(shift((left+float64(i%int(columns)))*dx, (top+float64(i/int(columns)))*dy))
		elements = append(elements, &Group{
			Clip:     cell.path().Moved(here.matrix),
			Elements: d.block(d.use(p).one("CellContent"), here),
		})
	}

	return elements
}
