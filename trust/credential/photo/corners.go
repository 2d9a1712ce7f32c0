package photo

import (
	"math"
	"slices"
)

// A thresholdedImage is an image with a threshold for each block of 8 × 8 pixels.
type thresholdedImage struct {
	grayImage
	thresholds grayImage // one value for each block; pixels below it count as dark
	corners    []corner  // the clearest first
}

// newThresholdedImage sets each threshold a little below the mean of 7 × 7 blocks, so that an even
// surface counts as light despite noise.
func newThresholdedImage(g grayImage) *thresholdedImage {
	img := &thresholdedImage{grayImage: g, thresholds: newGrayImage((g.width+7)/8, (g.height+7)/8)}
	means := make([]float32, len(img.thresholds.pixels))
	for i := range means {
		left := i % img.thresholds.width * 8
		top := i / img.thresholds.width * 8
		sum := 0
		count := 0
		for y := top; y < min(top+8, g.height); y += 2 {
			blockRow := g.row(y)[left:min(left+8, g.width)]
			for _, shade := range blockRow {
				sum += int(shade)
			}

			count += len(blockRow)
		}

		means[i] = float32(sum) / float32(count)
	}

	for i, mean := range boxMean(means, img.thresholds.width, 3) {
		img.thresholds.pixels[i] = byte(max(0, mean*0.97-1))
	}

	return img
}

func (t *thresholdedImage) thresholdAt(x, y int) byte {
	return t.thresholds.pixels[y>>3*t.thresholds.width+x>>3]
}

// A corner is a finder pattern: a dark square of 3 modules, in a light ring and a dark ring
// (ISO/IEC 18004, 6.3.3).
type corner struct {
	centre     point
	moduleSize float64 // in pixels
	score      int     // how often, and how clearly, the scanned rows crossed the corner
}

func (c corner) scaled(factor float64) corner {
	return corner{c.centre * complex(factor, 0), c.moduleSize * factor, c.score}
}

// distanceTo returns the Manhattan distance to p, in pixels.
func (c corner) distanceTo(p point) float64 {
	return math.Abs(real(c.centre-p)) + math.Abs(imag(c.centre-p))
}

// isNear reports whether p is close enough to count as the same corner.
func (c corner) isNear(p point) bool { return c.distanceTo(p) < 3*c.moduleSize }

// runLengths holds the lengths of five consecutive runs of pixels along a line: dark, light, dark,
// light, dark.
type runLengths [5]int

func (r *runLengths) total() int { return r[0] + r[1] + r[2] + r[3] + r[4] }

// matchesCorner reports whether the runs have the ratio 1:1:3:1:1. It measures between edges of the
// same kind, because blur and glare do not change those distances.
func (r *runLengths) matchesCorner() bool {
	total := r.total()

	// The tolerance is half a module plus 0.7 pixels.
	spansModules := func(n, modules int) bool { return max(14*n-2*modules*total, 2*modules*total-14*n) <= total+10 }
	return total >= 7 &&
		r[2] > max(r[0], r[4]) &&
		spansModules(r[0]+r[1], 2) &&
		spansModules(r[1]+r[2], 4) &&
		spansModules(r[2]+r[3], 4) &&
		spansModules(r[3]+r[4], 2)
}

// maxCorners limits the search for corners in one view. A sheet of 600 codes has fewer.
const maxCorners = 2000

// findCorners scans every second row and collects the corners that those rows cross.
func (t *thresholdedImage) findCorners(charge chargeFunc) {
	var corners []corner
	for y := 1; y < t.height && len(corners) <= maxCorners; y += 2 {
		thresholds := t.thresholds.row(y >> 3)
		var r runLengths
		runStart := 0
		isDark := false
		for x, shade := range t.row(y) {
			if shade < thresholds[x>>3] == isDark {
				continue
			}

			r[0], r[1], r[2], r[3], r[4] = r[1], r[2], r[3], r[4], x-runStart
			runStart = x
			isDark = !isDark
			if isDark || r[2] < 3 || !r.matchesCorner() {
				continue
			}

			centreX := x - r[4] - r[3] - (r[2]+1)/2
			c, ok := t.confirmCorner(centreX, y, r.total(), charge)
			if ok && charge(len(corners), compareCost) {
				corners = mergeCorner(corners, c)
			}
		}
	}

	slices.SortStableFunc(corners, func(a, b corner) int { return b.score - a.score })
	t.corners = corners
}

// confirmCorner checks a candidate corner that the row scan found around x, y. The pattern must
// also appear along its column, its middle row and at least one diagonal.
func (t *thresholdedImage) confirmCorner(x, y, width int, charge chargeFunc) (corner, bool) {
	if !charge(4*width, stepCost) {
		return corner{}, false
	}

	offsetY, height, ok := t.crossCheck(x, y, 0, 1, 2*width)
	if !ok || 3*height < width || !charge(6*width+4*height, stepCost) {
		return corner{}, false
	}

	centreY := float64(y) + offsetY
	offsetX, width, ok := t.crossCheck(x, int(centreY), 1, 0, width)
	if !ok {
		return corner{}, false
	}

	c := corner{centre: complex(float64(x)+offsetX, centreY), moduleSize: float64(width+height) / 14, score: 1}
	_, _, fallingDiagonalOK := t.crossCheck(int(real(c.centre)), int(centreY), 1, 1, width+height)
	_, _, risingDiagonalOK := t.crossCheck(int(real(c.centre)), int(centreY), 1, -1, width+height)
	if fallingDiagonalOK && risingDiagonalOK {
		c.score = 3
	}

	return c, fallingDiagonalOK || risingDiagonalOK
}

// crossCheck looks for a corner on the line through x, y in the direction dx, dy, at most maxSteps
// steps each way. It returns the offset of the corner's centre and the corner's length, both in
// steps.
func (t *thresholdedImage) crossCheck(x, y, dx, dy, maxSteps int) (offset float64, length int, ok bool) {
	backRuns, ok := t.measureRuns(x, y, -dx, -dy, maxSteps)
	if !ok {
		return 0, 0, false
	}

	forwardRuns, ok := t.measureRuns(x+dx, y+dy, dx, dy, maxSteps-1)
	r := runLengths{backRuns[2], backRuns[1], backRuns[0] + forwardRuns[0], forwardRuns[1], forwardRuns[2]}
	return float64(2*(forwardRuns[0]-backRuns[0])+forwardRuns[1]-backRuns[1])/4 + 1, r.total(), ok && r.matchesCorner()
}

// measureRuns measures a dark, a light and a dark run from x, y outward. The image's border may end
// the last one.
func (t *thresholdedImage) measureRuns(x, y, dx, dy, maxSteps int) (lengths [3]int, ok bool) {
	run := 0
	for range maxSteps + 1 {
		if x < 0 || y < 0 || x >= t.width || y >= t.height {
			return lengths, run == 2
		}

		if isDark := t.pixels[y*t.width+x] < t.thresholdAt(x, y); isDark == (run == 1) {
			run++
			if run == 3 {
				return lengths, true
			}
		}

		lengths[run]++
		x, y = x+dx, y+dy
	}

	return lengths, false
}

// mergeCorner averages c into the corner that covers it, or else appends it.
func mergeCorner(corners []corner, c corner) []corner {
	for i, existing := range corners {
		if existing.isNear(c.centre) {
			share := float64(c.score) / float64(existing.score+c.score)
			corners[i] = corner{
				existing.centre + (c.centre-existing.centre)*complex(share, 0),
				existing.moduleSize + (c.moduleSize-existing.moduleSize)*share,
				existing.score + c.score,
			}
			return corners
		}
	}

	return append(corners, c)
}
