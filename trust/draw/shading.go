package draw

import (
	"math"
	"slices"
)

const (
	maxBands        = 32  // solid colours that approximate one gradient
	maxPatternCells = 400 // in one shape
)

// A colorStop is a colour of a gradient at a position from 0 to 1.
type colorStop struct {
	position float64
	color    Color
}

type colorStops []colorStop

// readColorStops returns the colours of a gradient, or nil if it has none.
func (r *pageRenderer) readColorStops(gradient *xmlNode) (stops colorStops) {
	segments := gradient.findAll("Segment")
	for i, s := range segments {
		defaultPosition := float64(i) / float64(max(1, len(segments)-1))
		stops = append(
			stops,
			colorStop{
				clampUnit(parseNumber(s.attr("Position"), defaultPosition)),
				r.readColor(s.find("Color"), Color{}),
			},
		)
	}

	return stops
}

func (s colorStops) colorAt(t float64) Color {
	i := slices.IndexFunc(s, func(s colorStop) bool { return s.position > t })
	switch i {
	case -1:
		return s[len(s)-1].color
	case 0:
		return s[0].color
	}

	a := s[i-1].color
	b := s[i].color
	k := (t - s[i-1].position) / (s[i].position - s[i-1].position)
	return Color{lerp(a.R, b.R, k), lerp(a.G, b.G, k), lerp(a.B, b.B, k), lerp(a.A, b.A, k)}
}

func lerp(a, b, k float64) float64 { return a + (b-a)*k }

// drawShading returns elements that paint bounds with the gradient or pattern of a CT_Color (GB/T
// 33190, 8.3). The caller clips them. It returns nil for a solid colour and for anything that it
// cannot draw.
func (r *pageRenderer) drawShading(colorNode *xmlNode, bounds extent, state drawState) []Element {
	if r.elementCount > maxElements/2 || r.segmentCount > maxSegments/2 { // reserve the rest for the page's content
		return nil
	}

	state.alpha *= colorNode.opacity()
	if pattern := colorNode.find("Pattern"); pattern != nil {
		return r.drawPattern(pattern, bounds, state)
	}

	gradient := colorNode.find("*")
	stops := r.readColorStops(gradient)
	if stops == nil {
		return nil
	}

	start := parseBox(gradient.attr("StartPoint"))
	end := parseBox(gradient.attr("EndPoint"))
	var bandPath func(t0, t1 float64) Path
	switch gradient.name {
	case "AxialShd":
		bandPath = axialBands(start, end, bounds)
	case "RadialShd":
		start[2] = parseNumber(gradient.attr("StartRadius"), 0)
		end[2] = parseNumber(gradient.attr("EndRadius"), 0)
		bandPath = radialBands(start, end, bounds)
	}

	if bandPath == nil {
		return nil
	}

	mapping := gradient.attr("MapType")
	isDirect := mapping == "" || mapping == "Direct"
	if !isDirect || parseNumber(gradient.attr("Eccentricity"), 0) != 0 {
		r.recordOmission(omissionColor)
	}

	// A band is about half a millimetre wide.
	bandCount := int(
		min(maxBands, max(4, 2*maxDistance(box{bounds.left, bounds.top}, bounds)*scaleFactor(state.matrix))),
	)
	return r.drawBands(bandPath, stops, bandCount, int(parseNumber(gradient.attr("Extend"), 0)), state)
}

// drawBands paints a gradient as bands of solid colour. Bit 0 of extendFlags continues it before
// its start, and bit 1 beyond its end.
func (r *pageRenderer) drawBands(
	bandPath func(t0, t1 float64) Path,
	stops colorStops,
	bandCount, extendFlags int,
	state drawState,
) (elements []Element) {
	var edges []float64
	for i := 0; i <= bandCount; i++ {
		edges = append(edges, float64(i)/float64(bandCount))
	}

	if extendFlags&1 != 0 {
		edges = slices.Insert(edges, 0, math.Inf(-1))
	}

	if extendFlags&2 != 0 {
		edges = append(edges, math.Inf(1))
	}

	for i := 0; i+1 < len(edges) && r.chargeElement(); i++ {
		color := stops.colorAt((edges[i] + edges[i+1]) / 2)
		end := edges[i+1]
		if color.A *= state.alpha; color.A == 1 { // the next band covers the overlap; without it, viewers show seams
			end = edges[min(i+2, len(edges)-1)]
		}

		if p := bandPath(edges[i], end); r.chargeSegments(len(p)) {
			elements = append(elements, &Shape{Matrix: state.matrix, Path: p, Paint: Paint{Fill: color, EvenOdd: true}})
		}
	}

	return elements
}

