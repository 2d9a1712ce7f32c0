package photo

import (
	"image"
	"math"
	"math/rand/v2"
)

// A photoKind is one way to hold a phone and a paper.
type photoKind struct {
	name  string
	tilt  span    // degrees
	bulge float64 // the most by which the code's edges leave the plane, in widths of the code
	blur  float64 // the standard deviation, in modules
	size  span    // the width of the code over the height of the photo
}

var photoKinds = []photoKind{
	{name: "tilt00-10", tilt: span{0, 10}, blur: 0.15, size: span{0.3, 0.6}},
	{name: "tilt10-20", tilt: span{10, 20}, blur: 0.15, size: span{0.3, 0.6}},
	{name: "tilt20-35", tilt: span{20, 35}, blur: 0.15, size: span{0.3, 0.6}},
	{name: "bent", tilt: span{0, 20}, bulge: 0.06, blur: 0.15, size: span{0.3, 0.6}},
	{name: "soft", tilt: span{0, 15}, blur: 0.42, size: span{0.3, 0.6}},
	{name: "far", tilt: span{0, 15}, blur: 0.25, size: span{0.16, 0.22}},
}

// A span is a range of equally likely values.
type span struct{ from, to float64 }

func (s span) sample(rng *rand.Rand) float64 { return s.from + (s.to-s.from)*rng.Float64() }

type vector struct{ x, y, z float64 }

// rotate rotates v around an axis of length 1, by Rodrigues' formula.
func (v vector) rotate(axis vector, angle float64) vector {
	sin, cos := math.Sincos(angle)
	along := (axis.x*v.x + axis.y*v.y + axis.z*v.z) * (1 - cos)
	return vector{
		v.x*cos + (axis.y*v.z-axis.z*v.y)*sin + axis.x*along,
		v.y*cos + (axis.z*v.x-axis.x*v.z)*sin + axis.y*along,
		v.z*cos + (axis.x*v.y-axis.y*v.x)*sin + axis.z*along,
	}
}

// focalLength is the focal length of a phone's main camera, in widths of the photo.
const focalLength = 0.75

// A pose is a camera above a paper. The paper's coordinates are in widths of the code, from its
// middle; the camera's are in focal lengths.
type pose struct {
	size           float64 // as in photoKind
	eye            vector  // in the paper's coordinates
	axis           vector  // of the tilt
	tilt, roll     float64 // radians
	bulge          float64 // as in photoKind, with a sign
	lightX, lightY float64 // how the light grows across the photo
}

func newPose(k photoKind, rng *rand.Rand) *pose {
	randomWithin := func(most float64) float64 { return span{-most, most}.sample(rng) }
	p := &pose{
		size:   k.size.sample(rng),
		tilt:   k.tilt.sample(rng) * math.Pi / 180,
		roll:   randomWithin(0.3),
		lightX: randomWithin(0.25),
		lightY: randomWithin(0.25),
	}
	p.axis.y, p.axis.x = math.Sincos(randomWithin(math.Pi))
	p.bulge = math.Copysign(span{0.5, 1}.sample(rng)*k.bulge, randomWithin(1))
	distance := focalLength * 4 / 3 / p.size
	p.eye = p.toPaperCoordinates(vector{randomWithin(0.08) * distance, randomWithin(0.05) * distance, -distance})
	return p
}

// toPaperCoordinates turns a direction of the camera into one of the paper.
func (p *pose) toPaperCoordinates(v vector) vector {
	return v.rotate(p.axis, -p.tilt).rotate(vector{z: 1}, -p.roll)
}

// traceRay returns the point of the paper that lies in the direction x, y.
func (p *pose) traceRay(x, y float64) (u, v float64) {
	ray := p.toPaperCoordinates(vector{x, y, 1})
	height := 0.0
	for range 5 {
		t := (height - p.eye.z) / ray.z
		u = p.eye.x + t*ray.x
		v = p.eye.y + t*ray.y
		height = 4 * p.bulge * min(u*u, 0.64)
	}

	return u, v
}

// takePhoto returns a colour photo of 4:3 with uneven light and noise. width is a multiple of 8.
func (p *pose) takePhoto(paper *paper, width int, rng *rand.Rand) image.Image {
	photo := image.NewYCbCr(image.Rect(0, 0, width, width*3/4), image.YCbCrSubsampleRatio420)
	for i := range photo.Cb {
		// a warm lamp
		photo.Cb[i] = 124
		photo.Cr[i] = 131
	}

	const step = 8 // pixels between two traced rays; those between are interpolated
	pixel := 1 / (focalLength * float64(width))
	for row := range photo.Rect.Dy() {
		y := float64(row-photo.Rect.Dy()/2) * pixel
		left := float64(-width/2) * pixel
		u, v := p.traceRay(left, y)
		for column := 0; column < width; column += step {
			x := left + float64(column+step)*pixel
			nextU, nextV := p.traceRay(x, y)
			light := 0.85 + x*p.lightX + y*p.lightY
			for i := range step {
				share := float64(i) / step
				shade := (35+0.78*paper.shade(u+(nextU-u)*share, v+(nextV-v)*share))*light + 3*rng.NormFloat64()
				photo.Y[row*photo.YStride+column+i] = byte(min(max(shade, 0), 255))
			}

			u = nextU
			v = nextV
		}
	}

	return photo
}
