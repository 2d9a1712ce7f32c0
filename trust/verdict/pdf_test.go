package verdict_test

import (
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func (w *world) showPDF(file []byte) {
	w.police().Formats = []string{pdf.Format}
	w.file, w.c = file, must(formats.Read(string(file), nil))
}

var pdfRows = []row{
	{"a line end is added", func(w *world) {
		by := ofdtest.Holder{Certificate: holderOf(keys().police), Key: keys().policeKey}
		w.showPDF(append(pdftest.Seal(w.t, pdftest.Document(), pdftest.Signing{Value: ofdtest.Value{Signer: by, Time: issued}}).Data, '\n'))
	}, verdict.Indeterminate, codes{verdict.ChangedAfterSealing}},
}
