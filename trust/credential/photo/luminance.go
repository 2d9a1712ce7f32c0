package photo

import (
	"image"
)

// sides are the longest sides, in pixels, to which a picture is made smaller, the larger one first. Most codes are found in the smallest
// at once, and without the noise of a camera; the small codes of scans in the whole picture only.
var sides = [...]int{2400, 1200}

// A gray is a picture in shades from 0, black, to 255, white, row by row.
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

// luminance returns the picture in gray.
func luminance(picture image.Image) gray {
	b := picture.Bounds()
	g := gray{width: b.Dx(), height: b.Dy(), pixels: make([]byte, b.Dx()*b.Dy())}
	shade := shader(picture)
	for y := range g.height {
		row := g.pixels[y*g.width : (y+1)*g.width]
		for x := range row {
			row[x] = shade(b.Min.X+x, b.Min.Y+y)
		}
	}
	return g
}

// smaller returns the picture made smaller by a whole factor so that its longest side has at most side pixels: each pixel is the mean of
// those that it stands for. A line, which is no picture, comes back black.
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

// shader returns how light a pixel of the picture is. What is transparent is white.
func shader(picture image.Image) func(x, y int) byte {
	switch p := picture.(type) {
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
	case image.RGBA64Image: // all others that the decoders make; At would allocate each pixel
		return func(x, y int) byte {
			c := p.RGBA64At(x, y)
			return shadeOf(uint32(c.R), uint32(c.G), uint32(c.B), uint32(c.A))
		}
	}
	return func(x, y int) byte { return shadeOf(picture.At(x, y).RGBA()) }
}

// shadeOf returns the shade of a colour whose parts have 16 bits and are multiplied by a.
func shadeOf(r, g, b, a uint32) byte {
	return byte(((299*r+587*g+114*b)/1000 + 0xffff - a) >> 8)
}
