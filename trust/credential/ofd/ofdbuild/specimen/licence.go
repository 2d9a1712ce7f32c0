// Package specimen makes sample OFD licences (GB/T 33190) for the demo, for tests and for
// screenshots, where a real licence would expose a person. A page has a frame, a title, labelled
// fields, an invented portrait and the words 样本 SPECIMEN. It has no state emblem and follows no
// real form, so it cannot pass for a real licence.
//
// Like most real licences, a specimen names the font 宋体 and does not embed it. To seal one:
//
//	info.Picture, err = specimen.Seal("示例市行政审批局") // in the ofdbuild.SealInfo of the seal
//	files, err := specimen.Document(metadata...).Seal(seal, key, certificate, now, specimen.StampAnnot)
//
// Tests call ofdtest.Authority.Specimen, which does both.
package specimen

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
)

// The page is A5, landscape. All lengths in this package are millimetres.
const (
	Width  = 210
	Height = 148
)

// StampAnnot is the XML element that puts a seal over the issuer's name.
const StampAnnot = `<ofd:StampAnnot ID="1" PageRef="1" Boundary="147 89 40 40"/>`

// maxRows is the number of labelled fields that fit on the page.
const maxRows = 8

// labelsByField are the printed names of some fields of GB/T 36903. Other fields are printed under
// their own names.
var labelsByField = map[string]string{
	"持证主体":      "姓名",
	"持证主体代码":    "证件号码",
	"证照有效期起始日期": "有效期自",
	"证照有效期截止日期": "有效期至",
}

// Colours, as red, green and blue.
const (
	ink   = "28 32 36"
	green = "23 92 84"
	mint  = "196 224 214"
	gold  = "176 141 72"
	grey  = "96 108 106"
	paper = "250 252 246"
	red   = "216 30 34"
)

// Document returns an unsigned licence of one page. metadata alternates names and values, which may
// contain markup characters.
//
// The page shows 证照名称 as its title, 证照颁发机构 and 证照颁发日期 under the seal, and 证照标识 or
// ZZBS at its foot. It lists the first eight other fields. The portrait depends on 持证主体 alone.
func Document(metadata ...string) ofdbuild.Files {
	c := newCanvas(Width, Height)
	fixedFields := map[string]string{}
	var rows [][]string
	var holder string
	for field := range slices.Chunk(metadata[:len(metadata)&^1], 2) {
		switch field[0] {
		case "证照名称", "证照颁发机构", "证照颁发日期", "证照标识", "ZZBS":
			fixedFields[field[0]] = field[1]
			continue
		case "持证主体":
			holder = field[1]
		}

		rows = append(rows, field)
	}

	c.drawBackground()
	c.drawFrame()
	c.drawHeading(cmp.Or(fixedFields["证照名称"], "电子证照"))
	c.drawRows(rows[:min(len(rows), maxRows)])
	c.drawImage(152, 46, 30, 40, Portrait(holder))
	c.drawPath(pen{stroke: gold, width: 0.3}, rectangle(151.2, 45.2, 31.6, 41.6))
	c.drawCentredText(167, 108, font{size: 4, colour: ink}, 56, fixedFields["证照颁发机构"])
	c.drawCentredText(167, 115, font{size: 3.6, colour: ink}, 56, formatDate(fixedFields["证照颁发日期"]))
	c.drawCentredText(
		Width/2,
		133.5,
		font{size: 2.8, colour: grey},
		170,
		cmp.Or(fixedFields["证照标识"], fixedFields["ZZBS"]),
	)
	c.drawWatermark()
	return c.buildFiles(metadata)
}

// formatDate returns a date of the form 20260131 as 2026年1月31日, and any other text as it is.
func formatDate(text string) string {
	if day, err := time.Parse("20060102", text); err == nil {
		return day.Format("2006年1月2日")
	}

	return text
}

