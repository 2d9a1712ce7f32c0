package photo

import (
	"math"
	"slices"
)

// A grid recovers the positions of modules as a modem recovers its clock. Edges lie on the borders
// of modules, so the squared gradient has a period of one module. Its local phase says where the
// borders are, even on bent paper.
//
// The grid's tables have one cell for each module of the rectified image, including the margin, in
// row-major order.
type grid struct {
	image          grayImage
	modulesPerSide int             // the assumed size of the code
	tableWidth     int             // in cells
	waves          [2]gradientWave // along x and along y
}

// A gradientWave is the part of the squared gradient that has the period of one module.
type gradientWave struct {
	cos, sin []float32 // for each cell
	energy   float64   // the sum of the squared gradient
}

// A drift says for each cell by how many modules the true grid is shifted, along x and along y.
type drift [2][]float32

func newGrid(img grayImage, size int) *grid {
	g := &grid{image: img, modulesPerSide: size, tableWidth: size + 2*marginModules}
	sums := make([][2][pixelsPerModule]int32, g.tableWidth*g.tableWidth) // by axis, and by the position within the cell
	for y := 1; y < img.height; y++ {
		row := img.row(y)
		prevRow := img.row(y - 1)
		cells := sums[y/pixelsPerModule*g.tableWidth:]
		for x := uint(1); x < uint(len(row)); x++ {
			dx := int32(row[x]) - int32(row[x-1])
			dy := int32(row[x]) - int32(prevRow[x])
			cell := &cells[x/pixelsPerModule]
			cell[0][x%pixelsPerModule] += dx * dx
			cell[1][uint(y)%pixelsPerModule] += dy * dy
		}
	}

	for axis := range g.waves {
		w := gradientWave{cos: make([]float32, len(sums)), sin: make([]float32, len(sums)), energy: 1}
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

// estimateDrift returns the drift, smoothed over radius modules. periodicity is the strength of the
// grid's period, from 0 to 1.
func (g *grid) estimateDrift(radius int) (d drift, periodicity float64) {
	smooth := func(table []float32) []float32 { return boxMean(boxMean(table, g.tableWidth, radius), g.tableWidth, 1) }
	for axis, w := range g.waves {
		cos := smooth(w.cos)
		sin := smooth(w.sin)
		phases := make([]float32, len(cos))
		strengths := make([]float32, len(cos))
		for i := range phases {
			phases[i] = float32(math.Atan2(float64(sin[i]), float64(cos[i])) / (2 * math.Pi))
			strengths[i] = float32(math.Sqrt(float64(cos[i]*cos[i] + sin[i]*sin[i])))
			periodicity += float64(strengths[i]) / w.energy / 2
		}

		g.unwrapPhases(phases, strengths)
		d[axis] = phases
	}

	return d, periodicity
}

// cellIndex returns the index of a module in the tables.
func (g *grid) cellIndex(x, y int) int { return (marginModules+y)*g.tableWidth + marginModules + x }

// unwrapPhases adds whole modules to the phases, so that they are continuous. It starts in the top
// left corner. Cells with a weak signal come last, so that glare or a stain cannot mislead the
// cells behind it.
func (g *grid) unwrapPhases(phases, strengths []float32) {
	var queues [16][]int // the strength halves with every second queue
	maxStrength := slices.Max(strengths) + 1
	seen := make([]bool, len(phases))
	queues[0] = []int{g.cellIndex(3, 3)}
	seen[g.cellIndex(3, 3)] = true
	for level := 0; level < len(queues); {
		if len(queues[level]) == 0 {
			level++
			continue
		}

		cell := queues[level][0]
		queues[level] = queues[level][1:]
		column := cell % g.tableWidth
		inBounds := [4]bool{column+1 < g.tableWidth, cell+g.tableWidth < len(phases), column > 0, cell >= g.tableWidth}
		for i, neighbour := range [4]int{cell + 1, cell + g.tableWidth, cell - 1, cell - g.tableWidth} {
			if !inBounds[i] || seen[neighbour] {
				continue
			}

			seen[neighbour] = true
			phases[neighbour] -= float32(math.Round(float64(phases[neighbour] - phases[cell])))
			weakness := float64(maxStrength / (strengths[neighbour] + 1e-3))
			neighbourLevel := min(max(math.Ilogb(weakness*weakness), 0), len(queues)-1)
			queues[neighbourLevel] = append(queues[neighbourLevel], neighbour)
			level = min(level, neighbourLevel)
		}
	}
}

// measureSize returns the number of modules along a side of the code. If the assumed size is wrong,
// the drift that accumulates between the corners equals the error.
func (g *grid) measureSize(d drift) float64 {
	return float64(
		g.modulesPerSide,
	) - float64(
		d[0][g.cellIndex(g.modulesPerSide-4, 3)]+d[1][g.cellIndex(3, g.modulesPerSide-4)],
	)/2
}

// zeroDrift returns the drift of flat paper.
func (g *grid) zeroDrift() drift {
	zeros := make([]float32, g.tableWidth*g.tableWidth)
	return drift{zeros, zeros}
}

// sampleModules returns the shade of each module and of a border one module wide, in (size+2)²
// cells.
func (g *grid) sampleModules(d drift) []float32 {
	shades := make([]float32, 0, (g.modulesPerSide+2)*(g.modulesPerSide+2))
	clamp := func(position float64) int { return min(max(int(position), 0), g.tableWidth-1) }
	for row := range g.modulesPerSide + 2 {
		for column := range g.modulesPerSide + 2 {
			u := float64(column+marginModules) - 0.5
			v := float64(row+marginModules) - 0.5
			x, y := u, v
			for range 2 { // use the drift at the module's actual position
				cell := clamp(y)*g.tableWidth + clamp(x)
				x, y = u+float64(d[0][cell]), v+float64(d[1][cell])
			}

			shades = append(shades, float32(g.image.interpolate(x*pixelsPerModule, y*pixelsPerModule)))
		}
	}

	return shades
}
