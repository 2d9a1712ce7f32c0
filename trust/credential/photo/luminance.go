package photo

import (
	"image"
)

// sides lists the longest sides of the downscaled copies in pixels, in descending order. Most codes are found in the smallest copy,
// which also has the least camera noise. Small codes in scans need the full image.
var sides = [...]int{2400, 1200}

// A gray is a grayscale image in row-major order, from 0 (black) to 255 (white).
type gray struct {
	pixels        []byte
	width, height int
}

func (g gray) side() int { return max(g.width, g.height) }

func (g gray) invert() {
	for i := range g.pixels {
		g.pixels[i] = ^g.pixels[i]
	}
}

// luminance converts an image to grayscale.
func luminance(img image.Image) gray {
	b := img.Bounds()
	g := gray{width: b.Dx(), height: b.Dy(), pixels: make([]byte, b.Dx()*b.Dy())}
	shade := shader(img)
	for y := range g.height {
		row := g.pixels[y*g.width : (y+1)*g.width]
		for x := range row {
			row[x] = shade(b.Min.X+x, b.Min.Y+y)
		}
	}
	return g
}

// downscale averages pixels by an integer factor so that the longest side is at most side. An image thinner than the factor becomes
// black.
func (g gray) downscale(side int) gray {
	factor := (g.side() + side - 1) / side
	s := gray{width: max(1, g.width/factor), height: max(1, g.height/factor)}
	s.pixels = make([]byte, s.width*s.height)
	if g.width < factor || g.height < factor {
		return s
	}
	for y := range s.height {
		for x := range s.width {
			sum := 0
			for dy := range factor {
				from := (y*factor+dy)*g.width + x*factor
				for _, shade := range g.pixels[from : from+factor] {
					sum += int(shade)
				}
			}
			s.pixels[y*s.width+x] = byte(sum / (factor * factor))
		}
	}
	return s
}

// shader returns a function that gives the luminance of a pixel. Transparent pixels are white.
func shader(img image.Image) func(x, y int) byte {
	switch p := img.(type) {
	case *image.YCbCr:
		return func(x, y int) byte { return p.Y[p.YOffset(x, y)] }
	case *image.Gray:
		return func(x, y int) byte { return p.Pix[p.PixOffset(x, y)] }
	case *image.Paletted:
		shades := make([]byte, 256)
		for i, c := range p.Palette {
			shades[i] = shadeOf(c.RGBA())
		}
		return func(x, y int) byte { return shades[p.Pix[p.PixOffset(x, y)]] }
	case image.RGBA64Image: // all other decoder outputs; At would allocate for each pixel
		return func(x, y int) byte {
			c := p.RGBA64At(x, y)
			return shadeOf(uint32(c.R), uint32(c.G), uint32(c.B), uint32(c.A))
		}
	}
	return func(x, y int) byte { return shadeOf(img.At(x, y).RGBA()) }
}

// shadeOf returns the luminance of an alpha-premultiplied 16-bit colour.
func shadeOf(r, g, b, a uint32) byte {
	return byte(((299*r+587*g+114*b)/1000 + 0xffff - a) >> 8)
}
