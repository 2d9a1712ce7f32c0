package photo

import (
	"cmp"
	"math"
	"slices"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
)

// The limits of a search.
const (
	preferredViewSide = 900 // in pixels; the view nearest to this size is scanned first
	// Light codes on a dark background come from screens, and need not be searched at every size.
	maxInvertedViews       = 2
	maxJoinedCorners       = 40  // how many corners are joined into frames at a time
	clearCornerScore       = 6   // the score of an unmistakable corner: two rows, with both diagonals
	maxConsecutiveFailures = 8   // frames without a code, in one view
	maxCrediblePenalty     = 0.9 // A frame with a higher penalty is doubtful: it is usually print or texture.
)

// A codeSearch collects the codes of one image.
type codeSearch struct {
	isWanted            func(string) bool // may be nil
	budget              *budget.Budget
	speculativeWorkLeft budget.Work // work left for frames that are probably not codes; see chargeFuncForPenalty

	wantedTexts, otherTexts []string // without duplicates
	usedCorners             []point  // corners of the codes read so far, in the image's pixels
}

// newCodeSearch returns a search for an image of pixelCount pixels. A camera's preview is small and
// usually has no code, so it gets only a small allowance of speculative work.
func newCodeSearch(pixelCount int, isWanted func(string) bool, b *budget.Budget) *codeSearch {
	return &codeSearch{
		isWanted:            isWanted,
		budget:              b,
		speculativeWorkLeft: min(budget.Work(pixelCount)*4*budget.CostPerDecodedPixel, maxSpeculativeWork),
	}
}

// A scaledView is the image in two sizes. Corners are found in the coarse one, which has less
// noise. Modules are read from the fine one.
type scaledView struct {
	coarse, fine     grayImage
	scaleToFine      float64 // scale factor from coarse to fine
	scaleToFullImage float64 // scale factor from coarse to the full image
}

// scanAllScales scans g and its halved copies, and leaves g inverted.
//
// It continues after the first code, because a second code may be visible only at a different size.
func (s *codeSearch) scanAllScales(g grayImage) {
	if !s.charge(len(g.pixels), budget.CostPerScannedPixel) {
		return
	}

	scaleToFullImage := 1.0
	views := []scaledView{{coarse: g, fine: g, scaleToFine: 1, scaleToFullImage: scaleToFullImage}}
	for g.longerSide() > 400 && min(g.width, g.height) > 64 {
		scaleToFullImage *= 2
		views = append(
			views,
			scaledView{coarse: g.halve(), fine: g, scaleToFine: 2, scaleToFullImage: scaleToFullImage},
		)
		g = views[len(views)-1].coarse
	}

	sizeDistance := func(v scaledView) float64 {
		return math.Abs(math.Log(float64(v.coarse.longerSide()) / preferredViewSide))
	}
	slices.SortStableFunc(views, func(a, b scaledView) int { return cmp.Compare(sizeDistance(a), sizeDistance(b)) })
	for _, v := range views {
		s.scanView(v)
	}

	for _, v := range views {
		v.coarse.invert() // this also inverts the next view's fine image
	}

	for _, v := range views[:min(len(views), maxInvertedViews)] {
		s.scanView(v)
	}
}

// scanView reads the codes of one view.
func (s *codeSearch) scanView(v scaledView) {
	if s.isDecided() || !s.charge(len(v.coarse.pixels), scanCost) {
		return
	}

	img := newThresholdedImage(v.coarse)
	img.findCorners(s.charge)
	corners := s.unusedCorners(v, img.corners)
	s.tryFrames(v, img.findFrames(corners[:min(len(corners), maxJoinedCorners)], s.charge))
	if len(corners) > maxJoinedCorners && len(s.usedCorners) > 0 {
		s.scanSheetOfCodes(v, img)
	}
}

