package specimen

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
)

// The fixed object IDs of a document. Graphic objects use the IDs that follow.
const (
	pageID = 1 + iota
	layerID
	fontID
	imageID
)

// A canvas collects the graphic objects of one page (GB/T 33190, 8 to 11).
type canvas struct {
	pageBox string // the page, as an ST_Box
	objects strings.Builder
	lastID  int
	jpeg    []byte // the page's one image, or nil
}

func newCanvas(width, height float64) *canvas {
	return &canvas{pageBox: "0 0 " + formatNumber(width) + " " + formatNumber(height), lastID: imageID}
}

// addObject appends an element with the next ID. format continues its start tag.
func (c *canvas) addObject(element, format string, args ...any) {
	c.lastID++
	fmt.Fprintf(&c.objects, "<ofd:%s ID=\"%d\" %s</ofd:%[1]s>\n", element, c.lastID, fmt.Sprintf(format, args...))
}

// A pen either fills or strokes.
type pen struct {
	fill, stroke string // colours
	width        float64
}

func (c *canvas) drawPath(p pen, o outline) {
	paint := fmt.Sprintf(`Fill="true" Stroke="false"><ofd:FillColor Value="%s"/>`, p.fill)
	if p.stroke != "" {
		paint = fmt.Sprintf(`LineWidth="%s"><ofd:StrokeColor Value="%s"/>`, formatNumber(p.width), p.stroke)
	}

	c.addObject("PathObject", `Boundary="%s" %s<ofd:AbbreviatedData>%s</ofd:AbbreviatedData>`,
		c.pageBox, paint, strings.TrimSpace(string(o)))
}

func (c *canvas) drawImage(x, y, width, height float64, jpeg []byte) {
	c.jpeg = jpeg
	c.addObject("ImageObject", `Boundary="%g %g %g %g" CTM="%[3]g 0 0 %[4]g 0 0" ResourceID="%d">`,
		x, y, width, height, imageID)
}

// A font is a style for setting text in 宋体.
type font struct {
	size, spacing float64
	colour        string
	alpha         int // from 1 to 255; 0 is opaque
	bold          bool
	angle         float64 // of the baseline, in radians, clockwise
}

// advance returns the distance to the next character. The Latin letters of 宋体 are half as wide as
// the others.
func (f font) advance(char rune) float64 {
	if char < utf8.RuneSelf {
		return f.size/2 + f.spacing
	}

	return f.size + f.spacing
}

// fit returns f, made smaller if text needs more than maxWidth, and the width of text in that font.
func (f font) fit(text string, maxWidth float64) (fitted font, width float64) {
	for _, char := range text {
		width += f.advance(char)
	}

	if width -= f.spacing; width > maxWidth {
		f.size = f.size * maxWidth / width
		f.spacing = f.spacing * maxWidth / width
		width = maxWidth
	}

	return f, width
}

// drawText writes a line whose baseline starts at x, y, and which is at most maxWidth wide.
func (c *canvas) drawText(x, y float64, f font, maxWidth float64, text string) {
	if text == "" {
		return
	}

	f, _ = f.fit(text, maxWidth)
	var advances []string
	for _, char := range text {
		advances = append(advances, formatNumber(f.advance(char)))
	}

	deltas := ""
	weight := 400
	if len(advances) > 1 {
		deltas = ` DeltaX="` + strings.Join(advances[:len(advances)-1], " ") + `"`
	}

	if f.bold {
		weight = 700
	}

	sin, cos := math.Sincos(f.angle)
	matrix := strings.TrimSpace(fmt.Sprintf("%v%v%v", point{cos, sin}, point{-sin, cos}, point{x, y}))
	c.addObject(
		"TextObject",
		`Boundary="%s" CTM="%s" Font="%d" Size="%s" Weight="%d" Alpha="%d"><ofd:FillColor Value="%s"/>`+
			`<ofd:TextCode X="0" Y="0"%s>%s</ofd:TextCode>`,
		c.pageBox,
		matrix,
		fontID,
		formatNumber(f.size),
		weight,
		cmp.Or(f.alpha, 255),
		f.colour,
		deltas,
		escapeXML(text),
	)
}

// drawCentredText is like drawText, but x is the middle of the line.
func (c *canvas) drawCentredText(x, y float64, f font, maxWidth float64, text string) {
	_, width := f.fit(text, maxWidth)
	c.drawText(x-width/2, y, f, maxWidth, text)
}

func escapeXML(text string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(text)) // a Builder does not fail
	return b.String()
}

// buildFiles returns the unsigned package of the page. metadata alternates names and values.
func (c *canvas) buildFiles(metadata []string) ofdbuild.Files {
	escapedMetadata := make([]string, len(metadata))
	for i, text := range metadata {
		escapedMetadata[i] = escapeXML(text)
	}

	files := ofdbuild.Document(escapedMetadata...)
	media := ""
	addXMLFile := func(name, root, format string, args ...any) {
		files = files.WithFile(
			name,
			fmt.Appendf(nil, `%s<ofd:%s xmlns:ofd="http://www.ofdspec.org/2016"%s</ofd:%[2]s>`,
				xml.Header, root, fmt.Sprintf(format, args...)),
		)
	}

	if c.jpeg != nil {
		files = files.WithFile("Doc_0/Res/Portrait.jpg", c.jpeg)
		media = fmt.Sprintf(
			`<ofd:MultiMedias><ofd:MultiMedia ID="%d" Type="Image" Format="JPEG"><ofd:MediaFile>Portrait.jpg</ofd:MediaFile>`+
				`</ofd:MultiMedia></ofd:MultiMedias>`,
			imageID,
		)
	}

	addXMLFile(
		"Doc_0/Document.xml",
		"Document",
		`><ofd:CommonData><ofd:MaxUnitID>%d</ofd:MaxUnitID><ofd:PageArea><ofd:PhysicalBox>%s</ofd:PhysicalBox>`+
			`</ofd:PageArea><ofd:PublicRes>PublicRes.xml</ofd:PublicRes></ofd:CommonData>`+
			`<ofd:Pages><ofd:Page ID="%d" BaseLoc="Pages/Page_0/Content.xml"/></ofd:Pages>`,
		c.lastID,
		c.pageBox,
		pageID,
	)
	addXMLFile("Doc_0/PublicRes.xml", "Res",
		` BaseLoc="Res"><ofd:Fonts><ofd:Font ID="%d" FontName="宋体" FamilyName="宋体"/></ofd:Fonts>%s`, fontID, media)
	addXMLFile(ofdbuild.PageFile, "Page", `><ofd:Content><ofd:Layer ID="%d">%s</ofd:Layer></ofd:Content>`,
		layerID, c.objects.String())
	return files
}
