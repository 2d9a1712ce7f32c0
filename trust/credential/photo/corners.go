package photo

import (
	"cmp"
	"math"
	"slices"

	"github.com/makiuchi-d/gozxing"
	"github.com/makiuchi-d/gozxing/qrcode/detector"

	"github.com/hutong-project/hutong/trust/budget"
)

// maxCorners bounds what looks like the corner of a code: finding three that belong together takes time in the third power of
// how many there are. A code has three, and hardly ever more than a dozen by accident.
const maxCorners = 96

// rowStep is how many rows lie between two that are searched. The heart of a corner has three modules.
const rowStep = 3

// findCorners looks for the corners of codes: dark, light, dark, light, dark in the ratio 1:1:3:1:1, in rows, columns and
// diagonals. It goes through the rows as the library's own search does, which cannot be stopped, and looks along whole columns wherever
// a row fits: minutes for a picture of stripes. The error is the budget's, or errCrowded.
func findCorners(matrix *gozxing.BitMatrix, b *budget.Budget) (*detector.FinderPatternFinder, error) {
	finder := detector.NewFinderPatternFinder(matrix, nil)
	width := matrix.GetWidth()
	for y := rowStep - 1; y < matrix.GetHeight(); y += rowStep {
		if err := b.Take(width, 2*budget.Look); err != nil {
			return nil, err
		}
		runs := make([]int, 5) // the lengths of the last runs of one colour, a dark one first
		at := 0                // the run that grows
		for x := 0; x <= width; x++ {
			dark := x < width && matrix.Get(x, y)
			if x < width && dark == (at%2 == 0) {
				runs[at]++
				continue
			}
			if at < 4 {
				if runs[0] > 0 { // before the first dark pixel nothing has begun
					at++
					runs[at]++
				}
				continue
			}
			if detector.FinderPatternFinder_foundPatternCross(runs) && fitsColumn(matrix, runs, x, y) {
				if err := b.Take(width, budget.Look); err != nil {
					return nil, err
				}
				if finder.HandlePossibleCenter(runs, y, x) {
					if len(finder.GetPossibleCenters()) > maxCorners {
						return nil, errCrowded
					}
					clear(runs)
					at = 0
					continue
				}
			}
			detector.FinderPatternFinder_ShiftCounts2(runs)
			at = 3
		}
	}
	return finder, nil
}

// fitsColumn reports whether the dark heart of what fits in a row, which ends before x, also ends above and below as a corner's does.
func fitsColumn(matrix *gozxing.BitMatrix, runs []int, x, y int) bool {
	all := runs[0] + runs[1] + runs[2] + runs[3] + runs[4]
	center := x - runs[4] - runs[3] - (runs[2]+1)/2
	most := all + all/2 // the library refuses columns that differ by two fifths
	height := 1
	for up := y - 1; up >= 0 && height <= most && matrix.Get(center, up); up-- {
		height++
	}
	for down := y + 1; down < matrix.GetHeight() && height <= most && matrix.Get(center, down); down++ {
		height++
	}
	return height <= most
}

// threes returns the corners that may belong to one code: alike in size, in a right angle with legs of one length, and as far
// apart as the smallest and the largest code has them. Those of the best angle come first.
func triples(corners []*detector.FinderPattern) []*detector.FinderPatternInfo {
	type fit struct {
		three *detector.FinderPatternInfo
		off   float64
	}
	var found []fit
	for i, a := range corners {
		for j, b := range corners[:i] {
			if !alike(a, b) {
				continue
			}
			for _, c := range corners[:j] {
				if !alike(a, c) || !alike(b, c) {
					continue
				}
				three := order(a, b, c)
				if off, fits := offSquare(three); fits {
					found = append(found, fit{three, off})
				}
			}
		}
	}
	slices.SortStableFunc(found, func(a, b fit) int { return cmp.Compare(a.off, b.off) })
	all := make([]*detector.FinderPatternInfo, len(found))
	for i := range found {
		all[i] = found[i].three
	}
	return all
}

// alike reports whether two corners have modules of about one size.
func alike(a, b *detector.FinderPattern) bool {
	x, y := a.GetEstimatedModuleSize(), b.GetEstimatedModuleSize()
	return math.Abs(x-y) <= max(0.5, 0.05*min(x, y))
}

// offSquare returns by what share three corners miss those of a square, and whether they may be a code's.
func offSquare(three *detector.FinderPatternInfo) (off float64, fits bool) {
	const least, most = 9, 180 // modules between corners, with room for error: codes have 14 to 170
	right := gozxing.ResultPoint_Distance(three.GetTopLeft(), three.GetTopRight())
	down := gozxing.ResultPoint_Distance(three.GetTopLeft(), three.GetBottomLeft())
	across := gozxing.ResultPoint_Distance(three.GetTopRight(), three.GetBottomLeft())
	modules := (right + down) / 2 / three.GetTopLeft().GetEstimatedModuleSize()
	legs := math.Abs(right-down) / min(right, down)
	diagonal := math.Hypot(right, down)
	angle := math.Abs(across-diagonal) / min(across, diagonal)
	return max(legs, angle), modules >= least && modules <= most && legs < 0.1 && angle < 0.1
}

// order returns three corners by their places in a code.
func order(a, b, c *detector.FinderPattern) *detector.FinderPatternInfo {
	bottomLeft, topLeft, topRight := gozxing.ResultPoint_OrderBestPatterns(a, b, c)
	return detector.NewFinderPatternInfo(bottomLeft.(*detector.FinderPattern), topLeft.(*detector.FinderPattern), topRight.(*detector.FinderPattern))
}
