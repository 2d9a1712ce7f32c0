package photo

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"image"
	"image/color"
	"image/draw"
	"image/jpeg"
	"image/png"
	"math"
	"strings"
	"testing"

	"rsc.io/qr"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
)

// Read accepts nil for its filter and for its budget.
var (
	anyText         func(text string) bool
	unlimitedBudget *budget.Budget
)

const qrText = "HT1:6BFOXN%TS3DH0YOJ58S S-W5HDC *M0II5XHC9B5G2+$N IOP-IA%NFQGRJPC%OQHIZC4.OI1RM8ZA.A5:S9MKN4NN3F85QNCY0"

// drawQRAtScale draws a QR code with scale pixels per module.
func drawQRAtScale(t testing.TB, text string, scale int) image.Image {
	t.Helper()
	c, err := qr.Encode(text, qr.M)
	if err != nil {
		t.Fatal(err)
	}

	c.Scale = scale
	p, err := png.Decode(bytes.NewReader(c.PNG())) // its Image does not scale
	if err != nil {
		t.Fatal(err)
	}

	return p
}

// drawCanvas draws images on a light background.
func drawCanvas(width, height int, put map[image.Point]image.Image) *image.RGBA {
	c := image.NewRGBA(image.Rect(0, 0, width, height))
	draw.Draw(c, c.Bounds(), image.NewUniform(color.RGBA{214, 205, 190, 255}), image.Point{}, draw.Src)
	for at, p := range put {
		draw.Draw(c, p.Bounds().Sub(p.Bounds().Min).Add(at), p, p.Bounds().Min, draw.Src)
	}

	return c
}

// degrees is an angle of rotation.
type degrees float64

// rotateWithNoise rotates an image and adds noise and uneven light, like a cheap handheld camera.
func rotateWithNoise(p image.Image, angle degrees) *image.Gray {
	b := p.Bounds()
	sin, cos := math.Sincos(float64(angle) * math.Pi / 180)
	side := int(1.5 * float64(max(b.Dx(), b.Dy())))
	g := image.NewGray(image.Rect(0, 0, side, side))
	noise := uint32(1)
	for y := range side {
		for x := range side {
			dx, dy := float64(x-side/2), float64(y-side/2)
			sx := int(cos*dx+sin*dy) + b.Dx()/2
			sy := int(cos*dy-sin*dx) + b.Dy()/2
			shade := 230
			if (image.Point{sx, sy}).In(b) {
				r, _, _, _ := p.At(sx, sy).RGBA()
				shade = 40 + int(r>>8)*3/4
			}

			noise ^= noise << 13
			noise ^= noise >> 17
			noise ^= noise << 5
			shade += int(noise%25) - 12 - 60*x/side
			g.SetGray(x, y, color.Gray{uint8(min(max(shade, 0), 255))})
		}
	}

	return g
}

func asPNG(t testing.TB, p image.Image) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := png.Encode(&b, p); err != nil {
		t.Fatal(err)
	}

	return b.Bytes()
}

func jpegAtQuality(t testing.TB, p image.Image, quality int) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := jpeg.Encode(&b, p, &jpeg.Options{Quality: quality}); err != nil {
		t.Fatal(err)
	}

	return b.Bytes()
}

