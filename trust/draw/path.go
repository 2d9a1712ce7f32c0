package draw

import (
	"iter"
	"math"
	"strings"
)

// An Op is the kind of a Segment.
type Op byte

// The segment kinds. Their values are SVG's path command letters.
const (
	Move  Op = 'M' // one point
	Line  Op = 'L' // one point
	Curve Op = 'C' // a cubic Bézier curve: two control points and the end
	Close Op = 'Z' // no point; only a Move may follow
)

// A Segment is one step of a Path.
type Segment struct {
	Op     Op
	Points []float64 // x, y, x, y …
}

// A Path starts with a Move.
type Path []Segment

// Transform returns a copy of p transformed by m.
func (p Path) Transform(m Matrix) Path {
	result := make(Path, len(p))
	for i, s := range p {
		v := make([]float64, len(s.Points))
		for j := 0; j < len(v); j += 2 {
			v[j], v[j+1] = m.Apply(s.Points[j], s.Points[j+1])
		}

		result[i] = Segment{s.Op, v}
	}

	return result
}

// extent returns the bounding box of p transformed by m, including the control points.
func (p Path) extent(m Matrix) extent {
	e := emptyExtent
	for _, s := range p {
		for j := 0; j < len(s.Points); j += 2 {
			e = e.withPoint(m.Apply(s.Points[j], s.Points[j+1]))
		}
	}

	return e
}

// currentPoint returns the point at which the next segment starts.
func (p Path) currentPoint() (x, y float64) {
	for i, closed := len(p)-1, false; i >= 0; i-- {
		if s := p[i]; s.Op == Close {
			closed = true
		} else if !closed || s.Op == Move {
			return s.Points[len(s.Points)-2], s.Points[len(s.Points)-1]
		}
	}

	return 0, 0
}

func (p Path) appendQuadratic(operands []float64) Path {
	x, y := p.currentPoint()
	return append(p, Segment{
		Curve,
		[]float64{
			(x + 2*operands[0]) / 3,
			(y + 2*operands[1]) / 3,
			(operands[2] + 2*operands[0]) / 3,
			(operands[3] + 2*operands[1]) / 3,
			operands[2],
			operands[3],
		},
	})
}

// appendArc appends an elliptic arc as four curves. operands holds the radii, the tilt, the "large"
// and "clockwise" flags, and the end point.
func (p Path) appendArc(operands []float64) Path {
	x, y := p.currentPoint()
	rx := math.Abs(operands[0])
	ry := math.Abs(operands[1])
	tilt := operands[2] * math.Pi / 180
	dx, dy := rotation(-tilt).Apply((x-operands[5])/2, (y-operands[6])/2)
	if rx < 1e-9 || ry < 1e-9 || math.Hypot(dx, dy) < 1e-9 {
		return append(p, Segment{Line, operands[5:]})
	}

	radiusScale := max(1, math.Hypot(dx/rx, dy/ry))
	rx = rx * radiusScale
	ry = ry * radiusScale
	dx, dy = dx/rx, dy/ry // half the chord, on the unit circle
	k := math.Sqrt(max(0, 1/(dx*dx+dy*dy)-1))
	if (operands[3] != 0) == (operands[4] != 0) {
		k = -k
	}

	cx := k * dy
	cy := -k * dx
	startAngle := math.Atan2(dy-cy, dx-cx)
	sweep := math.Mod(math.Atan2(-dy-cy, -dx-cx)-startAngle+4*math.Pi, 2*math.Pi)
	if operands[4] == 0 {
		sweep -= 2 * math.Pi
	}

	fromUnitCircle := translation(
		cx,
		cy,
	).Then(scaling(rx, ry)).
		Then(rotation(tilt)).
		Then(translation((x+operands[5])/2, (y+operands[6])/2))
	t := 4. / 3 * math.Tan(sweep/16)
	sin, cos := math.Sincos(sweep / 4)
	quarter := Path{{Curve, []float64{1, t, cos + t*sin, sin - t*cos, cos, sin}}}
	for i := range 4 {
		p = append(p, quarter.Transform(rotation(startAngle+float64(i)*sweep/4).Then(fromUnitCircle))...)
	}

	return p
}

// operandCounts gives the number of operands of each operator of AbbreviatedData (GB/T 33190, 9.3).
// In that syntax, C closes the path and B is the cubic curve.
var operandCounts = map[string]int{"S": 2, "M": 2, "L": 2, "Q": 4, "B": 6, "A": 7, "C": 0}

// pathCommands yields the operators of AbbreviatedData with their operands. On malformed input, it
// yields "" and stops.
func pathCommands(data string) iter.Seq2[string, []float64] {
	return func(yield func(string, []float64) bool) {
		op := ""
		operands := []float64(nil)
		for word := range strings.FieldsSeq(data) {
			if count, isOperator := operandCounts[word]; op == "" && isOperator {
				op = word
				operands = make([]float64, 0, count)
			} else if x := parseNumber(word, math.NaN()); op != "" && !math.IsNaN(x) {
				operands = append(operands, x)
			} else {
				yield("", nil)
				return
			}

			if len(operands) == operandCounts[op] {
				if !yield(op, operands) {
					return
				}

				op = ""
			}
		}

		if op != "" {
			yield("", nil)
		}
	}
}

// readPath reads the outline of a path object. It returns nil once the page is too large.
func (r *pageRenderer) readPath(n *xmlNode) (p Path) {
	for op, operands := range pathCommands(n.find("AbbreviatedData").trimmedText()) {
		prevLen := len(p)
		if op != "M" && op != "S" && op != "" && (prevLen == 0 || p[prevLen-1].Op == Close) {
			x, y := p.currentPoint()
			p = append(p, Segment{Move, []float64{x, y}})
		}

		switch op {
		case "S", "M":
			p = append(p, Segment{Move, operands})
		case "L":
			p = append(p, Segment{Line, operands})
		case "B":
			p = append(p, Segment{Curve, operands})
		case "Q":
			p = p.appendQuadratic(operands)
		case "A":
			p = p.appendArc(operands)
		case "C":
			p = append(p, Segment{Op: Close})
		default:
			r.recordOmission(omissionBrokenPath)
		}

		if !r.chargeSegments(len(p) - prevLen) {
			return nil
		}
	}

	return p
}
