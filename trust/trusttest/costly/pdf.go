package costly

import (
	"strings"

	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
)

// PDF returns a file of a few kilobytes whose page tree has the given number of nodes, all in one
// object stream. It has the given number of revisions, each with a signature that is not on any
// page. A reader that looks for the signatures walks the tree once for each revision.
func PDF(revisions, nodes int) []byte {
	f := pdfbuild.New(pdfbuild.Page{Layout: pdfbuild.LayoutStreams})
	f = f.AppendRevision(pdfbuild.Objects{pdfbuild.PagesObject: "<</Kids[" + strings.Repeat("<</A 0>>", nodes) + "]>>"})
	for range revisions {
		// Seal cannot fail here.
		f, _ = f.Seal(pdfbuild.Signature{
			AnnotationOnly: true,
			ReservedBytes:  1,
			Sign:           func([]byte) ([]byte, error) { return nil, nil },
		})
	}

	return f.Data
}
