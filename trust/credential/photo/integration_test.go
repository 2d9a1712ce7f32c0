//go:build integration

package photo

import (
	"bytes"
	"errors"
	"image"
	"image/draw"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// A JPEG with hundreds of scans exhausts the budget. A striped image costs only in proportion to
// its pixels.
func TestCostlyImages(t *testing.T) {
	const tenSeconds = 10 * budget.Second
	for _, c := range []struct {
		name    string
		data    []byte
		want    error
		maxWork budget.Work // 0 if the budget must be exhausted
	}{
		{"a JPEG of 256 passes", costly.ProgressiveJPEG(4096, 3072, 256), budget.ErrExhausted, 0},
		{"a JPEG of one pass", costly.ProgressiveJPEG(4096, 3072, 1), credential.ErrNoQRCode, budget.Second},
		{"stripes", costly.StripedPNG(t, 4096, 3072), credential.ErrNoQRCode, budget.Second},
		{"16 bits a channel", costly.DeepColourPNG(t, 4096, 3072), credential.ErrNoQRCode, budget.Second},
		{"corners everywhere", asPNG(t, drawFinderPatterns(160, 120)), credential.ErrNoQRCode, budget.Second},
	} {
		available := tenSeconds
		if c.maxWork == 0 {
			available = budget.Second
		}

		b := budget.New(available, nil)
		_, err := Read(c.data, anyText, b)
		if spent := available - b.Remaining(); !errors.Is(err, c.want) || (c.maxWork != 0 && spent > c.maxWork) {
			t.Errorf("%s (%d bytes): Read = %v after %d ns of work, want %v after at most %d",
				c.name, len(c.data), err, spent, c.want, c.maxWork)
		}
	}
}

func TestLargestPhotoFitsTheBudget(t *testing.T) {
	const moduleSizeInPixels = 20
	code := rotateWithNoise(drawQRAtScale(t, qrText, moduleSizeInPixels), degrees(20))
	desk := drawCanvas(6144, 4096, map[image.Point]image.Image{{2500, 1100}: code})
	if got, err := Read(jpegAtQuality(t, desk, 85), isCredential, budget.New(budget.Second, nil)); got != qrText {
		t.Errorf("Read = %q, %v, want %q", got, err, qrText)
	}
}

// Read picks the one credential, qrText, among other codes. Two credentials, or two other codes
// without a credential, are ambiguous.
func TestSeveralCodes(t *testing.T) {
	type codes = map[image.Point]image.Image
	shop := "https://shop.example/pay"
	second := qrText + "0"
	inverted := mapPixels(drawQRAtScale(t, second, 4), func(p *image.Gray, x, y, _ int) byte {
		return ^p.GrayAt(x, y).Y
	})
	carpet := drawTexture(1000, 1000, 2)
	draw.Draw(carpet, image.Rect(300, 300, 600, 600), drawQRAtScale(t, qrText, 6), image.Point{}, draw.Src)
	for _, c := range []struct {
		name string
		img  image.Image
		want string // "" for ErrMultipleQRCodes
	}{
		{"a shop's code alone", drawQRAtScale(t, shop, 4), shop},
		{
			"two shops' codes",
			drawCanvas(500, 250, codes{{0, 0}: drawQRAtScale(t, shop, 4), {250, 0}: drawQRAtScale(t, shop+"2", 4)}),
			"",
		},
		{
			"beside a shop's code",
			drawCanvas(600, 300, codes{{20, 20}: drawQRAtScale(t, qrText, 4), {280, 10}: drawQRAtScale(t, shop, 8)}),
			qrText,
		},
		{
			"tiny beside a shop's code",
			drawCanvas(1700, 800, codes{{21, 21}: drawQRAtScale(t, qrText, 2), {700, 10}: drawQRAtScale(t, shop, 20)}),
			qrText,
		},
		{"on a carpet", carpet, qrText},
		{"among 47 shops' codes", drawSheetOfCodes(t, 8, 6), qrText},
		{
			"two credentials",
			drawCanvas(500, 250, codes{{20, 20}: drawQRAtScale(t, qrText, 4), {280, 40}: drawQRAtScale(t, second, 4)}),
			"",
		},
		{
			"a large and a tiny credential",
			drawCanvas(1700, 800, codes{
				{21, 21}:  drawQRAtScale(t, qrText, 2),
				{700, 10}: drawQRAtScale(t, second, 16),
			}),
			"",
		},
		{
			"the same in a large photo",
			drawCanvas(2400, 800, codes{
				{21, 21}:  drawQRAtScale(t, qrText, 3),
				{700, 10}: drawQRAtScale(t, second, 16),
			}),
			"",
		},
		{
			"a dark and a light credential",
			drawCanvas(500, 250, codes{{20, 20}: drawQRAtScale(t, qrText, 4), {280, 40}: inverted}),
			"",
		},
	} {
		got, err := Read(jpegAtQuality(t, c.img, 85), isCredential, budget.New(budget.Second, nil))
		if got != c.want || (c.want == "") != errors.Is(err, credential.ErrMultipleQRCodes) {
			t.Errorf("%s: Read = %q, %v, want %q", c.name, got, err, c.want)
		}
	}
}

// Photos of QR codes are simulated in several kinds: tilted, bent, blurred and distant. Read gives
// no wrong text and reads at least 97 % of them. In no kind does it read fewer than zxing-cpp.
func TestSimulatedPhotos(t *testing.T) {
	zxing := tier.RequireTool(t, "ZXingReader")
	widths := []int{smallWidth, smallWidth, smallWidth, smallWidth, smallWidth, largeWidth}
	path := filepath.Join(t.TempDir(), "photo.jpg")
	totalRead := 0
	for i, k := range photoKinds {
		var ours, theirs int
		for n, width := range widths {
			file, text := simulatePhoto(t, k, width, rand.New(rand.NewPCG(uint64(i), uint64(n))))
			if got, err := Read(file, isCredential, budget.New(budget.Second, nil)); got == text {
				ours++
			} else if err == nil {
				t.Errorf("%s, photo %d: Read = %.20q, want %.20q", k.name, n, got, text)
			}

			if err := os.WriteFile(path, file, 0o600); err != nil {
				t.Fatal(err)
			}

			// Without -format, ZXingReader sometimes also finds a linear barcode among the modules.
			out := trusttest.Must(exec.Command(zxing, "-format", "QRCode", "-1", path).Output())
			if bytes.Contains(out, []byte(text)) {
				theirs++
			}
		}

		t.Logf("%s: of %d photos, Read reads %d and ZXingReader %d", k.name, len(widths), ours, theirs)
		totalRead += ours
		if ours < theirs {
			t.Errorf("%s: Read reads %d photos, want at least ZXingReader's %d", k.name, ours, theirs)
		}
	}

	if all := len(photoKinds) * len(widths); 100*totalRead < 97*all {
		t.Errorf("Read reads %d of %d photos, want at least 97 %%", totalRead, all)
	}
}
