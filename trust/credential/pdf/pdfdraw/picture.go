package pdfdraw

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	imagedraw "image/draw"
	"image/jpeg"
	_ "image/png" // for image.Decode
	"slices"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/draw"
)

// picture draws m, and reports whether its image is readable.
func (p *Page) picture(m *draw.Picture, b *budget.Budget) bool {
	number, known := p.doc.images[m.Image]
	if !known {
		number = p.doc.addImage(m.Image, b)
		p.doc.images[m.Image] = number
	}

	if number == 0 {
		return false
	}

	if m.Alpha < 1 {
		p.state("/ca %.2f", m.Alpha)
	}

	// PDF has an image's first row at the top of a square whose y points up
	placed := draw.Matrix{1, 0, 0, -1, 0, 1}.Then(m.Matrix)
	p.op("cm", placed[:]...)
	fmt.Fprintf(&p.content, "/P%d Do\n", number)
	return true
}

// jpegSpaces lists the JPEGs that a PDF holds as they are.
var jpegSpaces = map[color.Model]string{color.YCbCrModel: "DeviceRGB", color.GrayModel: "DeviceGray"}

// addImage returns the number of the image's object, or 0.
func (d *Document) addImage(m *draw.Image, b *budget.Budget) int {
	head := fmt.Sprintf("/Type/XObject/Subtype/Image/Width %d/Height %d/BitsPerComponent 8/ColorSpace/",
		m.Width, m.Height)
	if c, err := jpeg.DecodeConfig(bytes.NewReader(m.Data)); err == nil && jpegSpaces[c.ColorModel] != "" {
		return d.add(pdfbuild.Stream(head+jpegSpaces[c.ColorModel]+"/Filter/DCTDecode", string(m.Data)))
	}

	if b.Charge(m.Width*m.Height, budget.PixelDecode) != nil {
		return 0
	}

	decoded, _, err := image.Decode(bytes.NewReader(m.Data))
	if err != nil {
		return 0
	}

	rgb, alpha := planes(decoded, m.Width, m.Height)
	mask := ""
	if slices.ContainsFunc(alpha, func(a byte) bool { return a != 0xff }) {
		mask = fmt.Sprintf("/SMask %d 0 R", d.add(pdfbuild.DeflatedStream(head+"DeviceGray", alpha)))
	}

	return d.add(pdfbuild.DeflatedStream(head+"DeviceRGB"+mask, rgb))
}

// planes returns three bytes of colour and one of opacity for each pixel, row by row.
func planes(m image.Image, width, height int) (rgb, alpha []byte) {
	row := image.NewNRGBA(image.Rect(0, 0, width, 1))
	rgb = make([]byte, 0, 3*width*height)
	alpha = make([]byte, 0, width*height)
	for y := range height {
		imagedraw.Draw(row, row.Rect, m, m.Bounds().Min.Add(image.Pt(0, y)), imagedraw.Src)
		for pixel := range slices.Chunk(row.Pix, 4) {
			rgb = append(rgb, pixel[:3]...)
			alpha = append(alpha, pixel[3])
		}
	}

	return rgb, alpha
}
