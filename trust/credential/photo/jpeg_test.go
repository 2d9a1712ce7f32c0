package photo

import (
	"bytes"
	"encoding/binary"
	"image"
	"image/color"
	"image/draw"
	"image/jpeg"
	"testing"
)

// decodeHalfSize matches the downscaled output of image/jpeg.
func TestDecodeHalfSize(t *testing.T) {
	for _, size := range []image.Point{{640, 480}, {333, 201}, {17, 9}} {
		colours := image.NewRGBA(image.Rectangle{Max: size})
		for i := range size.X * size.Y {
			x, y := i%size.X, i/size.X
			colours.SetRGBA(x, y, color.RGBA{byte(x * 2), byte(y + x/3), byte(127 * (x / 40 % 3)), 255})
		}

		shades := image.NewGray(colours.Rect)
		draw.Draw(shades, shades.Rect, colours, image.Point{}, draw.Src)
		for name, p := range map[string]image.Image{"colours": colours, "gray": shades} {
			for _, quality := range []int{30, 95} {
				data := asJPEG(t, p, quality)
				got, err := decodeHalfSize(data, nil)
				if err != nil {
					t.Fatal(err)
				}

				whole, err := jpeg.Decode(bytes.NewReader(data))
				if err != nil {
					t.Fatal(err)
				}

				want := luminance(whole)
				off := 0
				for y := range got.height {
					for x := range got.width {
						at := 2*y*want.width + 2*x
						mean := (int(want.pixels[at]) + int(want.pixels[at+1]) + int(want.pixels[at+want.width]) +
							int(want.pixels[at+want.width+1])) /
							4
						off += abs(mean - int(got.pixels[y*got.width+x]))
					}
				}

				if got.width != size.X/2 || got.height != size.Y/2 || off > 4*len(got.pixels) {
					t.Errorf("%s of %v at quality %d: %d × %d, off by %d in all",
						name, size, quality, got.width, got.height, off)
				}
			}
		}
	}
}

// restarting returns a grayscale JPEG of one row of flat blocks with restart markers. Cameras write
// these markers, but image/jpeg does not.
func restarting(blocks int) []byte {
	data := []byte{0xff, 0xd8}
	segment := func(marker byte, content ...byte) {
		data = binary.BigEndian.AppendUint16(append(data, 0xff, marker), uint16(2+len(content)))
		data = append(data, content...)
	}

	segment(0xdb, append([]byte{0}, bytes.Repeat([]byte{8}, 64)...)...)
	segment(0xc0, 8, 0, 8, byte(blocks*8>>8), byte(blocks*8), 1, 1, 0x11, 0)
	segment(0xc4, append(append([]byte{0x00, 1}, make([]byte, 15)...), 7)...) // code 0: a 7-bit DC value follows
	segment(0xc4, append(append([]byte{0x10, 1}, make([]byte, 15)...), 0)...) // code 0: end of block
	segment(0xdd, 0, 1)
	segment(0xda, 1, 1, 0, 0, 63, 0)
	for i := range blocks {
		if i > 0 {
			data = append(data, 0xff, 0xd0+byte((i-1)%8))
		}

		data = append(data, byte(64+i%64), 0x7f) // 0, seven bits, 0, and ones up to the next byte
	}

	return append(data, 0xff, 0xd9)
}

func TestDecodeHalfSizeRestarts(t *testing.T) {
	data := restarting(100)
	whole, err := jpeg.Decode(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}

	got, err := decodeHalfSize(data, nil)
	if err != nil {
		t.Fatal(err)
	}

	want := luminance(whole)
	for x := range got.width {
		if abs(int(got.pixels[x])-int(want.pixels[2*x])) > 1 {
			t.Fatalf("at %d: %d, want %d", x, got.pixels[x], want.pixels[2*x])
		}
	}

	for _, cut := range [][]byte{data[:len(data)/2], asJPEG(t, code(t, text, 4), 80)[:900]} {
		if _, err := decodeHalfSize(cut, nil); err == nil {
			t.Errorf("half of a file that was cut off after %d bytes = no error", len(cut))
		}
	}
}

// A file that announces restart markers and has none is not searched for them again and again. Nor
// does it get endless zeros.
func TestDecodeHalfSizeWithoutRestarts(t *testing.T) {
	data := restarting(8000)
	data = append(data[:bytes.Index(data, []byte{0xff, 0xd0})], make([]byte, 8<<20)...)
	if _, err := decodeHalfSize(data, nil); err == nil {
		t.Error("decodeHalfSize = no error, want that the file is truncated")
	}
}

// decodeHalfSize returns for any input.
func FuzzDecodeHalfSize(f *testing.F) {
	f.Add(asJPEG(f, code(f, "HT1:ABC", 2), 50))
	f.Add(asJPEG(f, image.NewRGBA(image.Rect(0, 0, 40, 30)), 90))
	f.Fuzz(func(t *testing.T, data []byte) {
		if size, err := jpeg.DecodeConfig(bytes.NewReader(data)); err != nil || size.Width*size.Height > 1<<20 {
			return
		}

		_, _ = decodeHalfSize(data, nil)
	})
}
