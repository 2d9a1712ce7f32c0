// Package photo reads the QR code out of a picture: a PNG, JPEG or WebP file goes in, the code's text comes out. What the
// text says is for package formats to read.
//
// It promises bounded memory and work whatever the file holds: its size, the pixels that it declares and what looks like the
// corner of a code are limited, and all that is decoded and looked at draws from the caller's budget. It finds a code
// that is turned, tilted, skewed, mirrored or light on dark. It does not look at what else the picture shows, and keeps nothing of it.
//
// It is the one importer of gozxing.
package photo

import (
	"bytes"
	"errors"
	"image/jpeg"
	"image/png"
	"io"
	"slices"

	"golang.org/x/image/webp"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
)

// Limits of a picture.
const (
	MaxBytes  = 16 << 20   // of the file
	MaxPixels = 12_582_912 // 4096 × 3072: a photo of twelve megapixels
	MaxPhoto  = 50_331_648 // 8192 × 6144: what the largest cameras of phones write as sequential JPEG
)

const (
	pngMagic  = "\x89PNG\r\n\x1a\n"
	jpegMagic = "\xff\xd8\xff"
	riffMagic = "RIFF" // and "WEBP" after four bytes of length
)

// The media types of the pictures that Read can try.
const (
	PNG  = "image/png"
	JPEG = "image/jpeg"
	WebP = "image/webp"
)

// Kind returns the media type of the picture whose file data begins, or "" for what is no picture of these.
func Kind[T string | []byte](data T) string {
	switch {
	case len(data) >= len(pngMagic) && string(data[:len(pngMagic)]) == pngMagic:
		return PNG
	case len(data) >= len(jpegMagic) && string(data[:len(jpegMagic)]) == jpegMagic:
		return JPEG
	case len(data) >= 12 && string(data[:4]) == riffMagic && string(data[8:12]) == "WEBP":
		return WebP
	}
	return ""
}

// Read returns the text of the one QR code that a picture shows, or of the one of several that is wanted: beside a credential's there may be
// that of an app. A nil wanted wants none more than the others. The error is credential.ErrNoCode or ErrManyCodes, perhaps
// wrapped, a trust.Refusal (TooLarge, Malformed), or one of b. It repeats nothing of what the picture shows.
//
// Several codes with one text count as one. A second code that cannot be read is not noticed.
func Read(data []byte, wanted func(text string) bool, b *budget.Budget) (string, error) {
	whole, err := decode(data, b)
	if spent := b.Err(); spent != nil { // the decoders take it for a damaged file
		return "", spent
	}
	if err != nil {
		return "", err
	}
	looks := []gray{whole} // the smallest first
	for _, side := range sides {
		if looks[0].side() <= side {
			continue
		}
		if err := b.Take(len(looks[0].pixels), 2*budget.Look); err != nil {
			return "", err
		}
		looks = append([]gray{looks[0].downscale(side)}, looks...)
	}
	var shown []string
	for _, light := range []bool{false, true} { // a light code on something dark comes last
		for i, g := range looks {
			if light {
				if g.side() > sides[0] {
					break // it costs as much again, and such codes stand on screens
				}
				g.invert()
			}
			if (i > 0 || light) && b.Left() < budget.Work(len(g.pixels))*scanCost {
				break // what was looked at shows no code; that is an answer, and no work left is none
			}
			texts, err := scan(g, b)
			switch {
			case i > 0 && errors.Is(err, errCrowded): // so fine a pattern is no code's
			case err != nil:
				return "", err
			case len(texts) > 0:
				if shown = texts; wanted != nil {
					texts = slices.DeleteFunc(slices.Clone(texts), func(text string) bool { return !wanted(text) })
				}
				if len(texts) > 0 {
					return only(texts)
				}
			}
		}
	}
	return only(shown)
}

// aLook is about what looking for codes costs a pixel.
const scanCost = 12 * budget.Look

func only(texts []string) (string, error) {
	switch len(texts) {
	case 0:
		return "", credential.ErrNoCode
	case 1:
		return texts[0], nil
	}
	return "", credential.ErrManyCodes
}

// decode reads a picture in gray, after a look at its size. Photos of more than MaxPixels come at half their width and height.
func decode(data []byte, b *budget.Budget) (gray, error) {
	if len(data) > MaxBytes {
		return gray{}, trust.Refuse(trust.TooLarge, "the picture has %d bytes, want at most %d", len(data), MaxBytes)
	}
	config, open := jpeg.DecodeConfig, jpeg.Decode
	price := 2 * budget.Pixel // of 16 bits in four channels
	most := MaxPixels
	switch Kind(data) {
	case PNG:
		config, open = png.DecodeConfig, png.Decode
	case WebP:
		config, open = webp.DecodeConfig, webp.Decode
	case JPEG:
		passes := bytes.Count(data, []byte{0xff, 0xda}) // over the whole picture; cameras and browsers make one to ten
		price = budget.Pixel + budget.Work(passes)*budget.Look
		most = MaxPhoto
	default:
		return gray{}, trust.Refuse(trust.Malformed, "the picture is neither PNG, JPEG nor WebP")
	}
	size, err := config(bytes.NewReader(data))
	if err != nil {
		return gray{}, unreadable(err)
	}
	if size.Width < 1 || size.Height < 1 || size.Width > most/size.Height {
		return gray{}, trust.Refuse(trust.TooLarge, "the picture has %d × %d pixels, want at most %d in all", size.Width, size.Height, most)
	}
	if size.Width > MaxPixels/size.Height {
		return decodeHalfSize(data, b)
	}
	if err := b.Take(size.Width*size.Height, price+2*budget.Look); err != nil {
		return gray{}, err
	}
	picture, err := open(&pacedReader{data: data, budget: b})
	if err != nil {
		return gray{}, unreadable(err)
	}
	return luminance(picture), nil
}

// A pacedReader hands out a file in small pieces, so that decoding ends soon after the budget does.
type pacedReader struct {
	data   []byte
	budget *budget.Budget
}

// Read is io.Reader.Read.
func (r *pacedReader) Read(p []byte) (int, error) {
	if err := r.budget.Err(); err != nil {
		return 0, err
	}
	if len(r.data) == 0 {
		return 0, io.EOF
	}
	n := copy(p[:min(len(p), 512)], r.data)
	r.data = r.data[n:]
	return n, nil
}

func unreadable(err error) error {
	return trust.Refuse(trust.Malformed, "the picture cannot be read: %.100s", err.Error())
}
