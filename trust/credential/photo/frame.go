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
	corners [3]corner  // top left, top right, bottom left
	weights [2]float64 // projective, of the last two corners; the first has 1
	modules float64    // along a side of the code; an estimate
	flaw    float64    // 0 for a small, clear code seen from the front
}

func (f frame) scaled(factor float64) frame {
	for i, c := range f.corners {
		f.corners[i] = c.scaled(factor)
	}

	return f
}

// A leg leads from the middle of one corner to that of another. The zero leg joins corners that
// cannot belong together.
type leg struct {
	modules float64    // the distance over the geometric mean of both pitches
	weight  float64    // the root of the ratio of both pitches
	course  complex128 // the logarithm of the vector: of its length, and its angle
	blocked bool       // by another corner
}

// frames returns the frames that the corners can form, the best first.
func (p *plane) frames(corners []corner, pay afford) (all []frame) {
	if n := len(corners); !pay(n*(n-1)/2, legCost) || !pay(n*n*(n+len(p.corners)/2), compareCost) {
		return nil
	}

	for i, legs := range p.legs(corners) {
		for j, right := range legs {
			for k, down := range legs {
				short := min(right.modules, down.modules)
				long := max(right.modules, down.modules)
				if short < 11 || long > min(185, 1.25*short) { // codes have legs of 14 to 170 modules
					continue
				}

				if f, ok := join([3]corner{corners[i], corners[j], corners[k]}, right, down); ok {
					all = append(all, f)
				}
			}
		}
	}

	if !pay(len(all), joinCost) {
		return nil
	}

	slices.SortFunc(all, func(a, b frame) int { return cmp.Compare(a.flaw, b.flaw) })
	return all
}

// join makes a frame if the legs are roughly square to each other.
func join(corners [3]corner, right, down leg) (frame, bool) {
	turn := down.course - right.course
	skew := math.Abs(math.Remainder(imag(turn)-math.Pi/2, 2*math.Pi))
	stretch := math.Abs(real(turn))
	if skew >= 0.9 || stretch >= 1 {
		return frame{}, false
	}

	unequal := math.Abs(math.Log(right.modules / down.modules))
	perspective := math.Abs(math.Log(right.weight)) + math.Abs(math.Log(down.weight))
	faint := 1 / float64(min(corners[0].hits, corners[1].hits, corners[2].hits))
	flaw := 3*unequal + (skew+stretch)/3 + perspective + faint + right.modules/500
	if right.blocked || down.blocked {
		flaw++
	}

	return frame{corners, [2]float64{right.weight, down.weight}, (right.modules+down.modules)/2 + 7, flaw}, true
}

// legs returns the leg from each corner to each other one.
func (p *plane) legs(corners []corner) [][]leg {
	legs := make([][]leg, len(corners))
	for i, a := range corners {
		legs[i] = make([]leg, len(corners))
		for j, b := range corners[:i] {
			line := b.at - a.at
			distance := cmplx.Abs(line)
			if a.module >= 2.2*b.module ||
				b.module >= 2.2*a.module ||
				distance <= 7*a.module ||
				distance >= 220*a.module {
				continue
			}

			direction := line * complex(1/distance, 0)
			from := p.pitch(a, direction)
			to := p.pitch(b, direction)
			if from > 0 && to > 0 {
				modules := distance / math.Sqrt(from*to)
				blocked := slices.ContainsFunc(p.corners, func(c corner) bool { return c.blocks(a, b, direction) })
				legs[i][j] = leg{modules, math.Sqrt(from / to), cmplx.Log(line), blocked}
				legs[j][i] = leg{modules, math.Sqrt(to / from), cmplx.Log(-line), blocked}
			}
		}
	}

	return legs
}

// blocks reports whether c lies between a and b, and is nearly as clear. On a sheet of codes, those
// two then belong to different ones. direction leads from a to b, and has length 1.
func (c corner) blocks(a, b corner, direction point) bool {
	fromA := (c.at - a.at) * cmplx.Conj(direction)
	fromB := (c.at - b.at) * cmplx.Conj(direction)
	between := real(fromA) > 7*c.module && real(fromB) < -7*c.module && math.Abs(imag(fromA)) < 2*c.module
	return between && c.hits >= clearHits && 3*c.hits >= 2*max(a.hits, b.hits)
}

// pitch returns the pixels along a corner's modules in a direction of length 1, or 0 if its rings
// do not show there.
func (p *plane) pitch(c corner, direction point) float64 {
	ahead := p.ringEdges(c, direction)
	behind := p.ringEdges(c, -direction)
	if ahead == 0 || behind == 0 {
		return 0
	}

	return (ahead + behind) / 12 // on each side, the edges are 2.5 and 3.5 modules from the middle
}

// ringEdges returns the sum of the distances from a corner's middle to both edges of its dark ring,
// or 0. Blur moves the two edges in opposite directions, so it leaves the sum alone.
func (p *plane) ringEdges(c corner, direction point) (sum float64) {
	limit := float64(p.limit(int(real(c.at)), int(imag(c.at))))
	step := c.module / 4
	edges := 0
	before := -1.0
	for distance := 0.0; edges < 3; distance += step {
		if distance > 9*c.module {
			return 0
		}

		at := c.at + direction*complex(distance, 0)
		above := float64(p.interpolate(real(at), imag(at))) - limit + 0.5
		if above*before < 0 {
			edges++
			if edges > 1 {
				sum += distance - step*above/(above-before)
			}
		}

		before = above
	}

	return sum
}

// The layout of an upright image.
const (
	perModule = 4 // pixels
	margin    = 5 // modules around the code
)

// upright returns the code seen from the front, as if it had size modules a side.
func (f frame) upright(from gray, size int) gray {
	side := (size + 2*margin) * perModule
	along := make([]float64, side) // 0 in the middle of the first corner, 1 in that of the next
	for i := range along {
		along[i] = ((float64(i)+0.5)/perModule - margin - 3.5) / float64(size-7)
	}

	g := newGray(side, side)
	first := f.corners[0].at
	right := f.corners[1].at
	down := f.corners[2].at
	for y, v := range along {
		row := g.row(y)
		for x, u := range along {
			a := 1 - u - v
			b := f.weights[0] * u
			c := f.weights[1] * v
			scale := 1 / (a + b + c)
			row[x] = from.interpolate(
				(a*real(first)+b*real(right)+c*real(down))*scale,
				(a*imag(first)+b*imag(right)+c*imag(down))*scale,
			)
		}
	}

	return g
}
