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

// drawPicture draws picture, and reports whether its image is readable.
func (p *Page) drawPicture(picture *draw.Picture, b *budget.Budget) bool {
	objectNumber, ok := p.doc.objectNumbersByImage[picture.Image]
	if !ok {
		objectNumber = p.doc.addImage(picture.Image, b)
		p.doc.objectNumbersByImage[picture.Image] = objectNumber
	}

	if objectNumber == 0 {
		return false
	}

	if picture.Alpha < 1 {
		p.setGraphicsState("/ca %.2f", picture.Alpha)
	}

	// PDF puts an image's first row at the top of a square whose y axis points up.
	imageMatrix := draw.Matrix{1, 0, 0, -1, 0, 1}.Then(picture.Matrix)
	p.writeOp("cm", imageMatrix[:]...)
	fmt.Fprintf(&p.content, "/P%d Do\n", objectNumber)
	return true
}

// jpegColorSpaces gives the PDF colour space for each kind of JPEG that a PDF can embed unchanged.
var jpegColorSpaces = map[color.Model]string{color.YCbCrModel: "DeviceRGB", color.GrayModel: "DeviceGray"}

// addImage adds an image to the document and returns its object number, or 0 on failure.
func (d *Document) addImage(img *draw.Image, b *budget.Budget) int {
	dictPrefix := fmt.Sprintf("/Type/XObject/Subtype/Image/Width %d/Height %d/BitsPerComponent 8/ColorSpace/",
		img.Width, img.Height)
	if c, err := jpeg.DecodeConfig(bytes.NewReader(img.Data)); err == nil && jpegColorSpaces[c.ColorModel] != "" {
		return d.addObject(
			pdfbuild.Stream(dictPrefix+jpegColorSpaces[c.ColorModel]+"/Filter/DCTDecode", string(img.Data)),
		)
	}

	if b.Charge(img.Width*img.Height, budget.CostPerDecodedPixel) != nil {
		return 0
	}

	decoded, _, err := image.Decode(bytes.NewReader(img.Data))
	if err != nil {
		return 0
	}

	rgb, alpha := splitAlpha(decoded, img.Width, img.Height)
	mask := ""
	if slices.ContainsFunc(alpha, func(a byte) bool { return a != 0xff }) {
		mask = fmt.Sprintf("/SMask %d 0 R", d.addObject(pdfbuild.DeflatedStream(dictPrefix+"DeviceGray", alpha)))
	}

	return d.addObject(pdfbuild.DeflatedStream(dictPrefix+"DeviceRGB"+mask, rgb))
}

// splitAlpha returns three bytes of colour and one of opacity for each pixel, row by row.
func splitAlpha(img image.Image, width, height int) (rgb, alpha []byte) {
	row := image.NewNRGBA(image.Rect(0, 0, width, 1))
	rgb = make([]byte, 0, 3*width*height)
	alpha = make([]byte, 0, width*height)
	for y := range height {
		imagedraw.Draw(row, row.Rect, img, img.Bounds().Min.Add(image.Pt(0, y)), imagedraw.Src)
		for pixel := range slices.Chunk(row.Pix, 4) {
			rgb = append(rgb, pixel[:3]...)
			alpha = append(alpha, pixel[3])
		}
	}

	return rgb, alpha
}
