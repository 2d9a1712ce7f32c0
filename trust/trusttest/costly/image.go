package costly

import (
	"bytes"
	"encoding/binary"
	"image"
	"image/color"
	"image/png"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

// Stripes returns a PNG of vertical stripes in the proportions of a QR finder pattern. Every row
// contains many candidates, and a naive detector scans the full height of the image for each.
func Stripes(t ofdtest.T, width, height int) []byte {
	t.Helper()
	const module = 8 // pixels; two remain when the image is scaled down to a quarter
	stripes := image.NewGray(image.Rect(0, 0, width, height))
	for i := range stripes.Pix {
		if at := i % width / module % 8; at == 1 || at == 5 || at == 7 { // 1:1:3:1:1, then one light module
			stripes.Pix[i] = 255
		}
	}

	return encode(t, stripes)
}

// Deep returns a single-colour PNG with 16 bits per channel, the most expensive kind to decode.
func Deep(t ofdtest.T, width, height int) []byte {
	t.Helper()
	deep := image.NewNRGBA64(image.Rect(0, 0, width, height))
	shade := color.NRGBA64{R: 0x1234, G: 0x5678, B: 0x9abc, A: 0x8000}
	deep.SetNRGBA64(0, 0, shade)
	for n := 8; n < len(deep.Pix); n *= 2 {
		copy(deep.Pix[n:], deep.Pix[:n])
	}

	return encode(t, deep)
}

func encode(t ofdtest.T, img image.Image) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := png.Encode(&b, img); err != nil {
		t.Fatal(err)
	}

	return b.Bytes()
}

// Passes returns a single-colour progressive JPEG with the given number of scans over all pixels.
// Each scan adds 40 bytes.
func Passes(width, height, passes int) []byte {
	data := []byte{0xff, 0xd8}
	segment := func(marker byte, content ...byte) {
		data = append(data, 0xff, marker)
		data = binary.BigEndian.AppendUint16(data, uint16(2+len(content)))
		data = append(data, content...)
	}

	segment(0xdb, append([]byte{0}, bytes.Repeat([]byte{1}, 64)...)...) // a quantization table
	segment(0xc2, 8, byte(height>>8), byte(height), byte(width>>8), byte(width), 1, 1, 0x11, 0)

	// A Huffman table with the single code 0, which means "skip 16,384 blocks plus the number in
	// the next 14 bits".
	segment(0xc4, append(append([]byte{0x10, 1}, make([]byte, 15)...), 0xe0)...)
	blocks := (width + 7) / 8 * ((height + 7) / 8)
	for range passes {
		segment(0xda, 1, 1, 0x00, 1, 63, 0x10) // a one-bit refinement scan
		var bits bitWriter
		for left := blocks; left > 0; left -= 1<<15 - 1 {
			bits.write(1<<14-1, 15)
		}

		data = append(data, bits.end()...)
	}

	return append(data, 0xff, 0xd9)
}

// A bitWriter writes the entropy-coded data of a JPEG scan.
type bitWriter struct {
	out  []byte
	held uint32
	n    int
}

func (w *bitWriter) write(bits uint32, n int) {
	w.held = w.held<<n | bits
	w.n = w.n + n
	for ; w.n >= 8; w.n -= 8 {
		b := byte(w.held >> (w.n - 8))
		w.out = append(w.out, b)
		if b == 0xff {
			w.out = append(w.out, 0) // byte stuffing
		}
	}
}

// end fills the last byte with ones.
func (w *bitWriter) end() []byte {
	if w.n > 0 {
		w.write(1<<(8-w.n)-1, 8-w.n)
	}

	return w.out
}
