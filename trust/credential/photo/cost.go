package photo

import "github.com/hutong-project/hutong/trust/budget"

// The costs of the steps. BenchmarkPrices compares the work that is charged with the time actually
// taken.
const (
	scanCost    = 4 * budget.CostPerScannedPixel // per pixel: its threshold, and the runs of every second row
	stepCost    = 2 * budget.CostPerScannedPixel // per pixel on a line across a candidate corner
	compareCost = 2 * budget.CostPerScannedPixel // per comparison of two corners' positions
	legCost     = 1_500                          // per pair of corners: measuring the module pitch of each
	// joinCost is charged for each three corners with similar legs. It covers their angle and their
	// share of the sorting.
	joinCost    = 200
	rectifyCost = 200 // per module: its 16 pixels, and their edges
	driftCost   = 250 // per module: the phases of both axes
	sampleCost  = 50  // per module: its shade, and the mean around it
	decodeCost  = 50  // per module: error correction and parsing
)

// maxSpeculativeWork limits the work on frames that are probably not codes.
const maxSpeculativeWork = budget.Second / 4

// A chargeFunc charges for n operations in advance. If it returns false, the caller must skip them.
type chargeFunc func(n int, unitCost budget.Work) bool

// charge is the default chargeFunc. It skips work that the budget cannot pay for, so that a
// cluttered photo yields "no code" and the user retakes it. Once a wanted code has been found, it
// exhausts the budget instead, because the skipped work might have revealed a second code.
func (s *codeSearch) charge(n int, unitCost budget.Work) bool {
	if len(s.wantedTexts) == 0 && s.budget.Remaining() < budget.Work(n)*unitCost {
		return false
	}

	return s.budget.Charge(n, unitCost) == nil
}

// chargeFuncForPenalty returns the chargeFunc for a frame with the given penalty. A doubtful frame,
// and any frame after the first wanted code, also counts against the limit on speculative work.
// That way, a patterned tablecloth neither delays the result nor exhausts the budget.
func (s *codeSearch) chargeFuncForPenalty(penalty float64) chargeFunc {
	if penalty <= maxCrediblePenalty && len(s.wantedTexts) == 0 {
		return s.charge
	}

	return func(n int, unitCost budget.Work) bool {
		cost := budget.Work(n) * unitCost
		if cost > s.speculativeWorkLeft {
			return false
		}

		s.speculativeWorkLeft -= cost
		return s.charge(n, unitCost)
	}
}
