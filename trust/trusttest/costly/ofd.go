package costly

import (
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

// signaturesPerList is the number of signatures in each list that OFD builds.
const signaturesPerList = 4

// OFD returns a package of a few kilobytes with the given number of signature lists (at most 16).
// All lists name the same four Signature.xml files. A reader that parses a file every time it is
// named processes 4 × lists × elements XML elements.
func OFD(t ofdtest.T, lists, elements int) []byte {
	t.Helper()
	files := ofdtest.Document()
	var bodies, entries strings.Builder
	for i := range signaturesPerList {
		name := fmt.Sprintf("Doc_0/Signs/%d.xml", i)
		fmt.Fprintf(&entries, `<Signature ID="%d" BaseLoc="/%s"/>`, i, name)
		files = files.WithFile(
			name,
			[]byte("<Signature>"+strings.Repeat("<a/>", elements)+"<SignedValue>none</SignedValue></Signature>"),
		)
	}

	for i := range lists {
		name := fmt.Sprintf("Doc_0/Signs/List_%d.xml", i)
		fmt.Fprintf(&bodies, `<DocBody><DocRoot>Doc_0/Document.xml</DocRoot><Signatures>/%s</Signatures></DocBody>`,
			name)
		files = files.WithFile(name, []byte("<Signatures>"+entries.String()+"</Signatures>"))
	}

	return files.WithFile("OFD.xml", []byte("<OFD>"+bodies.String()+"</OFD>")).Zip(t)
}