func TestReadFindsTheCodeInEachImage(t *testing.T) {
	long := "HT1:" + strings.Repeat("6BFOXN%TS3DH0YOJ58S S-W5HDC *M0II5XHC9B5G2+$N", 20)
	small := drawQRAtScale(t, qrText, 4)
	for _, c := range []struct {
		name, want string
		data       []byte
	}{
		{"as printed", qrText, asPNG(t, drawQRAtScale(t, qrText, 8))},
		{"small", qrText, asPNG(t, drawQRAtScale(t, qrText, 3))},
		{"a large code", long, asPNG(t, drawQRAtScale(t, long, 4))},
		{"JPEG", qrText, jpegAtQuality(t, drawQRAtScale(t, qrText, 6), 60)},
		{
			"on a desk",
			qrText,
			jpegAtQuality(t, drawCanvas(1600, 1200, map[image.Point]image.Image{{900, 400}: small}), 85),
		},
		{
			"small in a large photo",
			qrText,
			jpegAtQuality(t, drawCanvas(4096, 3072, map[image.Point]image.Image{
				{2500, 1100}: drawQRAtScale(t, qrText, 8),
			}), 85),
		},
		{
			"turned by 20 degrees, noise, uneven light",
			qrText,
			jpegAtQuality(t, rotateWithNoise(drawQRAtScale(t, qrText, 6), degrees(20)), 80),
		},
		{"upside down", qrText, jpegAtQuality(t, rotateWithNoise(drawQRAtScale(t, qrText, 6), degrees(180)), 80)},
		{
			"light on dark",
			qrText,
			asPNG(
				t,
				mapPixels(drawQRAtScale(t, qrText, 6), func(p *image.Gray, x, y, _ int) byte {
					return ^p.GrayAt(x, y).Y
				}),
			),
		},
		{
			"in a mirror",
			qrText,
			asPNG(t, mapPixels(drawQRAtScale(t, qrText, 6), func(p *image.Gray, x, y, side int) byte {
				return p.GrayAt(side-1-x, y).Y
			})),
		},
		{"WebP", qrText, asWebP(t, drawQRAtScale(t, qrText, 4))},
		{
			"a photo of 16 megapixels",
			qrText,
			jpegAtQuality(t, drawCanvas(4608, 3456, map[image.Point]image.Image{
				{2500, 1100}: drawQRAtScale(t, qrText, 10),
			}), 85),
		},
		{
			"the same code twice",
			qrText,
			asPNG(t, drawCanvas(900, 500, map[image.Point]image.Image{{20, 20}: small, {480, 60}: small})),
		},
	} {
		got, err := Read(c.data, anyText, unlimitedBudget)
		if err != nil || got != c.want {
			t.Errorf("%s: Read = %q, %v, want %q", c.name, got, err, c.want)
		}

		if MediaType(c.data) == "" || MediaType(string(c.data)) != MediaType(c.data) {
			t.Errorf("%s: MediaType = %q, want an image's", c.name, MediaType(c.data))
		}
	}
}

// mapPixels returns an image whose pixels are computed from p.
func mapPixels(p image.Image, pixel func(p *image.Gray, x, y, side int) byte) *image.Gray {
	from := image.NewGray(p.Bounds())
	to := image.NewGray(p.Bounds())
	draw.Draw(from, p.Bounds(), p, image.Point{}, draw.Src)
	for i := range to.Pix {
		to.Pix[i] = pixel(from, i%to.Stride, i/to.Stride, to.Stride)
	}

	return to
}

// asWebP encodes a black and white image as minimal lossless WebP (RFC 9649): three bits per pixel
// and no transform.
func asWebP(t testing.TB, p image.Image) []byte {
	t.Helper()
	var data []byte
	have := 0
	put := func(bits, n int) {
		for i := range n {
			if have%8 == 0 {
				data = append(data, 0)
			}

			data[have/8] |= byte(bits>>i&1) << (have % 8)
			have++
		}
	}

	b := p.Bounds()
	put(0x2f, 8)
	put(b.Dx()-1, 14)
	put(b.Dy()-1, 14)
	put(0, 1+3+1+1+1) // no alpha, version 0, no transform, no cache of colours, one group of codes
	for range 3 {     // green, red and blue: a simple code of two symbols, 0 and 255
		put(1|1<<1|0<<2, 3)
		put(0, 1)
		put(255, 8)
	}

	put(1|0<<1|1<<2, 3) // alpha: always 255
	put(255, 8)
	put(1|0<<1|0<<2, 3) // distance: always 0
	put(0, 1)
	for y := range b.Dy() {
		for x := range b.Dx() {
			if r, _, _, _ := p.At(x, y).RGBA(); r > 0x8000 {
				put(7, 3)
			} else {
				put(0, 3)
			}
		}
	}

	if len(data)%2 == 1 {
		data = append(data, 0)
	}

	file := binary.LittleEndian.AppendUint32([]byte("RIFF"), uint32(12+len(data)))
	file = binary.LittleEndian.AppendUint32(append(file, "WEBPVP8L"...), uint32(len(data)))
	return append(file, data...)
}

