package photo

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"rsc.io/qr"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The widths of photos of 2 and of 12 megapixels.
const (
	smallWidth = 1600
	largeWidth = 4000
)

// simulatePhoto returns a JPEG of a code in a hand-held photo, and the code's text. The text is as
// long as a credential's: 69 modules a side. The photo has perspective, bent paper, blur, uneven
// light and noise. It has no clutter, glare or damage, so real photos are harder.
func simulatePhoto(t testing.TB, k photoKind, width int, rng *rand.Rand) (file []byte, text string) {
	const base45 = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ $%*+-./:"
	letters := []byte("HT1:")
	for range 450 {
		letters = append(letters, base45[rng.IntN(len(base45))])
	}

	code := trusttest.Must(qr.Encode(string(letters), qr.M))
	pose := newPose(k, rng)
	pitch := pose.size * float64(width) * 3 / 4 / float64(code.Size) // pixels along a module
	paper := newPaper(code, max(k.blur, 0.45/pitch))                 // no lens is sharper than its pixels
	return jpegAtQuality(t, pose.takePhoto(paper, width, rng), 90), string(letters)
}

// BenchmarkSimulatedPhotos reads one photo of each kind in turn. The time includes decoding the JPEG.
func BenchmarkSimulatedPhotos(b *testing.B) {
	for _, width := range []int{smallWidth, largeWidth} {
		b.Run(fmt.Sprint("width=", width), func(b *testing.B) {
			files := make([][]byte, len(photoKinds))
			for i, k := range photoKinds {
				files[i], _ = simulatePhoto(b, k, width, rand.New(rand.NewPCG(uint64(i), 0)))
			}

			for i := 0; b.Loop(); i++ {
				if _, err := Read(files[i%len(files)], isCredential, budget.New(budget.Second, nil)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
