package copies

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfdraw"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Gaps says what a PDF copy does not show. It has no personal data.
type Gaps struct {
	StandIns int      // different characters that no font has; each is a box with its code point
	Omitted  []string // the codes of what the drawer left out of the licence's pages
	NoCode   bool     // the certificates and the cause are too long for a QR code
}

// makePDF returns the sealed PDF of the original's pages, followed by the annotations. items are
// all of the copy's metadata.
func makePDF(original []byte, lock *ofd.Signature, items []ofd.Item, o Order, s Sealer) ([]byte, error) {
	signature := pdfbuild.Signature{
		SubFilter: "GM.sm2seal",
		Time:      o.Now,
		Entries:   pdf.CopyEntry(items),
		Room:      len(s.Seal) + len(s.Certificate) + 256,
		Sign:      func(signed []byte) ([]byte, error) { return s.sealValue(signed, o.Now) },
	}
	claims, err := claimsOf(items, o.Now, s)
	if err != nil {
		return nil, err
	}

	n := notes{order: o, items: items, issuer: issuerName(items, lock), authority: claims.Authority}
	if n.code, err = printoutCode(claims, s); err != nil {
		return nil, err
	}

	doc := pdfdraw.New(s.Fonts)
	n.omitted = drawPages(doc, original, watermarkText(o))
	n.write(doc)
	file, err := sealPDF(doc, signature)
	if err != nil {
		return nil, err
	}

	gaps := (Gaps{doc.StandIns(), codesOf(n.omitted), n.code == nil})
	if o.Warn != nil && (gaps.StandIns > 0 || gaps.Omitted != nil || gaps.NoCode) {
		o.Warn(gaps)
	}

	return file, nil
}

// sealPDF writes the document in one revision with a signature field, so that no prefix of the file
// is an unsigned PDF.
func sealPDF(doc *pdfdraw.Document, s pdfbuild.Signature) ([]byte, error) {
	field := doc.Reserve()
	value := doc.Reserve()
	objects := doc.Objects(
		fmt.Sprintf("/Lang(zh-CN)/AcroForm<</SigFlags 3/Fields[%d 0 R]>>", field),
		fmt.Sprintf("/Annots[%d 0 R]", field),
	)
	objects[field] = fmt.Sprintf("<</Type/Annot/Subtype/Widget/FT/Sig/T(Seal)/V %d 0 R/F 132/Rect[0 0 0 0]>>", value)
	f, err := pdfbuild.File{}.Sign(objects, value, s)
	return f.Data, err
}

// sealValue returns the seal signature of a PDF's signed bytes, if it passes the checks that need
// no anchors.
func (s Sealer) sealValue(signed []byte, now trust.Time) ([]byte, error) {
	value, err := ofdbuild.Sign(ofdbuild.ToSign(s.Seal, now, signed, pdf.CopyName), s.Key, s.Certificate)
	if err != nil {
		return nil, err
	}

	b := budget.New(verdict.MaxWork, nil)
	read, err := sealcheck.Read(value, eseal.NewContent(b, signed), now, b)
	if err != nil ||
		!passes(read.Verify(sealcheck.Trust{Now: now}, false), sealcheck.StepSignature, sealcheck.StepContent) {
		return nil, ErrSealer
	}

	return value, nil
}
