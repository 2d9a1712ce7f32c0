package costly

import (
	"bytes"
	"image"
	"image/png"
	"strings"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

// Page returns an unsigned document that is a few kilobytes when zipped. Its page draws thousands ×
// 1,000 paths of eleven segments each, and an image padded with imageBytes zeros.
func Page(t ofdtest.T, thousands, imageBytes int) ofdtest.Files {
	t.Helper()
	var dot bytes.Buffer
	if err := png.Encode(&dot, image.NewGray(image.Rect(0, 0, 1, 1))); err != nil {
		t.Fatal(err)
	}

	path := `<PathObject><AbbreviatedData>M 1 1` + strings.Repeat(" B 1.111 2.222 3.333 4.444 5.555 6.666", 10) +
		`</AbbreviatedData></PathObject>`
	return ofdtest.Document().WithFile("Doc_0/dot.png", append(dot.Bytes(), make([]byte, imageBytes)...)).
		WithFile(
			"Doc_0/PublicRes.xml",
			[]byte(`<Res><MultiMedias><MultiMedia ID="2"><MediaFile>dot.png</MediaFile></MultiMedia></MultiMedias>`+
				`<Units><CompositeGraphicUnit ID="3"><Content>`+strings.Repeat(path, 1000)+
				`</Content></CompositeGraphicUnit></Units></Res>`),
		).
		WithFile(
			ofdbuild.PageFile,
			[]byte(
				`<Page><Area><PhysicalBox>0 0 210 297</PhysicalBox></Area><Content><Layer><ImageObject ResourceID="2" Boundary="0 0 9 9"/>`+
					strings.Repeat(`<CompositeObject ResourceID="3"/>`, thousands)+`</Layer></Content></Page>`,
			),
		)
}
