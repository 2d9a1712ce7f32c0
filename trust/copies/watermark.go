package copies

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/beevik/etree"
)

// watermarkPages adds a foreground layer with the watermark to every page (GB/T 33190, 7.7). An
// annotation would be simpler, but viewers can hide it.
func (d *draft) watermarkPages(watermark []string) error {
	document, path := d.edit(entryFile, child(d.body, "DocRoot").Text())
	if document == nil || document.FindElement("Pages/Page") == nil {
		return errStructure
	}

	common := child(document, "CommonData")
	maxID := child(common, "MaxUnitID")
	stated, _ := strconv.ParseUint(strings.TrimSpace(maxID.Text()), 10, 31)
	d.lastID = max(stated, 1_000_000) // in case MaxUnitID is missing or too low
	resources := d.resources(common, path)
	if resources == nil {
		return errStructure
	}

	font := d.newID()
	add(child(resources, "Fonts"), "Font", "ID", font, "FontName", "宋体", "FamilyName", "宋体")
	for _, listed := range document.FindElements("Pages/Page") {
		page, _ := d.edit(path, listed.SelectAttrValue("BaseLoc", ""))
		if page == nil {
			return errStructure
		}

		area := box{0, 0, 210, 297}
		if e := cmp.Or(page.FindElement("Area/PhysicalBox"), common.FindElement("PageArea/PhysicalBox")); e != nil {
			_, err := fmt.Sscan(e.Text(), &area.x, &area.y, &area.width, &area.height)
			if err != nil || !(min(area.width, area.height) > 0) {
				return errStructure
			}
		}

		d.draw(add(child(page, "Content"), "Layer", "ID", d.newID(), "Type", "Foreground"), area, font, watermark)
	}

	maxID.SetText(strconv.FormatUint(d.lastID, 10))
	return nil
}

// resources returns the root of the document's public resource file, or nil if it is unreadable. It
// adds the file if it is missing. Some real documents name one that they do not contain.
func (d *draft) resources(common *etree.Element, document string) *etree.Element {
	named := child(common, "PublicRes")
	if root, path := d.edit(document, named.Text()); path != "" {
		return root
	}

	const path = "/CopyRes.xml"
	named.SetText(path)
	root := etree.NewElement("ofd:Res")
	root.CreateAttr("xmlns:ofd", namespace)
	root.CreateAttr("BaseLoc", "Res")
	d.paths = append(d.paths, path)
	d.edited[path] = root
	return root
}

// A box is a rectangle in millimetres.
type box struct{ x, y, width, height float64 }

// The length of a watermark's lines and their distance, in ems.
const (
	watermarkWidth   = 26
	watermarkLeading = 1.4
)

// watermarkSize returns the em with which the longest watermark fits within the shorter side.
func (b box) watermarkSize() float64 { return min(b.width, b.height) / 36 }

// watermarkMatrix rotates by 30° and moves to the centre.
func (b box) watermarkMatrix() [6]float64 {
	return [6]float64{.866, -.5, .5, .866, b.width / 2, b.height / 2}
}

// draw writes the watermark across a page.
func (d *draft) draw(layer *etree.Element, page box, font string, watermark []string) {
	size := page.watermarkSize()
	matrix := page.watermarkMatrix()
	lines := wrap(ems, watermarkWidth, watermark...)
	for i, line := range lines {
		text := add(layer, "TextObject", "ID", d.newID(), "Font", font, "Size", numbers(size), "Alpha", "110",
			"Boundary", numbers(page.x, page.y, page.width, page.height), "CTM", numbers(matrix[:]...))
		add(text, "FillColor", "Value", "200 30 30")
		var advances []float64
		for _, r := range line {
			advances = append(advances, size*ems(string(r)))
		}

		y := watermarkLeading * size * float64(i-len(lines)/2)
		add(
			text, "TextCode", "X", numbers(-size*ems(line)/2), "Y", numbers(y), "DeltaX", numbers(advances...),
		).SetText(line)
	}
}

func numbers(values ...float64) string { return strings.Trim(fmt.Sprintf("%.3f", values), "[]") }

// ems returns the width of text. Latin-1 characters are narrower than Chinese ones.
func ems(text string) (width float64) {
	for _, r := range text {
		if r <= unicode.MaxLatin1 {
			width += .6
		} else {
			width++
		}
	}

	return width
}

// wrap breaks paragraphs into lines of at most width ems, if possible at a space near the end. It
// replaces each run of whitespace with one space.
func wrap(ems func(string) float64, width float64, paragraphs ...string) (lines []string) {
	const longestWord = 16 // bytes
	for _, text := range paragraphs {
		text = strings.Join(strings.Fields(text), " ")
		start := 0
		used := 0.0
		for i, r := range text {
			if used += ems(string(r)); used <= width || r == ' ' {
				continue
			}

			end := i
			if space := strings.LastIndexByte(text[start:i], ' '); space > 0 && i-start-space <= longestWord {
				end = start + space + 1
			}

			lines = append(lines, strings.TrimSpace(text[start:end]))
			start = end
			used = ems(text[end:i] + string(r))
		}

		lines = append(lines, text[start:])
	}

	return lines
}
