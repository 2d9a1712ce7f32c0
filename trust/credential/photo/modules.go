package photo

import (
	"math"
	"slices"
)

const (
	maxSizesPerFrame = 3    // how many sizes are tried
	minPeriodicity   = 0.03 // below this value, a rectified image shows no grid

	// Smoothing radii, in modules. The small radius follows bent paper, and the large one bridges
	// blurred and damaged areas.
	smallSmoothingRadius = 2
	largeSmoothingRadius = 6
)

// nearestValidSize returns the nearest number of modules that a code can have along a side: 21, 25,
// … 177.
func nearestValidSize(modules float64) int {
	return min(max(4*int(math.Round((modules-17)/4))+17, 21), 177)
}

// readCode returns the text of the code in the frame, or "". It tries the estimated size, then the
// size measured on the grid, then the size second nearest to the estimate.
func (f frame) readCode(src grayImage, charge chargeFunc) string {
	sizes := []int{nearestValidSize(f.estimatedSize)}
	for i := 0; i < min(len(sizes), maxSizesPerFrame); i++ {
		size := sizes[i]
		cellCount := (size + 2*marginModules) * (size + 2*marginModules)
		if !charge(cellCount, rectifyCost+driftCost) {
			break
		}

		g := newGrid(f.rectify(src, size), size)
		d, periodicity := g.estimateDrift(smallSmoothingRadius)
		measuredSize := nearestValidSize(g.measureSize(d))
		if measuredSize == size {
			if text := g.readModules(d, charge); text != "" {
				return text
			}
		}

		if (periodicity > minPeriodicity || i == 0) && charge(cellCount, driftCost) {
			d, _ = g.estimateDrift(largeSmoothingRadius)
			for _, d := range []drift{d, g.zeroDrift()} {
				if text := g.readModules(d, charge); text != "" {
					return text
				}
			}
		}

		sizeDiff := f.estimatedSize - float64(size)
		alternativeSize := nearestValidSize(f.estimatedSize + sizeDiff + math.Copysign(2, sizeDiff))
		for _, nextSize := range []int{measuredSize, alternativeSize} {
			if periodicity > minPeriodicity && !slices.Contains(sizes, nextSize) {
				sizes = append(sizes, nextSize)
			}
		}
	}

	return ""
}

// readModules samples the modules with drift d and returns their text, or "". It compares each
// module with the mean of the surrounding 9 × 9 modules, so the lighting does not matter.
func (g *grid) readModules(d drift, charge chargeFunc) string {
	width := g.modulesPerSide + 2
	if !charge(width*width, sampleCost) {
		return ""
	}

	shades := g.sampleModules(d)
	means := boxMean(shades, width, 4)
	// Blur mixes a module with its four neighbours, and sharpening undoes that.
	for _, sharpening := range []float32{0.6, 0, 2} {
		isDark := func(x, y int) bool {
			i := (y+1)*width + x + 1
			return shades[i]+
				sharpening*(shades[i]-(shades[i-1]+shades[i+1]+shades[i-width]+shades[i+width])/4) < means[i]
		}
		if hasTimingPattern(g.modulesPerSide, isDark) && charge(g.modulesPerSide*g.modulesPerSide, decodeCost) {
			if text := decodeModules(g.modulesPerSide, isDark); text != "" {
				return text
			}
		}
	}

	return ""
}

// hasTimingPattern reports whether at least 60 % of the modules between the corners alternate as
// they should (ISO/IEC 18004, 6.3.5).
func hasTimingPattern(size int, isDark func(x, y int) bool) bool {
	mismatches := 0
	for i := 6; i < size-7; i++ {
		if isDark(i, 6) != (i%2 == 0) {
			mismatches++
		}

		if i > 6 && isDark(6, i) != (i%2 == 0) {
			mismatches++
		}
	}

	return 100*mismatches <= 40*(2*size-27)
}
