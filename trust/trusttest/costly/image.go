package costly

import (
	"bytes"
	"encoding/binary"
	"image"
	"image/color"
	"image/png"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

// StripedPNG returns a PNG of vertical stripes in the proportions of a QR finder pattern. Every row
// contains many candidates, and a naive detector scans the full height of the image for each.
func StripedPNG(t ofdtest.T, width, height int) []byte {
	t.Helper()
	const moduleWidth = 8 // pixels; two remain when the image is scaled down to a quarter
	stripes := image.NewGray(image.Rect(0, 0, width, height))
	for i := range stripes.Pix {
		// 1:1:3:1:1, then one light module
		if moduleIndex := i % width / moduleWidth % 8; moduleIndex == 1 || moduleIndex == 5 || moduleIndex == 7 {
			stripes.Pix[i] = 255
		}
	}

	return encode(t, stripes)
}

// DeepColourPNG returns a single-colour PNG with 16 bits per channel, the most expensive kind to
// decode.
func DeepColourPNG(t ofdtest.T, width, height int) []byte {
	t.Helper()
	img := image.NewNRGBA64(image.Rect(0, 0, width, height))
	shade := color.NRGBA64{R: 0x1234, G: 0x5678, B: 0x9abc, A: 0x8000}
	img.SetNRGBA64(0, 0, shade)
	for n := 8; n < len(img.Pix); n *= 2 {
		copy(img.Pix[n:], img.Pix[:n])
	}

	return encode(t, img)
}

func encode(t ofdtest.T, img image.Image) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := png.Encode(&b, img); err != nil {
		t.Fatal(err)
	}

	return b.Bytes()
}

// ProgressiveJPEG returns a single-colour progressive JPEG with the given number of scans over all
// pixels. Each scan adds 40 bytes.
func ProgressiveJPEG(width, height, scans int) []byte {
	data := []byte{0xff, 0xd8}
	writeSegment := func(marker byte, content ...byte) {
		data = append(data, 0xff, marker)
		data = binary.BigEndian.AppendUint16(data, uint16(2+len(content)))
		data = append(data, content...)
	}

	writeSegment(0xdb, append([]byte{0}, bytes.Repeat([]byte{1}, 64)...)...) // a quantization table
	writeSegment(0xc2, 8, byte(height>>8), byte(height), byte(width>>8), byte(width), 1, 1, 0x11, 0)

	// A Huffman table with the single code 0, which means "skip 16,384 blocks plus the number in
	// the next 14 bits".
	writeSegment(0xc4, append(append([]byte{0x10, 1}, make([]byte, 15)...), 0xe0)...)
	blocks := (width + 7) / 8 * ((height + 7) / 8)
	for range scans {
		writeSegment(0xda, 1, 1, 0x00, 1, 63, 0x10) // a one-bit refinement scan
		var bits bitWriter
		for remaining := blocks; remaining > 0; remaining -= 1<<15 - 1 {
			bits.write(1<<14-1, 15)
		}

		data = append(data, bits.finish()...)
	}

	return append(data, 0xff, 0xd9)
}

// A bitWriter writes the entropy-coded data of a JPEG scan.
type bitWriter struct {
	out          []byte
	pendingBits  uint32
	pendingCount int
}

func (w *bitWriter) write(bits uint32, n int) {
	w.pendingBits = w.pendingBits<<n | bits
	w.pendingCount += n
	for ; w.pendingCount >= 8; w.pendingCount -= 8 {
		b := byte(w.pendingBits >> (w.pendingCount - 8))
		w.out = append(w.out, b)
		if b == 0xff {
			w.out = append(w.out, 0) // byte stuffing
		}
	}
}

// finish pads the last byte with ones and returns the data.
func (w *bitWriter) finish() []byte {
	if w.pendingCount > 0 {
		w.write(1<<(8-w.pendingCount)-1, 8-w.pendingCount)
	}

	return w.out
}
