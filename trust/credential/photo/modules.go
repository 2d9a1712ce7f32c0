package photo

import (
	"math"
	"slices"
)

const (
	maxSizes = 3    // that are tried for one frame
	minTone  = 0.03 // below it, an upright image shows no grid

	// Radii of smoothing, in modules. The supple grid follows bent paper, and the stiff one bridges
	// blur and damage.
	supple = 2
	stiff  = 6
)

// nearestSize returns the nearest number of modules that a code can have along a side: 21, 25, … 177.
func nearestSize(modules float64) int { return min(max(4*int(math.Round((modules-17)/4))+17, 21), 177) }

// read returns the text of the code in the frame, or "". It tries the estimated size, then the size
// that the grid counts, then the second nearest to the estimate.
func (f frame) read(from gray, pay afford) string {
	sizes := []int{nearestSize(f.modules)}
	for i := 0; i < min(len(sizes), maxSizes); i++ {
		size := sizes[i]
		cells := (size + 2*margin) * (size + 2*margin)
		if !pay(cells, uprightCost+followCost) {
			break
		}

		g := newGrid(f.upright(from, size), size)
		d, tone := g.follow(supple)
		counted := nearestSize(g.count(d))
		if counted == size {
			if text := g.read(d, pay); text != "" {
				return text
			}
		}

		if (tone > minTone || i == 0) && pay(cells, followCost) {
			d, _ = g.follow(stiff)
			for _, d := range []drift{d, g.still()} {
				if text := g.read(d, pay); text != "" {
					return text
				}
			}
		}

		beyond := f.modules - float64(size)
		for _, next := range []int{counted, nearestSize(f.modules + beyond + math.Copysign(2, beyond))} {
			if tone > minTone && !slices.Contains(sizes, next) {
				sizes = append(sizes, next)
			}
		}
	}

	return ""
}

// read returns the text of the modules at a drift, or "". It compares each module with the mean of
// 9 × 9, whatever the light.
func (g *grid) read(d drift, pay afford) string {
	width := g.size + 2
	if !pay(width*width, sampleCost) {
		return ""
	}

	shades := g.sample(d)
	means := boxMean(shades, width, 4)
	for _, sharpening := range []float32{0.6, 0, 2} { // blur mixes a module with its four neighbours, which this undoes
		dark := func(x, y int) bool {
			i := (y+1)*width + x + 1
			return shades[i]+
				sharpening*(shades[i]-(shades[i-1]+shades[i+1]+shades[i-width]+shades[i+width])/4) < means[i]
		}
		if hasTiming(g.size, dark) && pay(g.size*g.size, decodeCost) {
			if text := decodeModules(g.size, dark); text != "" {
				return text
			}
		}
	}

	return ""
}

// hasTiming reports whether at least 60 % of the modules between the corners alternate as they
// should (ISO/IEC 18004, 6.3.5).
func hasTiming(size int, dark func(x, y int) bool) bool {
	wrong := 0
	for i := 6; i < size-7; i++ {
		if dark(i, 6) != (i%2 == 0) {
			wrong++
		}

		if i > 6 && dark(6, i) != (i%2 == 0) {
			wrong++
		}
	}

	return 100*wrong <= 40*(2*size-27)
}
