package photo

import (
	"errors"
	"image"
	"math/rand/v2"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
)

// Decoding and scanning stop when the request is canceled.
func TestCanceled(t *testing.T) {
	done := make(chan struct{})
	close(done)
	for name, data := range map[string][]byte{
		"PNG":  asPNG(t, drawQRAtScale(t, qrText, 4)),
		"JPEG": jpegAtQuality(t, drawQRAtScale(t, qrText, 4), 80),
	} {
		got, err := Read(data, anyText, budget.New(budget.Second, done))
		if got != "" || !errors.Is(err, budget.ErrCanceled) {
			t.Errorf("%s: Read = %q, %v, want %v", name, got, err, budget.ErrCanceled)
		}
	}

	s := newCodeSearch(1<<20, anyText, budget.New(budget.Second, done))
	s.scanAllScales(toGray(drawQRAtScale(t, qrText, 4)))
	if _, err := s.selectText(); len(s.wantedTexts) > 0 || !errors.Is(err, budget.ErrCanceled) {
		t.Errorf("search = %q, %v, want %v", s.wantedTexts, err, budget.ErrCanceled)
	}
}

// drawTexture returns blots of about size pixels. It has many false corners.
func drawTexture(width, height, size int) *image.Gray {
	blots := newGrayImage(width/size+2, height/size+2)
	g := image.NewGray(image.Rect(0, 0, width, height))
	_, _ = rand.NewChaCha8([32]byte{}).Read(blots.pixels) // never fails
	for i := range g.Pix {
		g.Pix[i] = blots.interpolate(float64(i%width)/float64(size)+1, float64(i/width)/float64(size)+1)
	}

	return g
}

// A live scanner sends many frames without a code. A plain and a speckled frame of 1280 by 720
// pixels each give ErrNoQRCode after a small fraction of the work budget.
func TestFrameWithoutCodeIsCheap(t *testing.T) {
	for _, c := range []struct {
		name    string
		img     image.Image
		maxWork budget.Work
	}{
		{"a desk", drawCanvas(1280, 720, nil), budget.Second / 20},
		{"a carpet", drawTexture(1280, 720, 3), budget.Second / 6},
	} {
		b := budget.New(budget.Second, nil)
		_, err := Read(jpegAtQuality(t, c.img, 80), anyText, b)
		if !errors.Is(err, credential.ErrNoQRCode) || budget.Second-b.Remaining() > c.maxWork {
			t.Errorf("%s: Read = %v after %d ns of work, want no code after at most %d",
				c.name, err, budget.Second-b.Remaining(), c.maxWork)
		}
	}
}

// BenchmarkPrices reports the time over the work that was charged. On the machine of package budget
// it should be at most 1.
func BenchmarkPrices(b *testing.B) {
	for name, data := range map[string][]byte{
		"photo": jpegAtQuality(b, drawCanvas(4096, 3072, map[image.Point]image.Image{
			{500, 500}: rotateWithNoise(drawQRAtScale(b, qrText, 30), degrees(20)),
		}), 90),
		"largest":      jpegAtQuality(b, drawTexture(6144, 4096, 2), 85),
		"noise":        jpegAtQuality(b, drawTexture(4096, 3072, 1), 90),
		"fine texture": jpegAtQuality(b, drawTexture(1700, 1700, 2), 90),
		"texture":      jpegAtQuality(b, drawTexture(4096, 3072, 8), 90),
		"stripes":      costly.StripedPNG(b, 4096, 3072),
		"corners":      asPNG(b, drawFinderPatterns(160, 120)),
		"sheet":        asPNG(b, drawSheetOfCodes(b, 12, 9)),
	} {
		b.Run(name, func(b *testing.B) {
			var charged budget.Work
			for b.Loop() {
				work := budget.New(budget.Second, nil)
				_, _ = Read(data, isCredential, work)
				charged += budget.Second - work.Remaining()
			}

			b.ReportMetric(float64(b.Elapsed())/float64(charged), "ns/work")
		})
	}
}
