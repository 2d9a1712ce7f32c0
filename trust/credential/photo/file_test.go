package photo

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
)

// sequentialJPEG returns a small JPEG whose header declares the given size.
func sequentialJPEG(t *testing.T, width, height uint16) []byte {
	data := jpegAtQuality(t, drawCanvas(8, 8, nil), 80)
	header := data[bytes.Index(data, []byte{0xff, 0xc0}):]
	binary.BigEndian.PutUint16(header[5:], height)
	binary.BigEndian.PutUint16(header[7:], width)
	return data
}

// The largest allowed JPEG reaches the decoder. With one more row, it is refused before decoding.
func TestPixelLimits(t *testing.T) {
	const scans = 1
	for _, test := range []struct {
		name               string
		largest, oversized []byte
		limit              int
	}{
		{"sequential", sequentialJPEG(t, 6144, 4096), sequentialJPEG(t, 6144, 4097), MaxCameraPixels},
		{
			"progressive",
			costly.ProgressiveJPEG(4096, 3072, scans),
			costly.ProgressiveJPEG(4096, 3073, scans),
			MaxPixels,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			// With an empty budget, any attempt to decode fails with ErrExhausted.
			if _, err := Read(test.largest, anyText, budget.New(0, nil)); !errors.Is(err, budget.ErrExhausted) {
				t.Errorf("Read(largest) = %v, want %v", err, budget.ErrExhausted)
			}

			_, err := Read(test.oversized, anyText, budget.New(0, nil))
			refusal, ok := trust.AsRefusal(err)
			want := fmt.Sprintf("at most %d in total; scale it down", test.limit)
			if !ok {
				t.Fatalf("Read(oversized) = %v, want a refusal", err)
			}

			if refusal.Code != trust.TooLarge {
				t.Errorf("refusal.Code = %v, want %v", refusal.Code, trust.TooLarge)
			}

			if !strings.Contains(refusal.Detail, want) {
				t.Errorf("refusal.Detail = %q, want it to contain %q", refusal.Detail, want)
			}
		})
	}
}

// Phones append a video to a "motion photo". Its bytes must not be charged as scans of the image.
func TestAppendedVideo(t *testing.T) {
	video := bytes.Repeat([]byte{0xff, 0xda, 0x55}, 100_000)
	data := append(jpegAtQuality(t, drawQRAtScale(t, qrText, 4), 80), video...)
	if got, err := Read(data, anyText, budget.New(budget.Second, nil)); got != qrText {
		t.Errorf("Read = %q, %v, want %q", got, err, qrText)
	}
}
