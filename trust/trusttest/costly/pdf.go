package costly

import (
	"strings"

	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
)

// PDF returns a file of some kilobytes whose page tree has the given number of nodes, all in one
// object stream. It has the given number of revisions, each with a signature on no page. A reader
// that looks for them walks the tree once for each revision.
func PDF(revisions, nodes int) []byte {
	f := pdfbuild.New(pdfbuild.Page{Layout: pdfbuild.LayoutStreams})
	f = f.Update(pdfbuild.Objects{pdfbuild.PagesObject: "<</Kids[" + strings.Repeat("<</A 0>>", nodes) + "]>>"})
	for range revisions {
		// cannot fail
		f, _ = f.Seal(pdfbuild.Signature{
			AnnotationOnly: true,
			ReservedBytes:  1,
			Sign:           func([]byte) ([]byte, error) { return nil, nil },
		})
	}

	return f.Data
}
