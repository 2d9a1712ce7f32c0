package copies

import (
	"slices"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfdraw"
	"github.com/hutong-project/hutong/trust/draw"
	"github.com/hutong-project/hutong/trust/verdict"
)

// An omission is something that is missing from one page of the licence in a PDF copy.
type omission struct {
	pageNumber int // from 1
	draw.Omission
}

var (
	pagesOmission = draw.Omission{
		Code: "pages",
		ZH:   "自本页起的照面未能绘出。",
		EN:   "This page and any later ones could not be drawn.",
	}
	pictureOmission = draw.Omission{Code: "picture", ZH: "有图像无法解码或过大。", EN: "An image is corrupt or too large."}
)

// drawPages adds the original's pages with the watermark across each. A page that cannot be drawn
// is not an error: the signed fields are still usable, and the copy says what is missing.
func drawPages(doc *pdfdraw.Document, original []byte, watermark []string) (omissions []omission) {
	workBudget := budget.New(verdict.MaxWork, nil)
	licence, err := draw.OpenTrusted(original, workBudget)
	if err != nil {
		return []omission{{1, pagesOmission}}
	}

	for pageNumber := 1; pageNumber <= licence.PageCount(); pageNumber++ {
		displayList, err := licence.RenderPage(pageNumber)
		if err != nil {
			return append(omissions, omission{pageNumber, pagesOmission})
		}

		page := doc.AddPage(displayList.Width, displayList.Height)
		if !page.Draw(displayList.Elements, workBudget) {
			omissions = append(omissions, omission{pageNumber, pictureOmission})
		}

		for _, o := range displayList.Omissions {
			// The store's fonts may have the character, and the copy explains its own placeholder
			// boxes.
			if o.Code != "private-character" {
				omissions = append(omissions, omission{pageNumber, o})
			}
		}

		watermarkPage(doc, page, box{0, 0, displayList.Width, displayList.Height}, watermark)
	}

	return omissions
}

// watermarkPage draws the same watermark on a PDF page that a draft draws on an OFD page.
func watermarkPage(doc *pdfdraw.Document, page *pdfdraw.Page, area box, watermark []string) {
	fontSize := area.watermarkFontSize()
	lines := wrapText(doc.WidthInEms, watermarkWidth, watermark...)
	for i, line := range lines {
		lineMatrix := draw.Matrix{
			fontSize,
			0,
			0,
			fontSize,
			-fontSize * doc.WidthInEms(line) / 2,
			watermarkLeading * fontSize * float64(i-len(lines)/2),
		}
		page.WriteTransformedText(
			lineMatrix.Then(area.watermarkMatrix()),
			draw.Color{R: 0.78, G: 0.12, B: 0.12, A: 0.43},
			line,
		)
	}
}

func omissionCodes(omissions []omission) (codes []string) {
	for _, o := range omissions {
		codes = append(codes, o.Code)
	}

	slices.Sort(codes)
	return slices.Compact(codes)
}