// Read finds a small code in the corner of a skewed scan.
func TestReadScans(t *testing.T) {
	long := "HT1:" + strings.Repeat("6BFOXN%TS3DH0YOJ58S S-W5HDC *M0II5XHC9B5G2+$N", 8)
	for _, angle := range []degrees{1.3, 2.5, 4, -5} {
		scan := jpegAtQuality(t, drawSkewedScan(drawQRAtScale(t, long, 8), angle), 75)
		got, err := Read(scan, anyText, budget.New(budget.Second, nil))
		if err != nil || got != long {
			t.Errorf("skewed by %v degrees: Read = %q, %v", angle, got, err)
		}
	}
}

// drawSkewedScan returns a slightly blurred A4 page at 300 dpi with a code of 4.4 pixels per module.
func drawSkewedScan(p image.Image, angle degrees) *image.Gray {
	code := toGray(p)
	page := image.NewGray(image.Rect(0, 0, 2480, 3508))
	for i := range page.Pix {
		page.Pix[i] = 250
	}

	sin, cos := math.Sincos(float64(angle) * math.Pi / 180)
	const (
		scale = 8 / 4.4
		left  = 1900
		top   = 200
	)
	for y := range 600 {
		for x := range 560 {
			dx := float64(x-50) * scale
			dy := float64(y-50) * scale
			sum := 0
			for _, off := range []float64{-0.7, 0.7} {
				sum += int(code.interpolate(cos*dx+sin*dy+off, cos*dy-sin*dx+off)) +
					int(code.interpolate(cos*dx+sin*dy+off, cos*dy-sin*dx-off))
			}

			page.SetGray(left+x, top+y, color.Gray{uint8(30 + sum/4*220/255)})
		}
	}

	return page
}

func TestReadRejects(t *testing.T) {
	whole := asPNG(t, drawQRAtScale(t, qrText, 4))
	photo := jpegAtQuality(t, drawQRAtScale(t, qrText, 4), 80)
	other := drawQRAtScale(t, strings.Replace(qrText, "6BF", "6BG", 1), 4)
	two := drawCanvas(900, 500, map[image.Point]image.Image{{20, 20}: drawQRAtScale(t, qrText, 4), {480, 60}: other})
	for _, c := range []struct {
		name string
		data []byte
		want error
		code trust.RefusalCode
	}{
		{name: "nothing", code: trust.Malformed},
		{name: "text", data: []byte(qrText), code: trust.Malformed},
		{name: "a GIF", data: []byte("GIF89a"), code: trust.Malformed},
		{name: "no code", data: asPNG(t, drawCanvas(300, 200, nil)), want: credential.ErrNoQRCode},
		{name: "one pixel", data: asPNG(t, drawCanvas(1, 1, nil)), want: credential.ErrNoQRCode},
		{name: "a line", data: asPNG(t, drawCanvas(5000, 1, nil)), want: credential.ErrNoQRCode},
		{
			name: "half a code",
			data: asPNG(t, drawCanvas(200, 100, map[image.Point]image.Image{{0, 0}: drawQRAtScale(t, qrText, 4)})),
			want: credential.ErrNoQRCode,
		},
		{name: "two codes", data: asPNG(t, two), want: credential.ErrMultipleQRCodes},
		{name: "two codes in a JPEG", data: jpegAtQuality(t, two, 85), want: credential.ErrMultipleQRCodes},
		{name: "many corners", data: asPNG(t, drawFinderPatterns(40, 30)), want: credential.ErrNoQRCode},
		{name: "a PNG cut off", data: whole[:len(whole)/2], code: trust.Malformed},
		{name: "a PNG's beginning", data: whole[:8], code: trust.Malformed},
		{name: "a JPEG cut off", data: photo[:len(photo)/2], code: trust.Malformed},
		{name: "a JPEG's beginning", data: photo[:3], code: trust.Malformed},
		{name: "a PNG that says it has 10 million rows", data: withPNGHeight(whole, 10_000_000), code: trust.TooLarge},
		{
			name: "a PNG that says it has 2 thousand million rows",
			data: withPNGHeight(whole, math.MaxInt32),
			code: trust.TooLarge,
		},
		{name: "too many bytes", data: append(bytes.Clone(whole), make([]byte, MaxBytes)...), code: trust.TooLarge},
	} {
		got, err := Read(c.data, anyText, unlimitedBudget)
		refusal, _ := trust.AsRefusal(err)
		if got != "" {
			t.Errorf("%s: text = %q, want \"\"", c.name, got)
		}

		if c.want != nil && !errors.Is(err, c.want) {
			t.Errorf("%s: Read() = %v, want %v", c.name, err, c.want)
		}

		if c.code != "" && (refusal == nil || refusal.Code != c.code) {
			t.Errorf("%s: Read() = %v, want a refusal with %s", c.name, err, c.code)
		}
	}
}

