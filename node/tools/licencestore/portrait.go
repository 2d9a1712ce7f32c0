package licencestore

import (
	"bytes"
	"encoding/base64"
	"image"
	"image/color"
	"image/png"
	"strings"
	"sync"

	"github.com/hutong-project/hutong/trust/query"
)

// isSpecimenHolder reports whether h is a holder of specimen licences: no region has the code
// 990000. No other holder may get placeholderPortrait, because a requester would file it as that
// person's photo.
func isSpecimenHolder(h query.Holder) bool { return strings.HasPrefix(h.Number, "990000") }

// placeholderPortrait returns a PNG in base64 that stands in for a specimen's photo. It has no
// face, so that nobody takes it for a likeness.
var placeholderPortrait = sync.OnceValue(func() string {
	const width, height = 358, 441 // pixels, as on an identity card

	background := color.RGBA{0xd6, 0xe6, 0xf5, 0xff}
	coat := color.RGBA{0x35, 0x4f, 0x73, 0xff}
	skin := color.RGBA{0xec, 0xc4, 0xa0, 0xff}
	hair := color.RGBA{0x2b, 0x26, 0x24, 0xff}
	picture := image.NewPaletted(image.Rect(0, 0, width, height), color.Palette{background, coat, skin, hair})

	drawEllipse := func(centreY, radiusX, radiusY int, c color.Color) {
		index := uint8(picture.Palette.Index(c))
		for y := -radiusY; y <= radiusY; y++ {
			for x := -radiusX; x <= radiusX; x++ {
				dx := float64(x) / float64(radiusX)
				dy := float64(y) / float64(radiusY)
				if dx*dx+dy*dy < 1 {
					picture.SetColorIndex(width/2+x, centreY+y, index)
				}
			}
		}
	}

	drawEllipse(height, 165, 125, coat)
	drawEllipse(295, 38, 55, skin) // neck
	drawEllipse(160, 96, 105, hair)
	drawEllipse(200, 80, 95, skin)

	var file bytes.Buffer
	_ = png.Encode(&file, picture) // writing to a buffer cannot fail
	return base64.StdEncoding.EncodeToString(file.Bytes())
})
