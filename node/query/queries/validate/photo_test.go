package validate

import (
	"bytes"
	"encoding/base64"
	"errors"
	"image"
	"image/jpeg"
	"image/png"
	"testing"

	"github.com/hutong-project/hutong/trust/query"
)

func FuzzReadPhoto(f *testing.F) {
	var asPNG, asJPEG bytes.Buffer
	picture := image.NewGray(image.Rect(0, 0, 8, 8))
	if err := errors.Join(png.Encode(&asPNG, picture), jpeg.Encode(&asJPEG, picture, nil)); err != nil {
		f.Fatal(err)
	}

	f.Add(asPNG.Bytes())
	f.Add(asJPEG.Bytes())
	f.Fuzz(func(t *testing.T, data []byte) {
		file, ok := decodePhoto(base64.StdEncoding.EncodeToString(data))
		if !ok {
			return
		}

		size, _, err := image.DecodeConfig(bytes.NewReader(file))
		if err != nil || size.Width*size.Height > query.MaxPhotoPixels {
			t.Errorf("decodePhoto accepts %d × %d pixels, %v", size.Width, size.Height, err)
		}
	})
}