// drawFinderPatterns returns a grid of finder patterns.
func drawFinderPatterns(across, down int) image.Image {
	g := image.NewGray(image.Rect(0, 0, across*24, down*24))
	for i := range g.Pix {
		g.Pix[i] = 255
	}

	for y := range down * 24 {
		for x := range across * 24 {
			ring := max(abs(x%24-12), abs(y%24-12))
			if ring <= 3 || (ring >= 6 && ring <= 8) {
				g.SetGray(x, y, color.Gray{})
			}
		}
	}

	return g
}

func abs(n int) int { return max(n, -n) }

// withPNGHeight changes the height in a PNG header.
func withPNGHeight(data []byte, rows uint32) []byte {
	data = bytes.Clone(data)
	for i := range 4 {
		data[20+i] = byte(rows >> (24 - 8*i))
	}

	sum := crc32.ChecksumIEEE(data[12:29])
	for i := range 4 {
		data[29+i] = byte(sum >> (24 - 8*i))
	}

	return data
}

// Read returns either text or an error for any input.
func FuzzRead(f *testing.F) {
	f.Add(asPNG(f, drawQRAtScale(f, "HT1:ABC", 2)))
	f.Add(jpegAtQuality(f, drawQRAtScale(f, "HT1:ABC", 2), 50))
	f.Add([]byte(pngMagic))
	f.Add([]byte(jpegMagic))
	f.Fuzz(func(t *testing.T, data []byte) {
		text, err := Read(data, anyText, unlimitedBudget)
		if (text == "") != (err != nil) {
			t.Errorf("Read = %q, %v, want a text or an error", text, err)
		}
	})
}

// FuzzScan generates pixels directly, so that far more inputs reach the scanner.
func FuzzScan(f *testing.F) {
	small := toGray(drawQRAtScale(f, "HT1:ABC", 2))
	f.Add(small.pixels, uint16(small.width))
	f.Fuzz(func(t *testing.T, shades []byte, width uint16) {
		if width == 0 || len(shades) > 1<<16 {
			return
		}

		g := grayImage{pixels: shades, width: int(width), height: len(shades) / int(width)}
		g.pixels = g.pixels[:g.width*g.height]
		if g.height > 0 {
			newCodeSearch(len(g.pixels), anyText, budget.New(budget.Second, nil)).scanAllScales(g)
		}
	})
}
