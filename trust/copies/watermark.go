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
	document, documentPath := d.editFile(entryFile, ensureChild(d.body, "DocRoot").Text())
	if document == nil || document.FindElement("Pages/Page") == nil {
		return errStructure
	}

	commonData := ensureChild(document, "CommonData")
	maxIDElement := ensureChild(commonData, "MaxUnitID")
	declaredMaxID, _ := strconv.ParseUint(strings.TrimSpace(maxIDElement.Text()), 10, 31)
	d.lastID = max(declaredMaxID, 1_000_000) // in case MaxUnitID is missing or too low
	resources := d.ensureResources(commonData, documentPath)
	if resources == nil {
		return errStructure
	}

	fontID := d.newID()
	addChild(ensureChild(resources, "Fonts"), "Font", "ID", fontID, "FontName", "宋体", "FamilyName", "宋体")
	for _, pageRef := range document.FindElements("Pages/Page") {
		page, _ := d.editFile(documentPath, pageRef.SelectAttrValue("BaseLoc", ""))
		if page == nil {
			return errStructure
		}

		area := box{0, 0, 210, 297}
		if e := cmp.Or(page.FindElement("Area/PhysicalBox"), commonData.FindElement("PageArea/PhysicalBox")); e != nil {
			_, err := fmt.Sscan(e.Text(), &area.x, &area.y, &area.width, &area.height)
			if err != nil || !(min(area.width, area.height) > 0) {
				return errStructure
			}
		}

		d.drawWatermark(
			addChild(ensureChild(page, "Content"), "Layer", "ID", d.newID(), "Type", "Foreground"),
			area,
			fontID,
			watermark,
		)
	}

	maxIDElement.SetText(strconv.FormatUint(d.lastID, 10))
	return nil
}

// ensureResources returns the root of the document's public resource file, or nil if it is
// unreadable. It adds the file if it is missing. Some real documents name a resource file that they
// do not contain.
func (d *draft) ensureResources(commonData *etree.Element, documentPath string) *etree.Element {
	resourceRef := ensureChild(commonData, "PublicRes")
	if root, path := d.editFile(documentPath, resourceRef.Text()); path != "" {
		return root
	}

	const path = "/CopyRes.xml"
	resourceRef.SetText(path)
	root := etree.NewElement("ofd:Res")
	root.CreateAttr("xmlns:ofd", namespace)
	root.CreateAttr("BaseLoc", "Res")
	d.paths = append(d.paths, path)
	d.editedRoots[path] = root
	return root
}

// A box is a rectangle in millimetres.
type box struct{ x, y, width, height float64 }

// The width and spacing of a watermark's lines, in ems.
const (
	watermarkWidth   = 26
	watermarkLeading = 1.4
)

// watermarkFontSize returns the font size at which the longest watermark fits within the shorter
// side.
func (b box) watermarkFontSize() float64 { return min(b.width, b.height) / 36 }

// watermarkMatrix rotates by 30° and moves to the centre.
func (b box) watermarkMatrix() [6]float64 {
	return [6]float64{.866, -.5, .5, .866, b.width / 2, b.height / 2}
}

// drawWatermark writes the watermark across a page.
func (d *draft) drawWatermark(layer *etree.Element, area box, fontID string, watermark []string) {
	fontSize := area.watermarkFontSize()
	matrix := area.watermarkMatrix()
	lines := wrapText(widthInEms, watermarkWidth, watermark...)
	for i, line := range lines {
		textObject := addChild(
			layer,
			"TextObject",
			"ID",
			d.newID(),
			"Font",
			fontID,
			"Size",
			formatNumbers(fontSize),
			"Alpha",
			"110",
			"Boundary",
			formatNumbers(area.x, area.y, area.width, area.height),
			"CTM",
			formatNumbers(matrix[:]...),
		)
		addChild(textObject, "FillColor", "Value", "200 30 30")
		var advances []float64
		for _, r := range line {
			advances = append(advances, fontSize*widthInEms(string(r)))
		}

		y := watermarkLeading * fontSize * float64(i-len(lines)/2)
		addChild(
			textObject,
			"TextCode",
			"X",
			formatNumbers(-fontSize*widthInEms(line)/2),
			"Y",
			formatNumbers(y),
			"DeltaX",
			formatNumbers(advances...),
		).SetText(line)
	}
}

func formatNumbers(values ...float64) string { return strings.Trim(fmt.Sprintf("%.3f", values), "[]") }

// widthInEms returns the width of text. Latin-1 characters are narrower than Chinese ones.
func widthInEms(text string) (width float64) {
	for _, r := range text {
		if r <= unicode.MaxLatin1 {
			width += .6
		} else {
			width++
		}
	}

	return width
}

// wrapText breaks paragraphs into lines of at most maxWidth ems, if possible at a space near the
// end. It replaces each run of whitespace with one space.
func wrapText(measure func(string) float64, maxWidth float64, paragraphs ...string) (lines []string) {
	const maxWordBytes = 16
	for _, text := range paragraphs {
		text = strings.Join(strings.Fields(text), " ")
		start := 0
		lineWidth := 0.0
		for i, r := range text {
			if lineWidth += measure(string(r)); lineWidth <= maxWidth || r == ' ' {
				continue
			}

			end := i
			if space := strings.LastIndexByte(text[start:i], ' '); space > 0 && i-start-space <= maxWordBytes {
				end = start + space + 1
			}

			lines = append(lines, strings.TrimSpace(text[start:end]))
			start = end
			lineWidth = measure(text[end:i] + string(r))
		}

		lines = append(lines, text[start:])
	}

	return lines
}
