package photo

import (
	"math"
	"slices"
)

// A grid recovers the positions of modules as a modem recovers its clock. Edges lie on the borders
// of modules, so the squared gradient has a period of one module. Its local phase says where the
// borders are, also on bent paper.
//
// Its tables have one cell for each module of the upright image, margin included, in row-major order.
type grid struct {
	upright gray
	size    int     // modules along the code, as assumed
	side    int     // cells along a table
	waves   [2]wave // along x and along y
}

// A wave is the part of the squared gradient that has the period of one module.
type wave struct {
	cos, sin []float32 // for each cell
	energy   float64   // the whole squared gradient
}

// A drift says for each cell by how many modules the true grid is shifted, along x and along y.
type drift [2][]float32

func newGrid(upright gray, size int) *grid {
	g := &grid{upright: upright, size: size, side: size + 2*margin}
	sums := make([][2][perModule]int32, g.side*g.side) // by axis, and by the position within the cell
	for y := 1; y < upright.height; y++ {
		row := upright.row(y)
		above := upright.row(y - 1)
		cells := sums[y/perModule*g.side:]
		for x := uint(1); x < uint(len(row)); x++ {
			dx := int32(row[x]) - int32(row[x-1])
			dy := int32(row[x]) - int32(above[x])
			cell := &cells[x/perModule]
			cell[0][x%perModule] += dx * dx
			cell[1][uint(y)%perModule] += dy * dy
		}
	}

	for axis := range g.waves {
		w := wave{cos: make([]float32, len(sums)), sin: make([]float32, len(sums)), energy: 1}
		for i := range sums {
			s := &sums[i][axis]
			w.cos[i] = float32(s[0] - s[2])
			w.sin[i] = float32(s[1] - s[3])
			w.energy += float64(s[0] + s[1] + s[2] + s[3])
		}

		g.waves[axis] = w
	}

	return g
}

// follow returns the drift, smoothed over radius modules. tone is the strength of the grid's
// period, from 0 to 1.
func (g *grid) follow(radius int) (d drift, tone float64) {
	smooth := func(table []float32) []float32 { return boxMean(boxMean(table, g.side, radius), g.side, 1) }
	for axis, w := range g.waves {
		cos := smooth(w.cos)
		sin := smooth(w.sin)
		phases := make([]float32, len(cos))
		strengths := make([]float32, len(cos))
		for i := range phases {
			phases[i] = float32(math.Atan2(float64(sin[i]), float64(cos[i])) / (2 * math.Pi))
			strengths[i] = float32(math.Sqrt(float64(cos[i]*cos[i] + sin[i]*sin[i])))
			tone += float64(strengths[i]) / w.energy / 2
		}

		g.unwrap(phases, strengths)
		d[axis] = phases
	}

	return d, tone
}

// cell returns the index of a module in the tables.
func (g *grid) cell(x, y int) int { return (margin+y)*g.side + margin + x }

// unwrap adds whole modules to the phases, so that they are continuous. It starts in the top left
// corner. Cells with a weak tone come last, so that glare or a stain cannot mislead the cells
// behind it.
func (g *grid) unwrap(phases, strengths []float32) {
	var queues [16][]int // the strength halves with every second queue
	strongest := slices.Max(strengths) + 1
	seen := make([]bool, len(phases))
	queues[0] = []int{g.cell(3, 3)}
	seen[g.cell(3, 3)] = true
	for level := 0; level < len(queues); {
		if len(queues[level]) == 0 {
			level++
			continue
		}

		at := queues[level][0]
		queues[level] = queues[level][1:]
		column := at % g.side
		inside := [4]bool{column+1 < g.side, at+g.side < len(phases), column > 0, at >= g.side}
		for i, next := range [4]int{at + 1, at + g.side, at - 1, at - g.side} {
			if !inside[i] || seen[next] {
				continue
			}

			seen[next] = true
			phases[next] -= float32(math.Round(float64(phases[next] - phases[at])))
			weakness := float64(strongest / (strengths[next] + 1e-3))
			to := min(max(math.Ilogb(weakness*weakness), 0), len(queues)-1)
			queues[to] = append(queues[to], next)
			level = min(level, to)
		}
	}
}

// count returns the modules along the code. If the assumed size is wrong, the drift adds up to the
// difference between the corners.
func (g *grid) count(d drift) float64 {
	return float64(g.size) - float64(d[0][g.cell(g.size-4, 3)]+d[1][g.cell(3, g.size-4)])/2
}

// still returns the drift of flat paper.
func (g *grid) still() drift {
	none := make([]float32, g.side*g.side)
	return drift{none, none}
}

// sample returns the shade of each module and of a border of one, in (size+2)² cells.
func (g *grid) sample(d drift) []float32 {
	shades := make([]float32, 0, (g.size+2)*(g.size+2))
	within := func(position float64) int { return min(max(int(position), 0), g.side-1) }
	for row := range g.size + 2 {
		for column := range g.size + 2 {
			u := float64(column+margin) - 0.5
			v := float64(row+margin) - 0.5
			x, y := u, v
			for range 2 { // the drift that counts is the one where the module really is
				at := within(y)*g.side + within(x)
				x, y = u+float64(d[0][at]), v+float64(d[1][at])
			}

			shades = append(shades, float32(g.upright.interpolate(x*perModule, y*perModule)))
		}
	}

	return shades
}
