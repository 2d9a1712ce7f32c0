package specimen

import (
	"bytes"
	"hash/crc32"
	"image"
	"image/jpeg"
	"math"
)

// A portrait has 3 by 4 units of 80 pixels. The face is centred on x = 0.
const pixelsPerUnit = 80

// A shape returns the approximate distance of a point from the shape's edge. The distance is
// negative inside the shape.
type shape func(x, y float64) float64

func ellipse(cx, cy, rx, ry float64) shape {
	return func(x, y float64) float64 {
		u := (x - cx) / rx
		v := (y - cy) / ry
		return (math.Sqrt(u*u+v*v) - 1) * min(rx, ry)
	}
}

// wedge returns a V whose tip is on the centre line at y = tip, and which widens upwards by slope.
func wedge(tip, slope float64) shape {
	return func(x, y float64) float64 { return math.Abs(x) - (tip-y)*slope }
}

func (s shape) intersect(t shape) shape {
	return func(x, y float64) float64 { return max(s(x, y), t(x, y)) }
}

func (s shape) subtract(t shape) shape {
	return func(x, y float64) float64 { return max(s(x, y), -t(x, y)) }
}

// mirrored repeats the right half of s on the left.
func (s shape) mirrored() shape { return func(x, y float64) float64 { return s(math.Abs(x), y) } }

// arch is the upper edge of an ellipse if thickness is positive, and else the lower edge.
func arch(cx, cy, rx, ry, thickness float64) shape {
	return ellipse(cx, cy, rx, ry).subtract(ellipse(cx, cy+thickness, 1.1*rx, ry))
}

// A layer paints a shape over the layers before it.
type layer struct {
	shape
	colour int     // 0xRRGGBB
	blur   float64 // the width of the edge, beyond one pixel
}

// portraitLayers returns a person who does not exist, drawn as a cartoon. The seed chooses the hair
// and the jacket.
func portraitLayers(seed uint32) []layer {
	const (
		hair  = 0x2a2226
		skin  = 0xf3cfb0
		shade = 0xe0b08e
	)
	jacket := []int{0x2c3e5c, 0x3d4148, 0x5c3440}[seed/2%3]
	body := ellipse(0, 4.2, 1.5, 1.3)
	face := ellipse(0, 1.76, 0.68, 0.88)
	backHair := ellipse(0, 1.38, 0.79, 0.8)
	if seed%2 == 0 {
		backHair = ellipse(0, 1.85, 0.93, 1.27).subtract(ellipse(0, 3.7, 3, 1))
	}

	eye := ellipse(0.28, 1.75, 0.125, 0.062)
	return []layer{
		{ellipse(0, 1.8, 1.3, 1.6), 0xd5e6f5, 2},
		{backHair, hair, 0},
		{body, jacket, 0},
		{body.intersect(wedge(4.3, 0.4)), 0xfafafa, 0},
		{ellipse(0, 2.7, 0.3, 0.9).intersect(wedge(3.36, 0.85)), shade, 0},
		{ellipse(0.68, 1.84, 0.1, 0.18).mirrored(), shade, 0},
		{face, skin, 0},
		{ellipse(0.4, 2.05, 0.1, 0.08).mirrored(), 0xf1bfa4, 0.25},
		{
			ellipse(
				0,
				1.3,
				0.74,
				0.62,
			).subtract(ellipse(0.2, 1.75, 0.5, 0.62)).subtract(ellipse(-0.08, 1.85, 0.57, 0.58)),
			hair,
			0,
		},
		{arch(0.29, 1.61, 0.17, 0.08, 0.04).mirrored(), hair, 0},
		{eye.mirrored(), 0xffffff, 0},
		{ellipse(0.275, 1.745, 0.062, 0.066).intersect(eye).mirrored(), 0x35241e, 0},
		{arch(0.28, 1.76, 0.14, 0.08, 0.026).mirrored(), hair, 0},
		{arch(0, 2.01, 0.1, 0.07, -0.035), 0xcf9a78, 0.01},
		{arch(0, 2.22, 0.21, 0.11, -0.06), 0xc06a62, 0},
	}
}

// Portrait returns a JPEG of 240 by 320 pixels. A name always gets the same face.
func Portrait(name string) []byte {
	picture := image.NewRGBA(image.Rect(0, 0, 3*pixelsPerUnit, 4*pixelsPerUnit))
	layers := portraitLayers(crc32.ChecksumIEEE([]byte(name)))
	for i := range len(picture.Pix) / 4 {
		x := float64(i%picture.Rect.Dx())/pixelsPerUnit - 1.5
		y := float64(i/picture.Rect.Dx()) / pixelsPerUnit
		rgb := [3]float64{0x9d, 0xc0, 0xe4}
		for _, l := range layers {
			opacity := min(1, 0.5-l.shape(x, y)/(l.blur+1.0/pixelsPerUnit))
			for k := 0; k < len(rgb) && opacity > 0; k++ {
				rgb[k] += opacity * (float64(l.colour>>(16-8*k)&0xff) - rgb[k])
			}
		}

		copy(picture.Pix[4*i:], []byte{byte(rgb[0]), byte(rgb[1]), byte(rgb[2]), 0xff})
	}

	var b bytes.Buffer
	_ = jpeg.Encode(&b, picture, &jpeg.Options{Quality: 88}) // it fails only if the writer does
	return b.Bytes()
}
