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
	pdfScans = 1_220_000
	pdfRoom  = 40_000 // for the signature value, which is written in twice as many digits
)

// pdfMaker returns a builder of sealed PDFs of 1.3 MB. With z, the seal signs SM3(Z ‖ range) and
// hangs on an annotation, as the patent office's does. Either way the raw cost is one pass of SM3.
// The fixture has no subject key, so no file has a status.
func (x *sealing) pdfMaker(z bool) func(*trusttest.Authority) *document {
	return func(a *trusttest.Authority) *document {
		blank := pdfbuild.New(pdfbuild.Page{Lines: []string{a.Code}, Padding: pdfScans})
		signing := pdftest.SignatureSpec{Value: x.values[a], HashWithZ: z, Placement: pdfbuild.Signature{AnnotationOnly: z, ReservedBytes: pdfRoom}}
		file := pdftest.Seal(panicOnFatal{}, blank, signing).Data
		from, to := pdftest.ContentsRange(file)
		d := newDocument(string(file), signing.Value.Signer.Key)
		d.hashed = slices.Concat(file[:from], file[to:])
		d.undecided = verdict.FileStatusNotStated
		return d
	}
}
