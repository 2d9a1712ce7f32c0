package photo

import (
	"errors"
	"fmt"
	"image"
	"math"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
)

func isCredential(text string) bool { return strings.HasPrefix(text, "HT1:") }

// drawSheetOfCodes returns rows of different shops' codes. The last place, of 132 × 132 pixels, has
// a credential.
func drawSheetOfCodes(t testing.TB, across, down int) image.Image {
	put := map[image.Point]image.Image{}
	for i := range across * down {
		put[image.Pt(i%across*132, i/across*132)] = drawQRAtScale(t, fmt.Sprint("https://shop.example/", i), 4)
	}

	put[image.Pt((across-1)*132, (down-1)*132)] = drawQRAtScale(t, qrText, 3)
	return drawCanvas(across*132+20, down*132+20, put)
}

// No budget, however small, turns two credentials into one.
func TestTwoCredentialsWithLittleBudget(t *testing.T) {
	data := asPNG(t, drawCanvas(400, 200, map[image.Point]image.Image{
		{0, 0}:   drawQRAtScale(t, qrText, 4),
		{200, 0}: drawQRAtScale(t, qrText+"0", 4),
	}))
	for work := budget.Second / 500; ; work += budget.Second / 5000 {
		got, err := Read(data, isCredential, budget.New(work, nil))
		if errors.Is(err, credential.ErrMultipleQRCodes) {
			return
		}

		if err == nil || work > budget.Second/10 {
			t.Fatalf("Read with a budget of %d = %q, %v, want an error, and in the end %v",
				work, got, err, credential.ErrMultipleQRCodes)
		}
	}
}

// A code is found even if only the full size of the image resolves its modules.
func TestFineCodeInLargeJPEG(t *testing.T) {
	for _, scale := range []int{2, 3} {
		for _, at := range []image.Point{{100, 100}, {101, 100}, {101, 101}} {
			canvas := drawCanvas(1800, 320, map[image.Point]image.Image{at: drawQRAtScale(t, qrText, scale)})
			data := jpegAtQuality(t, canvas, 85)
			if got, err := Read(data, anyText, unlimitedBudget); got != qrText {
				t.Errorf("%d pixels a module at %v: Read = %q, %v", scale, at, got, err)
			}
		}
	}
}

// blurAndWarp returns a square image of p. from maps its points to those of p; both run from -1 to 1.
// blur is a radius in pixels.
func blurAndWarp(p image.Image, blur int, from func(x, y float64) (u, v float64)) image.Image {
	source := toGray(p)
	side := source.width * 3 / 2
	half := float64(source.width) / 2
	shades := make([]float32, side*side)
	for i := range shades {
		u, v := from(float64(i%side)/half-1.5, float64(i/side)/half-1.5)
		shades[i] = float32(source.interpolate((u+1)*half, (v+1)*half))
	}

	g := image.NewGray(image.Rect(0, 0, side, side))
	for i, shade := range boxMean(boxMean(shades, side, blur), side, blur) {
		g.Pix[i] = byte(30 + 0.8*shade)
	}

	return g
}

func TestReadFindsTiltedBentAndBlurredCodes(t *testing.T) {
	const noBlur, blurRadius = 0, 2
	long := "HT1:" + strings.Repeat("6BFOXN%TS3DH0YOJ58S S-W5HDC *M0II5XHC9B5G2+$N", 10)
	flat := drawQRAtScale(t, long, 5)
	for name, img := range map[string]image.Image{
		"tilted": blurAndWarp(flat, noBlur, func(x, y float64) (u, v float64) {
			return x / (1 + 0.2*x + 0.1*y), 1.2 * y / (1 + 0.2*x + 0.1*y)
		}),
		"bent": blurAndWarp(flat, noBlur, func(x, y float64) (u, v float64) {
			return x + 0.03*math.Sin(3*x), y + 0.12*x*x
		}),
		"blurred": blurAndWarp(flat, blurRadius, func(x, y float64) (u, v float64) { return x + 0.1*y, y - 0.1*x }),
	} {
		if got, err := Read(jpegAtQuality(t, img, 80), anyText, unlimitedBudget); got != long {
			t.Errorf("%s: Read = %.20q, %v", name, got, err)
		}
	}
}
