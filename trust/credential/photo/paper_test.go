package photo

import (
	"math"

	"rsc.io/qr"
)

const (
	border    = 10  // white modules around the code
	positions = 32  // along a module, for which the blur is tabulated
	desk      = 150 // the shade around the paper
)

// A paper is a code on a white square, as a lens blurs it.
type paper struct {
	size    int                   // modules along the code
	ink     [][]float64           // by row and column, border included: 1 for a dark module
	weights [positions][5]float64 // by position within a module: the share of the five nearest rows or columns
}

// newPaper blurs a code with a Gaussian of this standard deviation, in modules.
func newPaper(code *qr.Code, blur float64) *paper {
	p := &paper{size: code.Size, ink: make([][]float64, code.Size+2*border)}
	for y := range p.ink {
		p.ink[y] = make([]float64, len(p.ink))
		for x := range p.ink[y] {
			if code.Black(x-border, y-border) {
				p.ink[y][x] = 1
			}
		}
	}

	for at := range p.weights {
		for i := range p.weights[at] {
			edge := float64(i-2) - (float64(at)+0.5)/positions
			p.weights[at][i] = (math.Erf((edge+1)/blur/math.Sqrt2) - math.Erf(edge/blur/math.Sqrt2)) / 2
		}
	}

	return p
}

// shade returns the brightness, from 0 to 255, at a point in widths of the code from its middle.
func (p *paper) shade(u, v float64) float64 {
	side := float64(len(p.ink))
	x := u*float64(p.size) + side/2
	y := v*float64(p.size) + side/2
	switch edge := min(x, y, side-x, side-y); {
	case edge < 0:
		return desk
	case edge < border-2:
		return 255
	}

	ink := 0.0
	for i, down := range &p.weights[int(y*positions)%positions] {
		row := p.ink[int(y)+i-2][int(x)-2:]
		for j, across := range &p.weights[int(x*positions)%positions] {
			ink += down * across * row[j]
		}
	}

	return 255 * (1 - ink)
}
