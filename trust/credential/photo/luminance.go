package photo

import (
	"image"
)

// A grayImage is a grayscale image in row-major order, from 0 (black) to 255 (white).
type grayImage struct {
	pixels        []byte
	width, height int
}

// A point is a position in an image, in pixels. The real part runs to the right, the imaginary part
// down. The centre of the first pixel is 0.5+0.5i.
type point = complex128

func newGrayImage(width, height int) grayImage {
	return grayImage{pixels: make([]byte, width*height), width: width, height: height}
}

func (g grayImage) longerSide() int { return max(g.width, g.height) }

func (g grayImage) row(y int) []byte { return g.pixels[y*g.width:][:g.width] }

func (g grayImage) invert() {
	for i, shade := range g.pixels {
		g.pixels[i] = ^shade
	}
}

// halve averages squares of 2 × 2 pixels.
func (g grayImage) halve() grayImage {
	half := newGrayImage(g.width/2, g.height/2)
	for y := range half.height {
		upper := g.row(2 * y)
		lower := g.row(2*y + 1)
		dst := half.row(y)
		for x := range dst {
			dst[x] = byte((int(upper[2*x]) + int(upper[2*x+1]) + int(lower[2*x]) + int(lower[2*x+1]) + 2) >> 2)
		}
	}

	return half
}

// interpolate returns the bilinear interpolation at a point. Points outside the image are white,
// and so are infinite ones.
func (g *grayImage) interpolate(x, y float64) byte {
	x, y = x-0.5, y-0.5
	if inBounds := x >= 0 && y >= 0 && x < float64(g.width-1) && y < float64(g.height-1); !inBounds {
		return 255
	}

	left := int(x)
	top := int(y)
	i := top*g.width + left
	dx, dy := x-float64(left), y-float64(top)
	upper := float64(g.pixels[i])*(1-dx) + float64(g.pixels[i+1])*dx
	lower := float64(g.pixels[i+g.width])*(1-dx) + float64(g.pixels[i+g.width+1])*dx
	return byte(upper*(1-dy) + lower*dy + 0.5)
}

// boxMean averages a row-major table of width columns over squares of 2·radius+1 cells. The squares
// are clipped at the borders.
func boxMean(table []float32, width, radius int) []float32 {
	return transposedRowMeans(transposedRowMeans(table, width, radius), len(table)/width, radius)
}

// transposedRowMeans averages along each row, and returns the result transposed.
func transposedRowMeans(table []float32, width, radius int) []float32 {
	means := make([]float32, len(table))
	height := len(table) / width
	for y := range height {
		row := table[y*width:][:width]
		var sum, count float32
		for x := -radius; x < width; x++ {
			if x+radius < width {
				sum = sum + row[x+radius]
				count++
			}

			if x-radius > 0 {
				sum = sum - row[x-radius-1]
				count--
			}

			if x >= 0 {
				means[x*height+y] = sum / count
			}
		}
	}

	return means
}

// toGray converts a decoder's image to grayscale. It may reuse the image's memory.
func toGray(img image.Image) grayImage {
	b := img.Bounds()
	switch p := img.(type) {
	case *image.YCbCr:
		return grayImage{pixels: p.Y, width: p.YStride}.crop(b.Dx(), b.Dy())
	case *image.Gray:
		return grayImage{pixels: p.Pix, width: p.Stride}.crop(b.Dx(), b.Dy())
	}

	g := newGrayImage(b.Dx(), b.Dy())
	shadeAt := shadeFunc(img)
	for y := range g.height {
		row := g.row(y)
		for x := range row {
			row[x] = shadeAt(b.Min.X+x, b.Min.Y+y)
		}
	}

	return g
}

// crop returns the top left part of g. It overwrites g's pixels.
func (g grayImage) crop(width, height int) grayImage {
	for y := range height {
		copy(g.pixels[y*width:(y+1)*width], g.pixels[y*g.width:])
	}

	return grayImage{pixels: g.pixels[:width*height], width: width, height: height}
}

// shadeFunc returns a function that gives the luminance of a pixel. Transparent pixels are white.
func shadeFunc(img image.Image) func(x, y int) byte {
	switch p := img.(type) {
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
