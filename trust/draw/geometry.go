package draw

import "math"

// A Matrix {a, b, c, d, e, f} maps x, y to ax + cy + e, bx + dy + f, as in OFD, PDF and SVG.
type Matrix [6]float64

var identity = translation(0, 0)

func translation(x, y float64) Matrix { return Matrix{1, 0, 0, 1, x, y} }

func scaling(x, y float64) Matrix { return Matrix{x, 0, 0, y, 0, 0} }

// rotation returns a rotation matrix. The rotation is clockwise, because y points down.
func rotation(radians float64) Matrix {
	sin, cos := math.Sincos(radians)
	return Matrix{cos, sin, -sin, cos, 0, 0}
}

func parseMatrix(s string, fallback Matrix) Matrix {
	if v := parseNumbers(s, 6); len(v) == 6 {
		return Matrix(v)
	}

	return fallback
}

// Apply transforms a point by m. Coordinates are clamped to ±10⁹, so that nested matrices cannot
// overflow.
func (m Matrix) Apply(x, y float64) (float64, float64) {
	return clampCoordinate(m[0]*x + m[2]*y + m[4]), clampCoordinate(m[1]*x + m[3]*y + m[5])
}

func clampCoordinate(v float64) float64 { return min(1e9, max(-1e9, v)) }

// Then returns the matrix that applies m and then n.
func (m Matrix) Then(n Matrix) (product Matrix) {
	product[4], product[5] = n.Apply(m[4], m[5])
	n[4] = 0
	n[5] = 0
	product[0], product[1] = n.Apply(m[0], m[1])
	product[2], product[3] = n.Apply(m[2], m[3])
	return product
}

// A box is an ST_Box: x, y, width and height.
type box [4]float64

func parseBox(s string) (b box) {
	copy(b[:], parseNumbers(s, 4))
	return b
}

func (b box) isEmpty() bool { return b[2] <= 0 || b[3] <= 0 }

func (b box) originMatrix() Matrix { return translation(b[0], b[1]) }

func (b box) withMargin(margin float64) box {
	return box{b[0] - margin, b[1] - margin, b[2] + 2*margin, b[3] + 2*margin}
}

func (b box) path() Path {
	x, y := b[0]+b[2], b[1]+b[3]
	return Path{
		{Move, b[:2]},
		{Line, []float64{x, b[1]}},
		{Line, []float64{x, y}},
		{Line, []float64{b[0], y}},
		{Op: Close},
	}
}

// An extent is the smallest axis-aligned rectangle around some points.
type extent struct{ left, top, right, bottom float64 }

var emptyExtent = extent{math.Inf(1), math.Inf(1), math.Inf(-1), math.Inf(-1)}

func (e extent) withPoint(x, y float64) extent {
	return extent{min(e.left, x), min(e.top, y), max(e.right, x), max(e.bottom, y)}
}

func (e extent) contains(o extent) bool {
	return e.left <= o.left && e.top <= o.top && o.right <= e.right && o.bottom <= e.bottom
}

func (e extent) overlaps(o extent) bool {
	return e.left < o.right && e.top < o.bottom && o.left < e.right && o.top < e.bottom
}

// inverse returns the matrix that undoes m, or false if m is singular.
func (m Matrix) inverse() (Matrix, bool) {
	det := m[0]*m[3] - m[1]*m[2]
	if math.Abs(det) < 1e-12 {
		return m, false
	}

	return translation(-m[4], -m[5]).Then(Matrix{m[3] / det, -m[1] / det, -m[2] / det, m[0] / det, 0, 0}), true
}
