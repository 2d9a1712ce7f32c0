package ofdtest

import "bytes"

// WithSecondPage returns an unsigned document with a second page. That page has a box, and an
// object of a kind that no renderer supports.
func (f Files) WithSecondPage() Files {
	const page = `<ofd:Page xmlns:ofd="http://www.ofdspec.org/2016"><ofd:Content><ofd:Layer ID="9001">` +
		`<ofd:PathObject ID="9002" Boundary="20 20 170 108"><ofd:AbbreviatedData>M 1 1 L 169 1 L 169 107 L 1 107 C</ofd:AbbreviatedData></ofd:PathObject>` +
		`<ofd:HologramObject ID="9003" Boundary="30 30 20 20"/></ofd:Layer></ofd:Content></ofd:Page>`
	root := bytes.Replace(
		f.Data(documentFile),
		[]byte("</ofd:Pages>"),
		[]byte(`<ofd:Page ID="9000" BaseLoc="Pages/Page_1/Content.xml"/></ofd:Pages>`),
		1,
	)
	return f.WithFile(documentFile, root).WithFile("Doc_0/Pages/Page_1/Content.xml", []byte(page))
}