// drawBackground tints the page and draws a rosette in its middle.
func (c *canvas) drawBackground() {
	const (
		petals  = 12
		steps   = 96
		strands = 4
	)
	c.drawPath(pen{fill: paper}, rectangle(0, 0, Width, Height))
	var rosette outline
	for _, ring := range []struct{ radius, amplitude float64 }{{36, 6}, {25, 5}, {15, 5}} {
		for strand := range strands {
			rosette += curve(steps, func(t float64) point {
				r := ring.radius + ring.amplitude*math.Sin(2*math.Pi*(petals*t+float64(strand)/strands))
				return polar(point{Width / 2, 84}, r, 2*math.Pi*t)
			})
		}
	}

	c.drawPath(pen{stroke: "222 238 230", width: 0.2}, rosette)
}

// drawFrame draws a band of interwoven waves between two lines, with a square in each corner.
func (c *canvas) drawFrame() {
	const (
		outerMargin = 5.0
		bandWidth   = 6.0
		strands     = 3
	)
	const (
		innerMargin  = outerMargin + bandWidth
		middleMargin = outerMargin + bandWidth/2
	)
	insetRectangle := func(margin float64) outline { return rectangle(margin, margin, Width-2*margin, Height-2*margin) }
	c.drawPath(pen{stroke: mint, width: bandWidth}, insetRectangle(middleMargin))
	var waves, squares, stars outline
	corners := []point{
		{middleMargin, middleMargin},
		{Width - middleMargin, middleMargin},
		{Width - middleMargin, Height - middleMargin},
		{middleMargin, Height - middleMargin},
	}
	for i, from := range corners {
		to := corners[(i+1)%len(corners)]
		length := math.Hypot(to.x-from.x, to.y-from.y)
		dx := (to.x - from.x) / length
		dy := (to.y - from.y) / length
		periods := math.Round(length / 11)
		for strand := range strands {
			waves += curve(4*int(periods), func(t float64) point {
				offset := 0.4 * bandWidth * math.Sin(2*math.Pi*(periods*t+float64(strand)/strands))
				return point{from.x + dx*length*t - dy*offset, from.y + dy*length*t + dx*offset}
			})
		}

		squares += rectangle(from.x-bandWidth/2, from.y-bandWidth/2, bandWidth, bandWidth)
		stars += star(from, 4, 2.4, 0.9)
	}

	c.drawPath(pen{stroke: green, width: 0.18}, waves)
	c.drawPath(pen{fill: green}, squares)
	c.drawPath(pen{fill: mint}, stars)
	c.drawPath(pen{stroke: green, width: 0.45}, insetRectangle(outerMargin)+insetRectangle(innerMargin))
	c.drawPath(pen{stroke: gold, width: 0.25}, insetRectangle(innerMargin+1.3))
}

func (c *canvas) drawHeading(title string) {
	c.drawCentredText(Width/2, 30, font{size: 10.5, colour: green, bold: true, spacing: 2.5}, 160, title)
	c.drawCentredText(Width/2, 39, font{size: 3.2, colour: gold, spacing: 0.6}, 60, "样本，不作为任何凭证")
	c.drawPath(
		pen{stroke: gold, width: 0.25},
		line(point{42, 37.9}, point{80, 37.9})+line(point{130, 37.9}, point{168, 37.9}),
	)
}

func (c *canvas) drawRows(fields [][]string) {
	const (
		left      = 24
		valueLeft = 52
		right     = 134
		top       = 53
	)
	rowHeight := min(12, 70/float64(max(1, len(fields)-1)))
	var underlines outline
	for i, field := range fields {
		y := top + float64(i)*rowHeight
		c.drawText(left, y, font{size: 4, colour: green}, valueLeft-left-3, cmp.Or(labelsByField[field[0]], field[0]))
		c.drawText(valueLeft, y, font{size: 5, colour: ink}, right-valueLeft, formatDate(field[1]))
		underlines += line(point{valueLeft - 1, y + 2}, point{right, y + 2})
	}

	if underlines != "" {
		c.drawPath(pen{stroke: "160 190 182", width: 0.15}, underlines)
	}
}

// drawWatermark writes 样本 SPECIMEN across the page.
func (c *canvas) drawWatermark() {
	c.drawText(46, 119, font{size: 15, colour: red, alpha: 60, bold: true, spacing: 1.2, angle: -0.4}, Width,
		"样本 SPECIMEN")
}