// maxDistance returns an upper bound on the distance from origin to any point of e.
func maxDistance(origin box, e extent) float64 {
	return math.Hypot(max(origin[0]-e.left, e.right-origin[0]), max(origin[1]-e.top, e.bottom-origin[1]))
}

// axialBands returns a function that gives the strip between two positions on the axis, or nil if
// there is no axis.
func axialBands(start, end box, bounds extent) func(t0, t1 float64) Path {
	dx, dy := end[0]-start[0], end[1]-start[1]
	length := math.Hypot(dx, dy)
	if length < 1e-6 {
		return nil
	}

	limit := maxDistance(start, bounds)/length + 1
	return func(t0, t1 float64) Path {
		t0 = max(t0, -limit)
		t1 = min(t1, limit)
		return box{t0, -limit, t1 - t0, 2 * limit}.path().Transform(Matrix{dx, dy, -dy, dx, start[0], start[1]})
	}
}

// radialBands returns a function that gives the ring between two positions, or nil unless the end
// circle contains the start circle. start and end each hold x, y and a radius.
func radialBands(start, end box, bounds extent) func(t0, t1 float64) Path {
	if start[2] < 0 || end[2] <= start[2] || math.Hypot(end[0]-start[0], end[1]-start[1]) > end[2]-start[2] {
		return nil
	}

	circle := func(t float64) Path {
		if math.IsInf(t, -1) {
			return nil
		}

		k := clampUnit(t)
		x := lerp(start[0], end[0], k)
		y := lerp(start[1], end[1], k)
		r := lerp(start[2], end[2], k)
		if t > 1 {
			r += maxDistance(end, bounds)
		}

		return append(
			Path{{
				Move,
				[]float64{x - r, y},
			}}.appendArc([]float64{r, r, 0, 0, 1, x + r, y}).appendArc([]float64{r, r, 0, 0, 1, x - r, y}),
			Segment{Op: Close},
		)
	}

	return func(t0, t1 float64) Path { return append(circle(t0), circle(t1)...) }
}

// drawPattern repeats a cell over bounds. It returns nil if that takes too many cells.
func (r *pageRenderer) drawPattern(pattern *xmlNode, bounds extent, state drawState) (elements []Element) {
	cell := box{0, 0, parseNumber(pattern.attr("Width"), 0), parseNumber(pattern.attr("Height"), 0)}
	stepX := max(cell[2], parseNumber(pattern.attr("XStep"), 0))
	stepY := max(cell[3], parseNumber(pattern.attr("YStep"), 0))
	area := box{
		bounds.left,
		bounds.top,
		bounds.right - bounds.left,
		bounds.bottom - bounds.top,
	}.path().
		Transform(state.matrix)
	if pattern.attr("RelativeTo") == "Page" {
		state.matrix = identity
	}

	state = state.withTransform(parseMatrix(pattern.attr("CTM"), identity))
	pageToPattern, ok := state.matrix.inverse()
	if cell.isEmpty() || !ok {
		return nil
	}

	bounds = area.extent(pageToPattern)
	firstColumn := math.Floor(bounds.left / stepX)
	firstRow := math.Floor(bounds.top / stepY)
	columns := math.Ceil(bounds.right/stepX) - firstColumn
	rows := math.Ceil(bounds.bottom/stepY) - firstRow
	if !(columns >= 1 && rows >= 1 && columns*rows <= maxPatternCells) {
		return nil
	}

	if reflect := pattern.attr("ReflectMethod"); reflect != "" && reflect != "Normal" {
		r.recordOmission(omissionColor)
	}

	state.drawParams = nil
	state.inPattern = true
	for i := 0; i < int(columns*rows) && r.chargeElement(); i++ {
		cellState := state.withTransform(
			translation((firstColumn+float64(i%int(columns)))*stepX, (firstRow+float64(i/int(columns)))*stepY),
		)
		elements = append(elements, &Group{
			Clip:     cell.path().Transform(cellState.matrix),
			Elements: r.drawBlock(r.chargeNode(pattern).find("CellContent"), cellState),
		})
	}

	return elements
}
