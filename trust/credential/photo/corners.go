package photo

import (
	"cmp"
	"math"
	"slices"

	"github.com/makiuchi-d/gozxing"
	"github.com/makiuchi-d/gozxing/qrcode/detector"

	"github.com/hutong-project/hutong/trust/budget"
)

// maxCorners limits the candidate corners (finder patterns), because matching triples takes cubic time. A code has three, and images
// rarely have more than a dozen false ones.
const maxCorners = 96

// rowStep is the distance between searched rows. The centre of a finder pattern is three modules high.
const rowStep = 3

// findCorners searches for finder patterns: alternating dark and light runs in the ratio 1:1:3:1:1 across rows, columns and diagonals.
// It replaces the library's row scan, which cannot be interrupted and takes minutes on a striped image because it follows whole
// columns. The error is a budget error or errCrowded.
func findCorners(matrix *gozxing.BitMatrix, b *budget.Budget) (*detector.FinderPatternFinder, error) {
	finder := detector.NewFinderPatternFinder(matrix, nil)
	width := matrix.GetWidth()
	for y := rowStep - 1; y < matrix.GetHeight(); y += rowStep {
		if err := b.Take(width, 2*budget.Look); err != nil {
			return nil, err
		}
		runs := make([]int, 5) // the lengths of the last runs of one colour, a dark one first
		at := 0                // index of the current run
		for x := 0; x <= width; x++ {
			dark := x < width && matrix.Get(x, y)
			if x < width && dark == (at%2 == 0) {
				runs[at]++
				continue
			}
			if at < 4 {
				if runs[0] > 0 { // skip leading light pixels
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

// fitsColumn reports whether the dark centre of the row match that ends before x is short enough vertically for a finder pattern.
func fitsColumn(matrix *gozxing.BitMatrix, runs []int, x, y int) bool {
	all := runs[0] + runs[1] + runs[2] + runs[3] + runs[4]
	center := x - runs[4] - runs[3] - (runs[2]+1)/2
	most := all + all/2 // the library rejects columns that differ by two fifths
	height := 1
	for up := y - 1; up >= 0 && height <= most && matrix.Get(center, up); up-- {
		height++
	}
	for down := y + 1; down < matrix.GetHeight() && height <= most && matrix.Get(center, down); down++ {
		height++
	}
	return height <= most
}

// triples returns the sets of three corners that may form a code, best fit first. The corners must have similar sizes and form a right
// isosceles triangle of a plausible size.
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

// alike reports whether two corners have similar module sizes.
func alike(a, b *detector.FinderPattern) bool {
	x, y := a.GetEstimatedModuleSize(), b.GetEstimatedModuleSize()
	return math.Abs(x-y) <= max(0.5, 0.05*min(x, y))
}

// offSquare returns the relative deviation of three corners from a square and reports whether they may form a code.
func offSquare(three *detector.FinderPatternInfo) (off float64, fits bool) {
	const least, most = 9, 180 // modules between corners: 14 to 170, plus a margin
	right := gozxing.ResultPoint_Distance(three.GetTopLeft(), three.GetTopRight())
	down := gozxing.ResultPoint_Distance(three.GetTopLeft(), three.GetBottomLeft())
	across := gozxing.ResultPoint_Distance(three.GetTopRight(), three.GetBottomLeft())
	modules := (right + down) / 2 / three.GetTopLeft().GetEstimatedModuleSize()
	legs := math.Abs(right-down) / min(right, down)
	diagonal := math.Hypot(right, down)
	angle := math.Abs(across-diagonal) / min(across, diagonal)
	return max(legs, angle), modules >= least && modules <= most && legs < 0.1 && angle < 0.1
}

// order assigns three corners to their positions in a code.
func order(a, b, c *detector.FinderPattern) *detector.FinderPatternInfo {
	bottomLeft, topLeft, topRight := gozxing.ResultPoint_OrderBestPatterns(a, b, c)
	return detector.NewFinderPatternInfo(bottomLeft.(*detector.FinderPattern), topLeft.(*detector.FinderPattern), topRight.(*detector.FinderPattern))
}
