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
	// MissingGlyphCount is the number of distinct characters that no font has. Each is drawn as a
	// box with its code point.
	MissingGlyphCount int
	OmissionCodes     []string // what could not be drawn on the licence's pages
	NoQRCode          bool     // the certificates and the cause are too long for a QR code
}

// makePDF returns the sealed PDF of the original's pages, followed by the annotations. items are
// all of the copy's metadata.
func makePDF(
	original []byte,
	lockingSig *ofd.Signature,
	items []ofd.MetadataItem,
	opts Options,
	sealer Sealer,
) ([]byte, error) {
	signature := pdfbuild.Signature{
		SubFilter:     "GM.sm2seal",
		SigningTime:   opts.Now,
		ExtraEntries:  pdf.CopyDictEntry(items),
		ReservedBytes: len(sealer.Seal) + len(sealer.Certificate) + 256,
		Sign:          func(signed []byte) ([]byte, error) { return sealer.signPDFBytes(signed, opts.Now) },
	}
	claims, err := claimsOf(items, opts.Now, sealer)
	if err != nil {
		return nil, err
	}

	notes := notesWriter{
		opts:          opts,
		items:         items,
		issuerName:    issuerName(items, lockingSig),
		authorityCode: claims.Authority,
	}
	if notes.qrCode, err = encodePrintoutQRCode(claims, sealer); err != nil {
		return nil, err
	}

	doc := pdfdraw.New(sealer.Fonts)
	notes.omissions = drawPages(doc, original, watermarkText(opts))
	notes.write(doc)
	file, err := sealPDF(doc, signature)
	if err != nil {
		return nil, err
	}

	gaps := (Gaps{doc.MissingGlyphCount(), omissionCodes(notes.omissions), notes.qrCode == nil})
	if opts.OnGaps != nil && (gaps.MissingGlyphCount > 0 || gaps.OmissionCodes != nil || gaps.NoQRCode) {
		opts.OnGaps(gaps)
	}

	return file, nil
}

// sealPDF writes the document in one revision with a signature field, so that no prefix of the file
// is an unsigned PDF.
func sealPDF(doc *pdfdraw.Document, signature pdfbuild.Signature) ([]byte, error) {
	fieldObjectNumber := doc.ReserveObjectNumber()
	valueObjectNumber := doc.ReserveObjectNumber()
	objects := doc.Finish(
		fmt.Sprintf("/Lang(zh-CN)/AcroForm<</SigFlags 3/Fields[%d 0 R]>>", fieldObjectNumber),
		fmt.Sprintf("/Annots[%d 0 R]", fieldObjectNumber),
	)
	objects[fieldObjectNumber] = fmt.Sprintf("<</Type/Annot/Subtype/Widget/FT/Sig/T(Seal)/V %d 0 R/F 132/Rect[0 0 0 0]>>",
		valueObjectNumber)
	f, err := pdfbuild.File{}.Sign(objects, valueObjectNumber, signature)
	return f.Data, err
}

// signPDFBytes returns the seal signature of a PDF's signed bytes, if it passes the checks that
// need no anchors.
func (s Sealer) signPDFBytes(signedBytes []byte, now trust.Time) ([]byte, error) {
	signedValue, err := ofdbuild.Sign(
		ofdbuild.EncodeToSign(s.Seal, now, signedBytes, pdf.CopyMarker),
		s.Key,
		s.Certificate,
	)
	if err != nil {
		return nil, err
	}

	workBudget := budget.New(verdict.MaxWork, nil)
	signature, err := sealcheck.Read(signedValue, eseal.NewContent(workBudget, signedBytes), now, workBudget)
	if err != nil {
		return nil, ErrInvalidSealer
	}

	report := signature.Verify(sealcheck.TrustOptions{Now: now}, false)
	if !passesSteps(report, sealcheck.StepSignature, sealcheck.StepContent) {
		return nil, ErrInvalidSealer
	}

	return signedValue, nil
}
