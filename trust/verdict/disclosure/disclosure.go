// Package disclosure renders the pages of a verified credential for display, and describes that
// disclosure for the verifier's own record.
//
// A page shows everything about the holder, so a verdict hands over the file only where the rule in
// package verdict allows it. This package decides nothing. Nodes, the command line and the offline
// page all call Show, so they show the same.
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

// A Showing is a verdict with pages of the credential. It is personal data. Its JSON form is part
// of the HTTP API.
//
// It has no pages if the verdict disclosed nothing, or if the credential is a code, which has
// fields and no page.
type Showing struct {
	// its credential.fields and credential.tags have the signed fields
	Verdict *verdict.Verdict `json:"verdict"`
	// of the file; a PDF counts as one page; absent if the file cannot be opened
	PageCount int `json:"pageCount,omitzero"`
	// consecutive, from the one that was asked for
	Pages []ShownPage `json:"pages,omitzero"`
	// a node adds it on request, if it can sign
	Receipt *SignedReceipt `json:"receipt,omitzero"`
}

// A SignedReceipt is a node's receipt for the verdict of a Showing.
type SignedReceipt struct {
	Province trust.Province `json:"province"` // of the node that signed
	Node     string         `json:"node"`
	Envelope string         `json:"envelope"` // as text to save in a file
	PNG      []byte         `json:"png"`      // the envelope as a QR code
}

// A ShownPage is one page of an OFD file, or a whole PDF. If it cannot be drawn, it has only Number
// and Omitted.
type ShownPage struct {
	// from 1
	Number int `json:"number"`
	// of an OFD file
	SVG string `json:"svg,omitzero"`
	// the revision that the issuer signed
	PDF []byte `json:"pdf,omitzero"`
	// the length of that revision; a node sends no PDF to a client whose file begins with it
	PDFBytes int `json:"pdfBytes,omitzero"`
	// what the file has and the page lacks
	Omitted []draw.Omission `json:"omitted,omitzero"`
}

// Size returns the number of bytes of p in JSON, approximately.
func (p ShownPage) Size() int {
	size := len(p.SVG) + base64.StdEncoding.EncodedLen(len(p.PDF))
	for _, o := range p.Omitted {
		size += len(o.Code) + len(o.ZH) + len(o.EN)
	}

	return size
}

// The omissions of a whole page or file.
var (
	noSuchPage = draw.Omission{Code: "no-such-page", ZH: "文件没有这一页。", EN: "The file has no such page."}
	tooCostly  = draw.Omission{
		Code: "too-costly",
		ZH:   "本页过于复杂，未能显示。",
		EN:   "The page is too complex to be drawn.",
	}
	notDrawn = draw.Omission{
		Code: "not-drawn",
		ZH:   "本页无法从已签名的内容中画出，未能显示。",
		EN:   "The page cannot be drawn from what the issuer signed.",
	}
	laterBytes = draw.Omission{
		Code: "later-changes",
		ZH:   "这是签章时的版本。签章之后的改动未予显示。",
		EN:   "This is the version that was sealed. Later changes are not shown.",
	}
)

// Show returns v with the page of this number, from 1, and with as many following pages as keep the
// Size of all within maxBytes. v must come straight from verdict.Judge. Drawing spends what is left of
// the verdict's budget, and never changes the verdict: a page that cannot be drawn is an omission.
func Show(v *verdict.Verdict, number, maxBytes int) *Showing {
	s := &Showing{Verdict: v}
	file := v.Document()
	if file == nil {
		return s
	}

	count, pageAt, err := open(v, file)
	if err != nil {
		s.Pages = []ShownPage{undrawn(number, err)}
		return s
	}

	s.PageCount = count
	if number < 1 || number > count {
		s.Pages = []ShownPage{{Number: number, Omitted: []draw.Omission{noSuchPage}}}
		return s
	}

	size := 0
	for n := number; n <= count && size <= maxBytes; n++ {
		page, err := pageAt(n)
		if err != nil {
			page = undrawn(n, err)
		}

		size += page.Size()

		// If earlier pages have spent the budget, this one may still be drawn by a call of its own.
		isFollowing := n > number
		if isFollowing && (size > maxBytes || file.Budget.Err() != nil) {
			break
		}

		s.Pages = append(s.Pages, page)
	}

	return s
}

// open returns the number of the file's pages, and a function that makes one of them.
func open(v *verdict.Verdict, file *verdict.Document) (count int, pageAt func(int) (ShownPage, error), _ error) {
	if file.Format == pdf.Format {
		whole := ShownPage{Number: 1, PDF: file.File.Revision, PDFBytes: len(file.File.Revision)}
		if file.File.IsPartiallySigned {
			whole.Omitted = []draw.Omission{laterBytes}
		}

		return 1, func(int) (ShownPage, error) { return whole, nil }, nil
	}

	document, err := draw.Open(file.Credential, v, file.Budget)
	if err != nil {
		return 0, nil, err
	}

	return document.PageCount(), func(number int) (ShownPage, error) {
		page, err := document.RenderPage(number)
		if err != nil {
			return ShownPage{}, err
		}

		return ShownPage{Number: number, SVG: string(page.SVG()), Omitted: page.Omissions}, nil
	}, nil
}

// undrawn returns the page that stands for an error from drawing.
func undrawn(number int, err error) ShownPage {
	if errors.Is(err, budget.ErrExhausted) || isTooLarge(err) {
		return ShownPage{Number: number, Omitted: []draw.Omission{tooCostly}}
	}

	return ShownPage{Number: number, Omitted: []draw.Omission{notDrawn}}
}

func isTooLarge(err error) bool {
	refusal, ok := trust.AsRefusal(err)
	return ok && refusal.Code == trust.TooLarge
}

// A Record notes one disclosure where no node writes a record of use. It has no field of the
// credential.
type Record struct {
	Time       trust.Time     `json:"time"` // by the verifier's clock
	Province   trust.Province `json:"province"`
	Authority  string         `json:"authority"` // the issuer's code
	Issuer     string         `json:"issuer"`    // its name in the trust list
	Type       string         `json:"type,omitzero"`
	TypeName   string         `json:"typeName,omitzero"`
	TypeNameEN string         `json:"typeNameEn,omitzero"`
	// as in a verdict and a receipt; whoever has the credential can find its records
	Credential trust.Digest   `json:"credential"`
	Result     verdict.Result `json:"result"`
}

// RecordOf returns the record of v, or nil if v disclosed nothing of a listed issuer.
func RecordOf(v *verdict.Verdict) *Record {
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