// scanSheetOfCodes reads a sheet of codes, which has too many corners to join at once. It joins the
// corners around each clear corner.
func (s *codeSearch) scanSheetOfCodes(v scaledView, img *thresholdedImage) {
	triedCorners := map[corner]bool{}
	for _, pivot := range img.corners {
		if pivot.score < clearCornerScore || s.isDecided() {
			return
		}

		if triedCorners[pivot] || s.isCornerUsed(pivot.scaled(v.scaleToFullImage)) ||
			!s.chargeFuncForPenalty(0)(len(img.corners), joinCost) {
			continue
		}

		neighbours := slices.DeleteFunc(
			s.unusedCorners(v, img.corners),
			func(c corner) bool { return 3*c.score < pivot.score },
		)
		slices.SortFunc(neighbours, func(a, b corner) int {
			return cmp.Compare(a.distanceTo(pivot.centre), b.distanceTo(pivot.centre))
		})

		for _, c := range neighbours[:min(len(neighbours), maxJoinedCorners/4)] { // their partners are among the rest
			triedCorners[c] = true
		}

		frames := img.findFrames(neighbours[:min(len(neighbours), maxJoinedCorners)], s.chargeFuncForPenalty(0))
		s.tryFrames(v, slices.DeleteFunc(frames, func(f frame) bool { return f.penalty > maxCrediblePenalty }))
	}
}

// unusedCorners returns the corners that do not belong to a code that has already been read.
func (s *codeSearch) unusedCorners(v scaledView, corners []corner) []corner {
	if !s.charge(len(corners)*len(s.usedCorners), compareCost) {
		return nil
	}

	return slices.DeleteFunc(
		slices.Clone(corners),
		func(c corner) bool { return s.isCornerUsed(c.scaled(v.scaleToFullImage)) },
	)
}

// tryFrames tries to read a code from each frame, in order.
func (s *codeSearch) tryFrames(v scaledView, frames []frame) {
	failures := 0
	for _, f := range frames {
		if failures == maxConsecutiveFailures ||
			s.isDecided() ||
			(len(s.wantedTexts) > 0 && f.penalty > maxCrediblePenalty) ||
			!s.charge(3*len(s.usedCorners), compareCost) {
			return
		}

		imageFrame := f.scaled(v.scaleToFullImage)
		if s.hasUsedCorner(imageFrame) {
			continue
		}

		if text := f.scaled(v.scaleToFine).readCode(v.fine, s.chargeFuncForPenalty(f.penalty)); text != "" {
			s.addCode(text, imageFrame)
			failures = 0
			continue
		}

		failures++
	}
}

func (s *codeSearch) addCode(text string, f frame) {
	s.usedCorners = append(s.usedCorners, f.corners[0].centre, f.corners[1].centre, f.corners[2].centre)
	switch {
	case slices.Contains(s.wantedTexts, text) || slices.Contains(s.otherTexts, text):
	case s.isWanted == nil || s.isWanted(text):
		s.wantedTexts = append(s.wantedTexts, text)
		s.speculativeWorkLeft = maxSpeculativeWork
	default:
		s.otherTexts = append(s.otherTexts, text)
	}
}

// isCornerUsed reports whether a corner, in the image's pixels, belongs to a code that was read.
func (s *codeSearch) isCornerUsed(c corner) bool { return slices.ContainsFunc(s.usedCorners, c.isNear) }

func (s *codeSearch) hasUsedCorner(f frame) bool {
	return slices.ContainsFunc(f.corners[:], s.isCornerUsed)
}

// isDecided reports whether no additional code can change the result.
func (s *codeSearch) isDecided() bool { return len(s.wantedTexts) > 1 }

func (s *codeSearch) selectText() (string, error) {
	texts := s.wantedTexts
	if len(texts) == 0 {
		texts = s.otherTexts
	}

	switch err := s.budget.Err(); {
	case err != nil:
		return "", err
	case len(texts) == 0:
		return "", credential.ErrNoQRCode
	case len(s.wantedTexts) > 1:
		return "", credential.ErrMultipleQRCodes
	case len(texts) > 1:
		var multipleCodesErr credential.MultipleForeignCodesError
		for _, text := range texts {
			multipleCodesErr = append(
				multipleCodesErr,
				credential.NewForeignCodeError(text, credential.ErrUnknownFormat),
			)
		}

		return "", multipleCodesErr
	}

	return texts[0], nil
}
