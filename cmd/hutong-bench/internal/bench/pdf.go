package bench

import (
	"slices"

	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The sizes of a patent certificate, in bytes.
const (
	pdfScanBytes      = 1_220_000
	pdfSignatureBytes = 40_000 // reserved for the signature value, which takes two digits per byte
)

// pdfMaker returns a builder of sealed PDFs of 1.3 MB. If withZ is set, the seal signs SM3(Z ‖
// range) and is attached to an annotation, as the patent office's does. Either way the raw cost is
// one pass of SM3. The fixture has no subject key, so no file has a status.
func (s *sealer) pdfMaker(withZ bool) func(*trusttest.Authority) *document {
	return func(a *trusttest.Authority) *document {
		unsealedPDF := pdfbuild.New(pdfbuild.Page{Lines: []string{a.Code}, PaddingBytes: pdfScanBytes})
		signing := pdftest.SignatureSpec{
			Value:     s.signatureValues[a],
			HashWithZ: withZ,
			Placement: pdfbuild.Signature{AnnotationOnly: withZ, ReservedBytes: pdfSignatureBytes},
		}
		file := pdftest.Seal(panicOnFatal{}, unsealedPDF, signing).Data
		gapStart, gapEnd := pdftest.ContentsRange(file)
		d := newDocument(string(file), signing.Value.Signer.Key)
		d.hashedData = slices.Concat(file[:gapStart], file[gapEnd:])
		d.indeterminateReason = verdict.FileStatusNotStated
		return d
	}
}
