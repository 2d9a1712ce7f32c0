package copies

import (
	"slices"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfdraw"
	"github.com/hutong-project/hutong/trust/draw"
	"github.com/hutong-project/hutong/trust/verdict"
)

// An omission is what one page of the licence lacks in a PDF copy.
type omission struct {
	page int // from 1
	draw.Omission
}

var (
	laterPages = draw.Omission{
		Code: "pages",
		ZH:   "自本页起的照面未能绘出。",
		EN:   "This page and any later ones could not be drawn.",
	}
	badPicture = draw.Omission{Code: "picture", ZH: "有图像无法解码或过大。", EN: "An image is damaged or too large."}
)

// drawPages adds the original's pages with the watermark across each. A page that cannot be drawn
// does not stop the copy: its signed fields still serve, and it says what is missing.
func drawPages(doc *pdfdraw.Document, original []byte, watermark []string) (omitted []omission) {
	b := budget.New(verdict.MaxWork, nil)
	licence, err := draw.OpenOwn(original, b)
	if err != nil {
		return []omission{{1, laterPages}}
	}

	for n := 1; n <= licence.Pages(); n++ {
		list, err := licence.Page(n)
		if err != nil {
			return append(omitted, omission{n, laterPages})
		}

		page := doc.AddPage(list.Width, list.Height)
		if !page.Draw(list.Elements, b) {
			omitted = append(omitted, omission{n, badPicture})
		}

		for _, o := range list.Omitted {
			if o.Code != "private-character" { // the store's fonts may have it, and the copy explains its own boxes
				omitted = append(omitted, omission{n, o})
			}
		}

		watermarkPage(doc, page, box{0, 0, list.Width, list.Height}, watermark)
	}

	return omitted
}

// watermarkPage writes the watermark as draft.draw does.
func watermarkPage(doc *pdfdraw.Document, page *pdfdraw.Page, area box, watermark []string) {
	size := area.watermarkSize()
	lines := wrap(doc.Ems, watermarkWidth, watermark...)
	for i, line := range lines {
		start := draw.Matrix{
			size,
			0,
			0,
			size,
			-size * doc.Ems(line) / 2,
			watermarkLeading * size * float64(i-len(lines)/2),
		}
		page.Line(start.Then(area.watermarkMatrix()), draw.Color{R: 0.78, G: 0.12, B: 0.12, A: 0.43}, line)
	}
}

func codesOf(omitted []omission) (codes []string) {
	for _, o := range omitted {
		codes = append(codes, o.Code)
	}

	slices.Sort(codes)
	return slices.Compact(codes)
}
