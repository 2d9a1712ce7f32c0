// Package disclosure renders the pages of a verified credential for display, and describes that
// disclosure for the verifier's own record.
//
// A page shows everything about the holder, so a verdict hands over the file only where the rule in
// package verdict allows it. This package decides nothing. Nodes and the command line both
// call Show, so they show the same content.
package disclosure

import (
	"encoding/base64"
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/draw"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A Rendering is a verdict with pages of the credential. It is personal data. Its JSON form is part
// of the HTTP API.
//
// It has no pages if the verdict disclosed nothing, or if the credential is a code, which has
// fields and no page.
type Rendering struct {
	// the verdict, whose credential.fields and credential.tags hold the signed fields
	Verdict *verdict.Verdict `json:"verdict"`
	// the number of pages in the file; a PDF counts as one page; absent if the file cannot be
	// opened
	PageCount int `json:"pageCount,omitzero"`
	// consecutive pages, starting with the requested page
	Pages []RenderedPage `json:"pages,omitzero"`
	// added on request, if the node can sign
	Receipt *SignedReceipt `json:"receipt,omitzero"`
}

// A SignedReceipt is a node's receipt for the verdict of a Rendering.
type SignedReceipt struct {
	Province trust.Province `json:"province"` // the province of the node that signed
	Node     string         `json:"node"`
	Envelope string         `json:"envelope"` // as text to save in a file
	PNG      []byte         `json:"png"`      // the envelope as a QR code
}

// A RenderedPage is one page of an OFD file, or a whole PDF. If it cannot be drawn, it has only
// Number and Omitted.
type RenderedPage struct {
	// the page number, starting at 1
	Number int `json:"number"`
	// the rendered page of an OFD file
	SVG string `json:"svg,omitzero"`
	// the revision that the issuer signed
	PDF []byte `json:"pdf,omitzero"`
	// the length of the signed revision; a node omits the PDF if the client's file begins with that
	// revision
	PDFBytes int `json:"pdfBytes,omitzero"`
	// content of the file that is not shown on the page
	Omitted []draw.Omission `json:"omitted,omitzero"`
}

// Size returns the number of bytes of p in JSON, approximately.
func (p RenderedPage) Size() int {
	size := len(p.SVG) + base64.StdEncoding.EncodedLen(len(p.PDF))
	for _, o := range p.Omitted {
		size += len(o.Code) + len(o.ZH) + len(o.EN)
	}

	return size
}

// The omissions of a whole page or file.
var (
	omissionNoSuchPage = draw.Omission{Code: "no-such-page", ZH: "文件没有这一页。", EN: "The file has no such page."}
	omissionTooCostly  = draw.Omission{
		Code: "too-costly",
		ZH:   "本页过于复杂，未能显示。",
		EN:   "The page is too complex to display.",
	}
	omissionNotDrawn = draw.Omission{
		Code: "not-drawn",
		ZH:   "无法依据已签名的内容显示本页。",
		EN:   "The page cannot be displayed, because it cannot be drawn from the signed content.",
	}
	omissionLaterChanges = draw.Omission{
		Code: "later-changes",
		ZH:   "这是签章时的版本。签章之后的改动未予显示。",
		EN:   "This is the version that was sealed. Later changes are not shown.",
	}
)

// Show returns v with the page firstPage (counted from 1), and with as many following pages as fit
// within a total Size of maxBytes. v must come directly from verdict.Judge. Drawing spends the
// verdict's remaining budget and never changes the verdict: a page that cannot be drawn is reported
// as an omission.
func Show(v *verdict.Verdict, firstPage, maxBytes int) *Rendering {
	showing := &Rendering{Verdict: v}
	file := v.Document()
	if file == nil {
		return showing
	}

	pageCount, renderPage, err := openPages(v, file)
	if err != nil {
		showing.Pages = []RenderedPage{placeholderPage(firstPage, err)}
		return showing
	}

	showing.PageCount = pageCount
	if firstPage < 1 || firstPage > pageCount {
		showing.Pages = []RenderedPage{{Number: firstPage, Omitted: []draw.Omission{omissionNoSuchPage}}}
		return showing
	}

	totalBytes := 0
	for pageNumber := firstPage; pageNumber <= pageCount && totalBytes <= maxBytes; pageNumber++ {
		page, err := renderPage(pageNumber)
		if err != nil {
			page = placeholderPage(pageNumber, err)
		}

		totalBytes += page.Size()

		// If earlier pages have spent the budget, a separate call may still be able to draw this
		// page.
		isExtraPage := pageNumber > firstPage
		if isExtraPage && (totalBytes > maxBytes || file.Budget.Err() != nil) {
			break
		}

		showing.Pages = append(showing.Pages, page)
	}

	return showing
}

// openPages returns the number of pages in the file, and a function that renders one page.
func openPages(
	v *verdict.Verdict,
	file *verdict.Document,
) (pageCount int, renderPage func(int) (RenderedPage, error), _ error) {
	if file.Format == pdf.Format {
		pdfPage := RenderedPage{Number: 1, PDF: file.File.Revision, PDFBytes: len(file.File.Revision)}
		if file.File.IsPartiallySigned {
			pdfPage.Omitted = []draw.Omission{omissionLaterChanges}
		}

		return 1, func(int) (RenderedPage, error) { return pdfPage, nil }, nil
	}

	document, err := draw.Open(file.Credential, v, file.Budget)
	if err != nil {
		return 0, nil, err
	}

	return document.PageCount(), func(number int) (RenderedPage, error) {
		page, err := document.RenderPage(number)
		if err != nil {
			return RenderedPage{}, err
		}

		return RenderedPage{Number: number, SVG: string(page.SVG()), Omitted: page.Omissions}, nil
	}, nil
}

// placeholderPage returns the page that stands for an error from drawing.
func placeholderPage(number int, err error) RenderedPage {
	if errors.Is(err, budget.ErrExhausted) || isTooLarge(err) {
		return RenderedPage{Number: number, Omitted: []draw.Omission{omissionTooCostly}}
	}

	return RenderedPage{Number: number, Omitted: []draw.Omission{omissionNotDrawn}}
}

func isTooLarge(err error) bool {
	refusal, ok := trust.AsRefusal(err)
	return ok && refusal.Code == trust.TooLarge
}

// A Record describes one disclosure for which no node writes a usage record. It contains none of
// the credential's fields.
type Record struct {
	Time       trust.Time     `json:"time"` // by the verifier's clock
	Province   trust.Province `json:"province"`
	Authority  string         `json:"authority"` // the issuer's code
	Issuer     string         `json:"issuer"`    // the issuer's name in the trust list
	Type       string         `json:"type,omitzero"`
	TypeName   string         `json:"typeName,omitzero"`
	TypeNameEN string         `json:"typeNameEn,omitzero"`
	// the credential's digest, as in a verdict and a receipt; anyone who has the credential can
	// find its records
	Credential trust.Digest   `json:"credential"`
	Result     verdict.Result `json:"result"`
}

// NewRecord returns the record of v, or nil if v disclosed nothing from a listed issuer.
func NewRecord(v *verdict.Verdict) *Record {
	if !v.HasDisclosure() || v.Issuer == nil {
		return nil
	}

	return &Record{
		Time:       v.EvaluatedAt,
		Province:   v.Issuer.Province,
		Authority:  v.Issuer.Authority,
		Issuer:     v.Issuer.Name,
		Type:       v.Credential.Type,
		TypeName:   v.Credential.TypeName,
		TypeNameEN: v.Credential.TypeNameEN,
		Credential: v.Credential.Digest,
		Result:     v.Result,
	}
}
