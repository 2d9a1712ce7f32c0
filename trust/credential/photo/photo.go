// Package photo extracts the text of a QR code from a PNG, JPEG or WebP image. Package formats parses that text.
//
// Memory and work are bounded for any input. The file size, pixel count and number of finder patterns are limited, and all decoding and
// scanning is charged to the caller's budget. Codes may be rotated, tilted, skewed, mirrored or inverted. The package ignores the rest
// of the image and retains nothing.
//
// Only this package imports gozxing.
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

// Image limits.
const (
	MaxBytes  = 16 << 20   // of the file
	MaxPixels = 12_582_912 // 4096 × 3072: a photo of twelve megapixels
	MaxPhoto  = 50_331_648 // 8192 × 6144: the largest phone cameras; sequential JPEG only
)

const (
	pngMagic  = "\x89PNG\r\n\x1a\n"
	jpegMagic = "\xff\xd8\xff"
	riffMagic = "RIFF" // and "WEBP" after four bytes of length
)

// Supported media types.
const (
	PNG  = "image/png"
	JPEG = "image/jpeg"
	WebP = "image/webp"
)

// Kind returns the media type of the image that starts with data, or "" if it is not a supported image.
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

// Read returns the text of the QR code in an image. If wanted is not nil, it selects among several codes, for example a credential next
// to an app's link. Codes with the same text count as one, and unreadable codes are ignored.
//
// The error wraps credential.ErrNoCode or ErrManyCodes, or is a trust.Refusal (TooLarge, Malformed) or a budget error. It never
// includes image content.
func Read(data []byte, wanted func(text string) bool, b *budget.Budget) (string, error) {
	whole, err := decode(data, b)
	if spent := b.Err(); spent != nil { // the decoders would report a damaged file
		return "", spent
	}
	if err != nil {
		return "", err
	}
	scales := []gray{whole} // the smallest first
	for _, side := range sides {
		if scales[0].side() <= side {
			continue
		}
		if err := b.Take(len(scales[0].pixels), 2*budget.Look); err != nil {
			return "", err
		}
		scales = append([]gray{scales[0].downscale(side)}, scales...)
	}
	var shown []string
	for _, light := range []bool{false, true} { // try inverted codes last
		for i, g := range scales {
			if light {
				if g.side() > sides[0] {
					break // inverted codes come from screens and do not justify a second full-size scan
				}
				g.invert()
			}
			if (i > 0 || light) && b.Left() < budget.Work(len(g.pixels))*scanCost {
				break // report "no code" rather than exhaust the budget
			}
			texts, err := scan(g, b)
			switch {
			case i > 0 && errors.Is(err, errCrowded): // the pattern is too fine to be a code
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

// scanCost is the approximate cost of scanning one pixel.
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

// decode checks the size of an image and decodes it to grayscale. JPEGs above MaxPixels are decoded at half size.
func decode(data []byte, b *budget.Budget) (gray, error) {
	if len(data) > MaxBytes {
		return gray{}, trust.Refuse(trust.TooLarge, "the image has %d bytes, want at most %d", len(data), MaxBytes)
	}
	config, open := jpeg.DecodeConfig, jpeg.Decode
	price := 2 * budget.Pixel // assumes four 16-bit channels
	most := MaxPixels
	switch Kind(data) {
	case PNG:
		config, open = png.DecodeConfig, png.Decode
	case WebP:
		config, open = webp.DecodeConfig, webp.Decode
	case JPEG:
		passes := bytes.Count(data, []byte{0xff, 0xda}) // scans over the whole image; cameras and browsers write one to ten
		price = budget.Pixel + budget.Work(passes)*budget.Look
		most = MaxPhoto
	default:
		return gray{}, trust.Refuse(trust.Malformed, "the image is not PNG, JPEG or WebP")
	}
	size, err := config(bytes.NewReader(data))
	if err != nil {
		return gray{}, unreadable(err)
	}
	if size.Width < 1 || size.Height < 1 || size.Width > most/size.Height {
		return gray{}, trust.Refuse(trust.TooLarge, "the image has %d × %d pixels, want at most %d in total", size.Width, size.Height, most)
	}
	if size.Width > MaxPixels/size.Height {
		return decodeHalfSize(data, b)
	}
	if err := b.Take(size.Width*size.Height, price+2*budget.Look); err != nil {
		return gray{}, err
	}
	img, err := open(&pacedReader{data: data, budget: b})
	if err != nil {
		return gray{}, unreadable(err)
	}
	return luminance(img), nil
}

// A pacedReader returns small chunks, so that decoding stops soon after the budget fails.
type pacedReader struct {
	data   []byte
	budget *budget.Budget
}

// Read implements io.Reader.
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
	return trust.Refuse(trust.Malformed, "the image cannot be read: %.100s", err.Error())
}
