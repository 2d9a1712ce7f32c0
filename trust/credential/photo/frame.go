package photo

import (
	"cmp"
	"math"
	"math/cmplx"
	"slices"
)

// A frame is three corners that may belong to one code. With its weights it determines a projective
// map, so it needs neither a fourth corner nor an alignment pattern.
type frame struct {
	corners       [3]corner  // top left, top right, bottom left
	weights       [2]float64 // projective weights of the last two corners; the first has weight 1
	estimatedSize float64    // modules along a side of the code
	penalty       float64    // 0 for a small, clear code seen from the front
}

func (f frame) scaled(factor float64) frame {
	for i, c := range f.corners {
		f.corners[i] = c.scaled(factor)
	}

	return f
}

// A leg is the line between the centres of two corners. The zero value means that the corners
// cannot belong to the same code.
type leg struct {
	lengthInModules float64    // the distance divided by the geometric mean of the two corners' pitches
	weight          float64    // the square root of the ratio of the two pitches
	logVector       complex128 // the real part is the logarithm of the length, the imaginary part the angle
	isBlocked       bool       // a third corner lies in between
}

// findFrames returns the frames that the corners can form, the best first.
func (t *thresholdedImage) findFrames(corners []corner, charge chargeFunc) (frames []frame) {
	if n := len(corners); !charge(n*(n-1)/2, legCost) || !charge(n*n*(n+len(t.corners)/2), compareCost) {
		return nil
	}

	for i, legs := range t.measureLegs(corners) {
		for j, rightLeg := range legs {
			for k, downLeg := range legs {
				shorterLength := min(rightLeg.lengthInModules, downLeg.lengthInModules)
				longerLength := max(rightLeg.lengthInModules, downLeg.lengthInModules)
				// codes have legs of 14 to 170 modules
				if shorterLength < 11 || longerLength > min(185, 1.25*shorterLength) {
					continue
				}

				if f, ok := newFrame([3]corner{corners[i], corners[j], corners[k]}, rightLeg, downLeg); ok {
					frames = append(frames, f)
				}
			}
		}
	}

	if !charge(len(frames), joinCost) {
		return nil
	}

	slices.SortFunc(frames, func(a, b frame) int { return cmp.Compare(a.penalty, b.penalty) })
	return frames
}

// newFrame makes a frame if the legs are roughly perpendicular.
func newFrame(corners [3]corner, rightLeg, downLeg leg) (frame, bool) {
	logRatio := downLeg.logVector - rightLeg.logVector
	skew := math.Abs(math.Remainder(imag(logRatio)-math.Pi/2, 2*math.Pi))
	stretch := math.Abs(real(logRatio))
	if skew >= 0.9 || stretch >= 1 {
		return frame{}, false
	}

	imbalance := math.Abs(math.Log(rightLeg.lengthInModules / downLeg.lengthInModules))
	perspective := math.Abs(math.Log(rightLeg.weight)) + math.Abs(math.Log(downLeg.weight))
	faintness := 1 / float64(min(corners[0].score, corners[1].score, corners[2].score))
	penalty := 3*imbalance + (skew+stretch)/3 + perspective + faintness + rightLeg.lengthInModules/500
	if rightLeg.isBlocked || downLeg.isBlocked {
		penalty++
	}

	return frame{
		corners,
		[2]float64{rightLeg.weight, downLeg.weight},
		(rightLeg.lengthInModules+downLeg.lengthInModules)/2 + 7,
		penalty,
	}, true
}

