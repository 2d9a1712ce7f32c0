package draw

import (
	"iter"
	"math"
	"strings"
)

// An Op is the kind of a Segment.
type Op byte

// The kinds. Their values are the letters of SVG.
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

// Moved returns a copy of p under m.
func (p Path) Moved(m Matrix) Path {
	to := make(Path, len(p))
	for i, s := range p {
		v := make([]float64, len(s.Points))
		for j := 0; j < len(v); j += 2 {
			v[j], v[j+1] = m.Apply(s.Points[j], s.Points[j+1])
		}

		to[i] = Segment{s.Op, v}
	}

	return to
}

// extent includes the control points.
func (p Path) extent(m Matrix) extent {
	e := nowhere
	for _, s := range p {
		for j := 0; j < len(s.Points); j += 2 {
			e = e.with(m.Apply(s.Points[j], s.Points[j+1]))
		}
	}

	return e
}

// pen returns the current point.
func (p Path) pen() (x, y float64) {
	for i, closed := len(p)-1, false; i >= 0; i-- {
		if s := p[i]; s.Op == Close {
			closed = true
		} else if !closed || s.Op == Move {
			return s.Points[len(s.Points)-2], s.Points[len(s.Points)-1]
		}
	}

	return 0, 0
}

func (p Path) quadratic(v []float64) Path {
	x, y := p.pen()
	return append(p, Segment{
		Curve,
		[]float64{(x + 2*v[0]) / 3, (y + 2*v[1]) / 3, (v[2] + 2*v[0]) / 3, (v[3] + 2*v[1]) / 3, v[2], v[3]},
	})
}

// arc appends an elliptic arc as four curves. v has the radii, the tilt, "large", "clockwise" and
// the end.
func (p Path) arc(v []float64) Path {
	x, y := p.pen()
	rx := math.Abs(v[0])
	ry := math.Abs(v[1])
	tilt := v[2] * math.Pi / 180
	dx, dy := turn(-tilt).Apply((x-v[5])/2, (y-v[6])/2)
	if rx < 1e-9 || ry < 1e-9 || math.Hypot(dx, dy) < 1e-9 {
		return append(p, Segment{Line, v[5:]})
	}

	grow := max(1, math.Hypot(dx/rx, dy/ry))
	rx = rx * grow
	ry = ry * grow
	dx, dy = dx/rx, dy/ry // half the chord, on the unit circle
	k := math.Sqrt(max(0, 1/(dx*dx+dy*dy)-1))
	if (v[3] != 0) == (v[4] != 0) {
		k = -k
	}

	cx := k * dy
	cy := -k * dx
	from := math.Atan2(dy-cy, dx-cx)
	sweep := math.Mod(math.Atan2(-dy-cy, -dx-cx)-from+4*math.Pi, 2*math.Pi)
	if v[4] == 0 {
		sweep -= 2 * math.Pi
	}

	back := shift(cx, cy).Then(scale(rx, ry)).Then(turn(tilt)).Then(shift((x+v[5])/2, (y+v[6])/2))
	t := 4. / 3 * math.Tan(sweep/16)
	sin, cos := math.Sincos(sweep / 4)
	quarter := Path{{Curve, []float64{1, t, cos + t*sin, sin - t*cos, cos, sin}}}
	for i := range 4 {
		p = append(p, quarter.Moved(turn(from+float64(i)*sweep/4).Then(back))...)
	}

	return p
}

// operands gives the count of numbers after each operator of AbbreviatedData (GB/T 33190, 9.3).
// There C closes, and B is the curve.
var operands = map[string]int{"S": 2, "M": 2, "L": 2, "Q": 4, "B": 6, "A": 7, "C": 0}

// steps yields the operators of AbbreviatedData with their numbers. At a fault it yields "" and ends.
func steps(data string) iter.Seq2[string, []float64] {
	return func(yield func(string, []float64) bool) {
		op := ""
		v := []float64(nil)
		for word := range strings.FieldsSeq(data) {
			if count, known := operands[word]; op == "" && known {
				op = word
				v = make([]float64, 0, count)
			} else if x := number(word, math.NaN()); op != "" && !math.IsNaN(x) {
				v = append(v, x)
			} else {
				yield("", nil)
				return
			}

			if len(v) == operands[op] {
				if !yield(op, v) {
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

// path reads the outline of a path object. It returns nil once the page is too large.
func (d *drawing) path(n *node) (p Path) {
	for op, v := range steps(n.one("AbbreviatedData").value()) {
		before := len(p)
		if op != "M" && op != "S" && op != "" && (before == 0 || p[before-1].Op == Close) {
			x, y := p.pen()
			p = append(p, Segment{Move, []float64{x, y}})
		}

		switch op {
		case "S", "M":
			p = append(p, Segment{Move, v})
		case "L":
			p = append(p, Segment{Line, v})
		case "B":
			p = append(p, Segment{Curve, v})
		case "Q":
			p = p.quadratic(v)
		case "A":
			p = p.arc(v)
		case "C":
			p = append(p, Segment{Op: Close})
		default:
			d.omit(brokenPath)
		}

		if !d.addSegments(len(p) - before) {
			return nil
		}
	}

	return p
}
