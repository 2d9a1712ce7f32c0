package photo

import (
	"math"
	"slices"
)

// A plane is an image with a threshold for each block of 8 × 8 pixels.
type plane struct {
	gray
	limits  gray     // one pixel for each block; darker pixels are dark
	corners []corner // the clearest first
}

// newPlane sets each threshold a little below the mean of 7 × 7 blocks, so that an even surface is
// light in spite of noise.
func newPlane(g gray) *plane {
	p := &plane{gray: g, limits: newGray((g.width+7)/8, (g.height+7)/8)}
	means := make([]float32, len(p.limits.pixels))
	for i := range means {
		left := i % p.limits.width * 8
		top := i / p.limits.width * 8
		sum := 0
		n := 0
		for y := top; y < min(top+8, g.height); y += 2 {
			part := g.row(y)[left:min(left+8, g.width)]
			for _, shade := range part {
				sum += int(shade)
			}

			n += len(part)
		}

		means[i] = float32(sum) / float32(n)
	}

	for i, mean := range boxMean(means, p.limits.width, 3) {
		p.limits.pixels[i] = byte(max(0, mean*0.97-1))
	}

	return p
}

func (p *plane) limit(x, y int) byte { return p.limits.pixels[y>>3*p.limits.width+x>>3] }

// A corner is a finder pattern: a dark square of 3 modules, in a light ring and a dark ring
// (ISO/IEC 18004, 6.3.3).
type corner struct {
	at     point   // the middle
	module float64 // pixels along a module
	hits   int     // how often, and how clearly, rows met it
}

func (c corner) scaled(factor float64) corner {
	return corner{c.at * complex(factor, 0), c.module * factor, c.hits}
}

// distance returns the pixels to a point, along rows and columns.
func (c corner) distance(to point) float64 { return math.Abs(real(c.at-to)) + math.Abs(imag(c.at-to)) }

// covers reports whether a point is so near that it stands for the same corner.
func (c corner) covers(at point) bool { return c.distance(at) < 3*c.module }

// runs are the lengths of five stretches along a line: dark, light, dark, light, dark.
type runs [5]int

func (r *runs) length() int { return r[0] + r[1] + r[2] + r[3] + r[4] }

// crossCorner compares the runs with 1:1:3:1:1. It measures from edge to like edge, which blur and
// glare do not change.
func (r *runs) crossCorner() bool {
	all := r.length()

	// half a module and 0.7 pixels
	near := func(n, modules int) bool { return max(14*n-2*modules*all, 2*modules*all-14*n) <= all+10 }
	return all >= 7 &&
		r[2] > max(r[0], r[4]) &&
		near(r[0]+r[1], 2) &&
		near(r[1]+r[2], 4) &&
		near(r[2]+r[3], 4) &&
		near(r[3]+r[4], 2)
}

// maxCorners ends the search for corners in one view. A sheet of 600 codes has fewer.
const maxCorners = 2000

// findCorners collects the corners that every other row crosses.
func (p *plane) findCorners(pay afford) {
	var found []corner
	for y := 1; y < p.height && len(found) <= maxCorners; y += 2 {
		limits := p.limits.row(y >> 3)
		var r runs
		start := 0
		dark := false
		for x, shade := range p.row(y) {
			if shade < limits[x>>3] == dark {
				continue
			}

			r[0], r[1], r[2], r[3], r[4] = r[1], r[2], r[3], r[4], x-start
			start = x
			dark = !dark
			if dark || r[2] < 3 || !r.crossCorner() {
				continue
			}

			if c, ok := p.confirm(x-r[4]-r[3]-(r[2]+1)/2, y, r.length(), pay); ok && pay(len(found), compareCost) {
				found = merge(found, c)
			}
		}
	}

	slices.SortStableFunc(found, func(a, b corner) int { return b.hits - a.hits })
	p.corners = found
}

// confirm checks a corner that a row shows around x, y: along its column, its middle row and at
// least one diagonal.
func (p *plane) confirm(x, y, width int, pay afford) (corner, bool) {
	if !pay(4*width, stepCost) {
		return corner{}, false
	}

	down, height, ok := p.cross(x, y, 0, 1, 2*width)
	if !ok || 3*height < width || !pay(6*width+4*height, stepCost) {
		return corner{}, false
	}

	middleY := float64(y) + down
	right, width, ok := p.cross(x, int(middleY), 1, 0, width)
	if !ok {
		return corner{}, false
	}

	c := corner{at: complex(float64(x)+right, middleY), module: float64(width+height) / 14, hits: 1}
	_, _, falling := p.cross(int(real(c.at)), int(middleY), 1, 1, width+height)
	_, _, rising := p.cross(int(real(c.at)), int(middleY), 1, -1, width+height)
	if falling && rising {
		c.hits = 3
	}

	return c, falling || rising
}

// cross looks for a corner on the line through x, y in the direction dx, dy, at most reach steps
// each way. It returns the offset of the corner's middle and its length, both in steps.
func (p *plane) cross(x, y, dx, dy, reach int) (offset float64, length int, ok bool) {
	before, ok := p.rings(x, y, -dx, -dy, reach)
	if !ok {
		return 0, 0, false
	}

	after, ok := p.rings(x+dx, y+dy, dx, dy, reach-1)
	r := runs{before[2], before[1], before[0] + after[0], after[1], after[2]}
	return float64(2*(after[0]-before[0])+after[1]-before[1])/4 + 1, r.length(), ok && r.crossCorner()
}

// rings measures a dark, a light and a dark run from x, y outward. The image's border may end the
// last one.
func (p *plane) rings(x, y, dx, dy, reach int) (lengths [3]int, ok bool) {
	run := 0
	for range reach + 1 {
		if x < 0 || y < 0 || x >= p.width || y >= p.height {
			return lengths, run == 2
		}

		if dark := p.pixels[y*p.width+x] < p.limit(x, y); dark == (run == 1) {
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

// merge averages c into the corner that covers it, or else appends it.
func merge(found []corner, c corner) []corner {
	for i, f := range found {
		if f.covers(c.at) {
			share := float64(c.hits) / float64(f.hits+c.hits)
			found[i] = corner{
				f.at + (c.at-f.at)*complex(share, 0),
				f.module + (c.module-f.module)*share,
				f.hits + c.hits,
			}
			return found
		}
	}

	return append(found, c)
}
