package copies

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdfcopy"
)

// makePDF returns a PDF with these content streams. seal makes the OFD copy to attach, with additional metadata.
func makePDF(pages []string, seal func(...ofd.Item) ([]byte, error)) ([]byte, error) {
	// The digest covers the size of the slot, so a trial determines that size first.
	trial, err := seal()
	if err != nil {
		return nil, err
	}
	const spare = 1024 // bytes for the digest field and for differences in compression
	file := writePDF(pages, hex.EncodedLen(len(trial)+spare))
	attached, err := seal(ofd.Item{Name: pdfcopy.DigestField, Value: pdfcopy.Digest(file)})
	if err != nil {
		return nil, err
	}
	if len(attached) > len(trial)+spare {
		return nil, errors.New("the sealed copy does not fit into the PDF")
	}
	hex.Encode(pdfcopy.Slot(file), attached)
	return file, nil
}

// resources names two fonts that viewers supply (ISO 32000-1, 9.6.2.2 and 9.7.5.2), and the watermark's transparency.
var resources = `<</ExtGState<</Pale<</ca 0.16>>>>/Font<<
/Latin<</Type/Font/Subtype/Type1/BaseFont/Courier/Encoding/WinAnsiEncoding>>
/Han` + pdfbuild.HanFont(6) + ">>>>"

// writePDF returns a PDF of A4 pages with an empty slot of the given number of bytes.
func writePDF(pages []string, slot int) []byte {
	objects := pdfbuild.Objects{
		1: "<</Type/Catalog/Pages 2 0 R/Lang(zh-CN)/Names<</EmbeddedFiles<</Names[(copy.ofd)3 0 R]>>>>>>",
		3: "<</Type/Filespec/F(copy.ofd)/UF(copy.ofd)/EF<</F 4 0 R>>>>",
		4: fmt.Sprintf("<</Type/EmbeddedFile/Filter/ASCIIHexDecode/Length %d%s%s>\nendstream", slot+1, pdfcopy.Marker, strings.Repeat(" ", slot)),
		5: resources,
		6: pdfbuild.HanGlyphs(6),
		7: pdfbuild.HanDescriptor,
	}
	var kids strings.Builder
	for i, content := range pages {
		page := 8 + 2*i
		fmt.Fprintf(&kids, "%d 0 R ", page)
		objects[page] = fmt.Sprintf("<</Type/Page/Parent 2 0 R/MediaBox[0 0 595 842]/Resources 5 0 R/Contents %d 0 R>>", page+1)
		objects[page+1] = pdfbuild.Stream("", content)
	}
	objects[2] = fmt.Sprintf("<</Type/Pages/Count %d/Kids[%s]>>", len(pages), &kids)
	return pdfbuild.File{}.Update(objects).Data
}
