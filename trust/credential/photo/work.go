package photo

import "github.com/hutong-project/hutong/trust/budget"

// The prices of the steps. BenchmarkPrices compares what is charged with the time that it takes.
const (
	scanCost    = 4 * budget.PixelScan // a pixel: its threshold, and the runs of every other row
	stepCost    = 2 * budget.PixelScan // a pixel on a line across a possible corner
	compareCost = 2 * budget.PixelScan // two corners' positions
	legCost     = 1_500                // a pair of corners: the pitches of both
	joinCost    = 200                  // three corners whose legs are alike: their angle, and their share of the sorting
	uprightCost = 200                  // a module: its 16 pixels, and their edges
	followCost  = 250                  // a module: the phases of both axes
	sampleCost  = 50                   // a module: its shade, and the mean around it
	decodeCost  = 50                   // a module: error correction and parsing
)

// maxSpare limits the work on frames that are probably no code.
const maxSpare = budget.Second / 4

// An afford function charges n operations in advance. If it returns false, the caller must skip them.
type afford func(n int, price budget.Work) bool

// afford skips what the budget cannot pay, so that a cluttered photo has "no code" and is taken
// again. Once there is a wanted code, it exhausts the budget instead: the skipped work might have
// shown a second one.
func (s *search) afford(n int, price budget.Work) bool {
	if len(s.texts) == 0 && s.budget.Remaining() < budget.Work(n)*price {
		return false
	}

	return s.budget.Charge(n, price) == nil
}

// payer returns what pays for a frame with this flaw. A doubtful frame, and any after the first
// wanted code, also uses up spare work. So a patterned tablecloth neither delays the answer nor
// exhausts the budget.
func (s *search) payer(flaw float64) afford {
	if flaw <= credible && len(s.texts) == 0 {
		return s.afford
	}

	return func(n int, price budget.Work) bool {
		cost := budget.Work(n) * price
		if cost > s.spare {
			return false
		}

		s.spare -= cost
		return s.afford(n, price)
	}
}
