// Package disclosure renders the pages of a verified credential for display, and describes that disclosure for the verifier's own record.
//
// A page shows everything about the holder, so a verdict hands over the file only where the rule in package verdict allows it. This package
// decides nothing. Nodes, the command line and the offline page all call Show, so they show the same.
package disclosure

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/ofd/draw"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A Showing is a verdict with one page of the credential. It is personal data. Its JSON form is part of the HTTP API.
//
// It has only the verdict if that disclosed nothing, or if the credential is a code, which has fields and no page.
type Showing struct {
	Verdict *verdict.Verdict `json:"verdict"`          // its credential.face has the signed fields
	Pages   int              `json:"pages,omitzero"`   // of an OFD file
	SVG     string           `json:"svg,omitzero"`     // the page of an OFD file; absent if it cannot be drawn
	PDF     []byte           `json:"pdf,omitzero"`     // the revision of a PDF that the issuer signed, with all its pages
	Omitted []draw.Omission  `json:"omitted,omitzero"` // what the file has and the page lacks
}

// The omissions of a whole page or file.
var (
	noSuchPage = draw.Omission{Code: "no-such-page", ZH: "文件没有这一页。", EN: "The file has no such page."}
	tooCostly  = draw.Omission{Code: "too-costly", ZH: "本页过于复杂，未能显示。", EN: "The page is too complex to be drawn."}
	notDrawn   = draw.Omission{Code: "not-drawn", ZH: "本页无法从已签名的内容中画出，未能显示。", EN: "The page cannot be drawn from what the issuer signed."}
	laterBytes = draw.Omission{Code: "later-changes", ZH: "这是签章时的版本。签章之后的改动未予显示。", EN: "This is the version that was sealed. Later changes are not shown."}
)

// Show returns v with the page of this number, from 1. v must come straight from verdict.Judge. Drawing spends what is left of the
// verdict's budget, and never changes the verdict: a page that cannot be drawn is an omission.
func Show(v *verdict.Verdict, number int) *Showing {
	s, file := &Showing{Verdict: v}, v.Document()
	switch {
	case file == nil:
	case file.Format == pdf.Format:
		if s.PDF = file.File.Revision; file.File.Partial {
			s.Omitted = []draw.Omission{laterBytes}
		}
	default:
		if err := s.draw(file, number); errors.Is(err, budget.ErrSpent) || isTooLarge(err) {
			s.Omitted = []draw.Omission{tooCostly}
		} else if err != nil {
			s.Omitted = []draw.Omission{notDrawn}
		}
	}
	return s
}

func (s *Showing) draw(file *verdict.Document, number int) error {
	document, err := draw.Open(file.Credential, s.Verdict, file.Budget)
	if err != nil {
		return err
	}
	if s.Pages = document.Pages(); number < 1 || number > s.Pages {
		s.Omitted = []draw.Omission{noSuchPage}
		return nil
	}
	page, err := document.Page(number)
	if err != nil {
		return err
	}
	s.SVG, s.Omitted = string(page.SVG()), page.Omitted
	return nil
}

func isTooLarge(err error) bool {
	refusal, ok := trust.AsRefusal(err)
	return ok && refusal.Code == trust.TooLarge
}

// A Record notes one disclosure where no node writes a record of use. It has no field of the credential.
type Record struct {
	Time       trust.Time     `json:"time"` // by the verifier's clock
	Province   trust.Province `json:"province"`
	Authority  string         `json:"authority"` // the issuer's code
	Issuer     string         `json:"issuer"`    // its name in the trust list
	Type       string         `json:"type,omitzero"`
	TypeName   string         `json:"typeName,omitzero"`
	TypeNameEN string         `json:"typeNameEn,omitzero"`
	Credential trust.Digest   `json:"credential"` // as in a verdict and a receipt; whoever has the credential can find its records
	Result     verdict.Result `json:"result"`
}

// RecordOf returns the record of v, or nil if v disclosed nothing.
func RecordOf(v *verdict.Verdict) *Record {
	if !v.Disclosed() {
		return nil
	}
	return &Record{
		Time: v.EvaluatedAt, Province: v.Issuer.Province, Authority: v.Issuer.Authority, Issuer: v.Issuer.Name,
		Type: v.Credential.Type, TypeName: v.Credential.TypeName, TypeNameEN: v.Credential.TypeNameEN,
		Credential: v.Credential.Digest, Result: v.Result,
	}
}
