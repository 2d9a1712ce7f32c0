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

// maxTries is how many threes of corners are read in one picture.
const maxTries = 64

// maxUpright is how many of those that could not be read are set upright.
const maxUpright = 4

// scan returns the texts of the codes that a picture shows, each once. No code is no error.
func scan(g gray, b *budget.Budget) (texts []string, err error) {
	// The library indexes arrays by what a picture shows and recovers from nothing itself.
	defer func() {
		if r := recover(); r != nil {
			texts, err = nil, trust.Refuse(trust.Malformed, "the picture cannot be looked through: %.100v", r)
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
			continue // without contrast there is nothing to see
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

// readUpright reads the codes with these corners, each set upright. That finds what a skewed scan of small modules blurs.
func readUpright(g gray, threes []*detector.FinderPatternInfo, b *budget.Budget) (texts []string, err error) {
	for _, three := range threes[:min(len(threes), maxUpright)] {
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
		if err != nil && !errors.Is(err, credential.ErrManyCodes) { // one code is looked at; what is in it is no other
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

// binarized returns a small picture in black and white, or nil for one without contrast.
func binarized(g gray, b *budget.Budget) (*gozxing.BitMatrix, error) {
	if err := b.Take(len(g.pixels), 4*budget.Look); err != nil {
		return nil, err
	}
	source, err := gozxing.NewPlanarYUVLuminanceSource(g.pixels, g.width, g.height, 0, 0, g.width, g.height, false)
	if err != nil {
		return nil, fmt.Errorf("looking at a QR code: %w", err)
	}
	matrix, err := gozxing.NewHybridBinarizer(source).GetBlackMatrix()
	if err != nil {
		return nil, nil
	}
	return matrix, nil
}

// read reads all codes of a picture in black and white, or else the one whose corners fit best. Where it reads none it returns the corners of
// what may be one.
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
		return nil, tries, nil // there are no three corners
	}
	text, err := readCode(matrix, order(best[0], best[1], best[2]), b)
	if text != "" {
		texts = append(texts, text)
	}
	return texts, tries, err
}

// readCode reads the code with these corners; "" where there is none. The error is the budget's.
func readCode(matrix *gozxing.BitMatrix, three *detector.FinderPatternInfo, b *budget.Budget) (string, error) {
	// The fourth corner is looked for in a square around the place where it should be, and then each module is looked at.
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

// errCrowded is what a picture gives that seems to show codes without end.
var errCrowded = fmt.Errorf("%w: it is full of what looks like their corners", credential.ErrManyCodes)
