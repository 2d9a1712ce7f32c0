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
	preferredSide = 900 // in pixels; the view nearest to this size is scanned first
	// Light codes on a dark background come from screens, and need not be searched at every size.
	maxInvertedViews   = 2
	maxJoinedCorners   = 40  // how many corners are joined into frames at a time
	clearCornerScore   = 6   // the score of an unmistakable corner: two rows, with both diagonals
	maxFailures        = 8   // consecutive frames without a code, in one view
	maxCrediblePenalty = 0.9 // A frame with a higher penalty is doubtful: it is usually print or texture.
)

// A search collects the codes of one image.
type search struct {
	isWanted  func(string) bool // may be nil
	budget    *budget.Budget
	spareWork budget.Work // work left for frames that are probably not codes; see chargerFor

	wantedTexts, otherTexts []string // without duplicates
	usedCorners             []point  // corners of the codes read so far, in the image's pixels
}

// newSearch returns a search for an image of pixelCount pixels. A camera's preview is small and
// usually has no code, so it gets little spare work.
func newSearch(pixelCount int, isWanted func(string) bool, b *budget.Budget) *search {
	return &search{
		isWanted:  isWanted,
		budget:    b,
		spareWork: min(budget.Work(pixelCount)*4*budget.CostPerDecodedPixel, maxSpareWork),
	}
}

// A view is the image in two sizes. Corners are found in the coarse one, which has less noise.
// Modules are read from the fine one.
type view struct {
	coarse, fine grayImage
	fineScale    float64 // scale factor from coarse to fine
	imageScale   float64 // scale factor from coarse to the full image
}

// scanSizes scans g and its halved copies, and leaves g inverted.
//
// It continues after the first code, because a second code may be visible only at a different size.
func (s *search) scanSizes(g grayImage) {
	if !s.charge(len(g.pixels), budget.CostPerScannedPixel) {
		return
	}

	imageScale := 1.0
	views := []view{{coarse: g, fine: g, fineScale: 1, imageScale: imageScale}}
	for g.longerSide() > 400 && min(g.width, g.height) > 64 {
		imageScale *= 2
		views = append(views, view{coarse: g.halve(), fine: g, fineScale: 2, imageScale: imageScale})
		g = views[len(views)-1].coarse
	}

	sizeDistance := func(v view) float64 { return math.Abs(math.Log(float64(v.coarse.longerSide()) / preferredSide)) }
	slices.SortStableFunc(views, func(a, b view) int { return cmp.Compare(sizeDistance(a), sizeDistance(b)) })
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
func (s *search) scanView(v view) {
	if s.isDecided() || !s.charge(len(v.coarse.pixels), scanCost) {
		return
	}

	img := newThresholdedImage(v.coarse)
	img.findCorners(s.charge)
	corners := s.unusedCorners(v, img.corners)
	s.tryFrames(v, img.findFrames(corners[:min(len(corners), maxJoinedCorners)], s.charge))
	if len(corners) > maxJoinedCorners && len(s.usedCorners) > 0 {
		s.scanSheet(v, img)
	}
}

// scanSheet reads a sheet of codes, which has too many corners to join at once. It joins the
// corners around each clear corner.
func (s *search) scanSheet(v view, img *thresholdedImage) {
	isCovered := map[corner]bool{}
	for _, pivot := range img.corners {
		if pivot.score < clearCornerScore || s.isDecided() {
			return
		}

		if isCovered[pivot] || s.isCornerUsed(pivot.scaled(v.imageScale)) ||
			!s.chargerFor(0)(len(img.corners), joinCost) {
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
			isCovered[c] = true
		}

		frames := img.findFrames(neighbours[:min(len(neighbours), maxJoinedCorners)], s.chargerFor(0))
		s.tryFrames(v, slices.DeleteFunc(frames, func(f frame) bool { return f.penalty > maxCrediblePenalty }))
	}
}

// unusedCorners returns the corners that do not belong to a code that has already been read.
func (s *search) unusedCorners(v view, corners []corner) []corner {
	if !s.charge(len(corners)*len(s.usedCorners), compareCost) {
		return nil
	}

	return slices.DeleteFunc(
		slices.Clone(corners),
		func(c corner) bool { return s.isCornerUsed(c.scaled(v.imageScale)) },
	)
}

// tryFrames tries to read a code from each frame, in order.
func (s *search) tryFrames(v view, frames []frame) {
	failures := 0
	for _, f := range frames {
		if failures == maxFailures ||
			s.isDecided() ||
			(len(s.wantedTexts) > 0 && f.penalty > maxCrediblePenalty) ||
			!s.charge(3*len(s.usedCorners), compareCost) {
			return
		}

		imageFrame := f.scaled(v.imageScale)
		if s.hasUsedCorner(imageFrame) {
			continue
		}

		if text := f.scaled(v.fineScale).readCode(v.fine, s.chargerFor(f.penalty)); text != "" {
			s.addCode(text, imageFrame)
			failures = 0
			continue
		}

		failures++
	}
}

func (s *search) addCode(text string, f frame) {
	s.usedCorners = append(s.usedCorners, f.corners[0].centre, f.corners[1].centre, f.corners[2].centre)
	switch {
	case slices.Contains(s.wantedTexts, text) || slices.Contains(s.otherTexts, text):
	case s.isWanted == nil || s.isWanted(text):
		s.wantedTexts = append(s.wantedTexts, text)
		s.spareWork = maxSpareWork
	default:
		s.otherTexts = append(s.otherTexts, text)
	}
}

// isCornerUsed reports whether a corner, in the image's pixels, belongs to a code that was read.
func (s *search) isCornerUsed(c corner) bool { return slices.ContainsFunc(s.usedCorners, c.covers) }

func (s *search) hasUsedCorner(f frame) bool {
	return slices.ContainsFunc(f.corners[:], s.isCornerUsed)
}

// isDecided reports whether no additional code can change the result.
func (s *search) isDecided() bool { return len(s.wantedTexts) > 1 }

func (s *search) result() (string, error) {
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
		var manyErr credential.MultipleForeignCodesError
		for _, text := range texts {
			manyErr = append(manyErr, credential.NewForeignCodeError(text, credential.ErrUnknownFormat))
		}

		return "", manyErr
	}

	return texts[0], nil
}
