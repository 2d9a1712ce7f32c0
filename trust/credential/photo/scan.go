package photo

import (
	"errors"
	"fmt"
	"slices"

	"github.com/makiuchi-d/gozxing"
	"github.com/makiuchi-d/gozxing/qrcode/decoder"
	"github.com/makiuchi-d/gozxing/qrcode/detector"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
)

// maxTries limits the corner triples decoded per image.
const maxTries = 64

// maxUpright limits the failed triples that are straightened and retried.
const maxUpright = 4

// scan returns the distinct texts of the codes in g. Finding none is not an error.
func scan(g gray, b *budget.Budget) (texts []string, err error) {
	// The library derives array indexes from the image and can panic.
	defer func() {
		if r := recover(); r != nil {
			texts, err = nil, trust.Refuse(trust.Malformed, "the image cannot be scanned: %.100v", r)
		}
	}()
	source, err := gozxing.NewPlanarYUVLuminanceSource(g.pixels, g.width, g.height, 0, 0, g.width, g.height, false)
	if err != nil {
		return nil, fmt.Errorf("looking for a QR code: %w", err)
	}
	for _, binarizer := range []gozxing.Binarizer{gozxing.NewHybridBinarizer(source), gozxing.NewGlobalHistgramBinarizer(source)} {
		if err := b.Take(len(g.pixels), 4*budget.Look); err != nil {
			return nil, err
		}
		matrix, err := binarizer.GetBlackMatrix()
		if err != nil {
			continue // no contrast
		}
		texts, unread, err := read(matrix, b)
		if err != nil || len(texts) > 0 {
			return texts, err
		}
		if texts, err = readUpright(g, unread, b); err != nil || len(texts) > 0 {
			return texts, err
		}
	}
	return nil, nil
}

// readUpright straightens and decodes each candidate. This recovers small codes in skewed scans.
func readUpright(g gray, candidates []*detector.FinderPatternInfo, b *budget.Budget) (texts []string, err error) {
	for _, three := range candidates[:min(len(candidates), maxUpright)] {
		upright, err := straighten(g, three, b)
		if err != nil {
			return nil, err
		}
		matrix, err := binarized(upright, b)
		if err != nil {
			return nil, err
		}
		if matrix == nil {
			continue
		}
		found, _, err := read(matrix, b)
		if err != nil && !errors.Is(err, credential.ErrManyCodes) { // extra patterns inside a single code are noise
			return nil, err
		}
		for _, text := range found {
			if !slices.Contains(texts, text) {
				texts = append(texts, text)
			}
		}
	}
	return texts, nil
}

// binarized converts a small image to black and white. It returns nil if the image has no contrast.
func binarized(g gray, b *budget.Budget) (*gozxing.BitMatrix, error) {
	if err := b.Take(len(g.pixels), 4*budget.Look); err != nil {
		return nil, err
	}
	source, err := gozxing.NewPlanarYUVLuminanceSource(g.pixels, g.width, g.height, 0, 0, g.width, g.height, false)
	if err != nil {
		return nil, fmt.Errorf("binarizing a QR code: %w", err)
	}
	matrix, err := gozxing.NewHybridBinarizer(source).GetBlackMatrix()
	if err != nil {
		return nil, nil
	}
	return matrix, nil
}

// read decodes all plausible triples in matrix, and falls back to the library's best triple. If nothing decodes, unread lists the
// candidates.
func read(matrix *gozxing.BitMatrix, b *budget.Budget) (texts []string, unread []*detector.FinderPatternInfo, err error) {
	finder, err := findCorners(matrix, b)
	if err != nil {
		return nil, nil, err
	}
	tries := triples(finder.GetPossibleCenters())
	for _, three := range tries[:min(len(tries), maxTries)] {
		text, err := readCode(matrix, three, b)
		if err != nil {
			return nil, nil, err
		}
		if text != "" && !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	if len(texts) > 0 {
		return texts, nil, nil
	}
	best, err := finder.SelectBestPatterns()
	if err != nil {
		return nil, tries, nil // fewer than three corners
	}
	text, err := readCode(matrix, order(best[0], best[1], best[2]), b)
	if text != "" {
		texts = append(texts, text)
	}
	return texts, tries, err
}

// readCode decodes the code with these corners, or returns "". It returns only budget errors.
func readCode(matrix *gozxing.BitMatrix, three *detector.FinderPatternInfo, b *budget.Budget) (string, error) {
	// Charge for searching a square around the expected alignment pattern, and for sampling each module.
	module := three.GetTopLeft().GetEstimatedModuleSize()
	square := min(int(32*module), matrix.GetWidth()) * min(int(32*module), matrix.GetHeight())
	side := int(gozxing.ResultPoint_Distance(three.GetTopLeft(), three.GetTopRight())/module) + 7
	if err := b.Take(square, 2*budget.Look); err != nil {
		return "", err
	}
	if err := b.Take(side*side, 4*budget.Pixel); err != nil {
		return "", err
	}
	found, err := detector.NewDetector(matrix).ProcessFinderPatternInfo(three)
	if err != nil {
		return "", nil
	}
	result, err := decoder.NewDecoder().Decode(found.GetBits(), nil)
	if err != nil {
		return "", nil
	}
	return result.GetText(), nil
}

// errCrowded is returned when an image has more than maxCorners finder patterns.
var errCrowded = fmt.Errorf("%w: it has too many patterns that look like QR corners", credential.ErrManyCodes)