// measureLegs returns the leg from each corner to every other corner.
func (t *thresholdedImage) measureLegs(corners []corner) [][]leg {
	legs := make([][]leg, len(corners))
	for i, a := range corners {
		legs[i] = make([]leg, len(corners))
		for j, b := range corners[:i] {
			line := b.centre - a.centre
			distance := cmplx.Abs(line)
			if a.moduleSize >= 2.2*b.moduleSize ||
				b.moduleSize >= 2.2*a.moduleSize ||
				distance <= 7*a.moduleSize ||
				distance >= 220*a.moduleSize {
				continue
			}

			direction := line * complex(1/distance, 0)
			pitchA := t.modulePitch(a, direction)
			pitchB := t.modulePitch(b, direction)
			if pitchA > 0 && pitchB > 0 {
				lengthInModules := distance / math.Sqrt(pitchA*pitchB)
				isBlocked := slices.ContainsFunc(
					t.corners,
					func(c corner) bool { return c.liesBetween(a, b, direction) },
				)
				legs[i][j] = leg{lengthInModules, math.Sqrt(pitchA / pitchB), cmplx.Log(line), isBlocked}
				legs[j][i] = leg{lengthInModules, math.Sqrt(pitchB / pitchA), cmplx.Log(-line), isBlocked}
			}
		}
	}

	return legs
}

// liesBetween reports whether c lies between a and b, and is nearly as clear as they are. On a
// sheet of codes, a and b then belong to different codes. direction is the unit vector from a to b.
func (c corner) liesBetween(a, b corner, direction point) bool {
	fromA := (c.centre - a.centre) * cmplx.Conj(direction)
	fromB := (c.centre - b.centre) * cmplx.Conj(direction)
	isBetween := real(fromA) > 7*c.moduleSize && real(fromB) < -7*c.moduleSize && math.Abs(imag(fromA)) < 2*c.moduleSize
	return isBetween && c.score >= clearCornerScore && 3*c.score >= 2*max(a.score, b.score)
}

// modulePitch returns the size in pixels of a corner's modules along the unit vector direction, or
// 0 if the corner's rings are not visible in that direction.
func (t *thresholdedImage) modulePitch(c corner, direction point) float64 {
	forwardSum := t.sumRingEdges(c, direction)
	backwardSum := t.sumRingEdges(c, -direction)
	if forwardSum == 0 || backwardSum == 0 {
		return 0
	}

	return (forwardSum + backwardSum) / 12 // on each side, the edges are 2.5 and 3.5 modules from the centre
}

// sumRingEdges returns the sum of the distances from a corner's centre to both edges of its dark
// ring, or 0. Blur moves the two edges in opposite directions, so it does not change the sum.
func (t *thresholdedImage) sumRingEdges(c corner, direction point) (sum float64) {
	threshold := float64(t.thresholdAt(int(real(c.centre)), int(imag(c.centre))))
	step := c.moduleSize / 4
	edgeCount := 0
	prevLevel := -1.0
	for distance := 0.0; edgeCount < 3; distance += step {
		if distance > 9*c.moduleSize {
			return 0
		}

		pos := c.centre + direction*complex(distance, 0)
		level := float64(t.interpolate(real(pos), imag(pos))) - threshold + 0.5
		if level*prevLevel < 0 {
			edgeCount++
			if edgeCount > 1 {
				sum += distance - step*level/(level-prevLevel)
			}
		}

		prevLevel = level
	}

	return sum
}

// The layout of a rectified image.
const (
	pixelsPerModule = 4
	marginModules   = 5 // modules around the code
)

// rectify returns an image of the code as seen from the front, assuming that it has size modules on
// each side.
func (f frame) rectify(src grayImage, size int) grayImage {
	side := (size + 2*marginModules) * pixelsPerModule
	coords := make([]float64, side) // 0 at the centre of the first corner, 1 at the centre of the next
	for i := range coords {
		coords[i] = ((float64(i)+0.5)/pixelsPerModule - marginModules - 3.5) / float64(size-7)
	}

	dst := newGrayImage(side, side)
	topLeft := f.corners[0].centre
	topRight := f.corners[1].centre
	bottomLeft := f.corners[2].centre
	for y, v := range coords {
		row := dst.row(y)
		for x, u := range coords {
			a := 1 - u - v
			b := f.weights[0] * u
			c := f.weights[1] * v
			scale := 1 / (a + b + c)
			row[x] = src.interpolate(
				(a*real(topLeft)+b*real(topRight)+c*real(bottomLeft))*scale,
				(a*imag(topLeft)+b*imag(topRight)+c*imag(bottomLeft))*scale,
			)
		}
	}

	return dst
}
