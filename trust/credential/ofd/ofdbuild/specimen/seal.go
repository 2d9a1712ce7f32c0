package specimen

import (
	"math"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
)

// Seal returns the picture of a round red seal, with the owner's name around a star and 样本专用章 below
// it. The picture is itself an OFD file, as on electronic invoices, so we do not have to supply a
// font for its text.
func Seal(owner string) (ofdbuild.Picture, error) {
	// The name spans at most maxArc radians.
	const (
		side           = 40
		baselineRadius = 13.2
		maxArc         = 3.9
	)
	c := newCanvas(side, side)
	centre := point{side / 2, side / 2}
	c.drawPath(
		pen{stroke: red, width: 1.1},
		curve(12, func(t float64) point { return polar(centre, 19.2, 2*math.Pi*t) }),
	)
	c.drawPath(pen{fill: red}, star(centre, 5, 6.2, 2.37))
	name := []rune(owner)
	anglePerChar := min(0.46, maxArc/float64(max(1, len(name))))
	f := font{size: min(4.8, baselineRadius*anglePerChar), colour: red, bold: true}
	for i, char := range name {
		f.angle = anglePerChar * (float64(i) - float64(len(name)-1)/2)
		baselinePoint := polar(centre, baselineRadius, f.angle)
		start := polar(baselinePoint, -f.advance(char)/2, f.angle+math.Pi/2)
		c.drawText(start.x, start.y, f, side, string(char))
	}

	c.drawCentredText(centre.x, 32.6, font{size: 3.6, colour: red, bold: true, spacing: 0.2}, 22, "样本专用章")
	file, err := c.buildFiles(nil).Zip()
	return ofdbuild.Picture{Type: "OFD", Data: file}, err
}
