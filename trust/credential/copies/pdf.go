package copies

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust/credential/ofd"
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
const resources = `<</ExtGState<</Pale<</ca 0.16>>>>/Font<<
/Latin<</Type/Font/Subtype/Type1/BaseFont/Courier/Encoding/WinAnsiEncoding>>
/Han<</Type/Font/Subtype/Type0/BaseFont/STSong-Light/Encoding/UniGB-UTF16-H/DescendantFonts[6 0 R]>>>>>>`

// writePDF returns a PDF of A4 pages with an empty slot of the given number of bytes.
func writePDF(pages []string, slot int) []byte {
	objects := []string{
		1: "<</Type/Catalog/Pages 2 0 R/Lang(zh-CN)/Names<</EmbeddedFiles<</Names[(copy.ofd)3 0 R]>>>>>>",
		3: "<</Type/Filespec/F(copy.ofd)/UF(copy.ofd)/EF<</F 4 0 R>>>>",
		4: fmt.Sprintf("<</Type/EmbeddedFile/Filter/ASCIIHexDecode/Length %d%s%s>\nendstream", slot+1, pdfcopy.Marker, strings.Repeat(" ", slot)),
		5: resources,
		6: "<</Type/Font/Subtype/CIDFontType0/BaseFont/STSong-Light/FontDescriptor 7 0 R/CIDSystemInfo<</Registry(Adobe)/Ordering(GB1)/Supplement 4>>>>",
		7: "<</Type/FontDescriptor/FontName/STSong-Light/Flags 6/FontBBox[-25 -254 1000 880]/ItalicAngle 0/Ascent 880/Descent -120/CapHeight 880/StemV 93>>",
	}
	var kids strings.Builder
	for _, content := range pages {
		fmt.Fprintf(&kids, "%d 0 R ", len(objects))
		objects = append(objects,
			fmt.Sprintf("<</Type/Page/Parent 2 0 R/MediaBox[0 0 595 842]/Resources 5 0 R/Contents %d 0 R>>", len(objects)+1),
			fmt.Sprintf("<</Length %d>>\nstream\n%s\nendstream", len(content), content))
	}
	objects[2] = fmt.Sprintf("<</Type/Pages/Count %d/Kids[%s]>>", len(pages), &kids)

	var file, offsets bytes.Buffer
	file.WriteString("%PDF-1.7\n%\xe2\xe3\xcf\xd3\n")
	for i, object := range objects[1:] {
		fmt.Fprintf(&offsets, "%010d 00000 n \n", file.Len())
		fmt.Fprintf(&file, "%d 0 obj\n%s\nendobj\n", i+1, object)
	}
	fmt.Fprintf(&file, "xref\n0 %d\n0000000000 65535 f \n%strailer\n<</Size %[1]d/Root 1 0 R>>\nstartxref\n%[3]d\n%%%%EOF\n", len(objects), &offsets, file.Len())
	return file.Bytes()
}
