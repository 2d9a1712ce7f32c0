package photo

import (
	"bytes"
	"image"
	"image/jpeg"
	"image/png"
	"io"

	"golang.org/x/image/webp"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
)

// halfSizeFrom is the longest side, in pixels, from which a JPEG is first decoded at half size.
const halfSizeFrom = 1800

// A file is an encoded image of a permitted size.
type file struct {
	data          []byte
	width, height int
	open          func(io.Reader) (image.Image, error)
	price         budget.Work // of decodeWhole, per pixel
}

func (f file) pixels() int { return f.width * f.height }

// inspect reads an image's header and checks its size.
func inspect(data []byte) (file, error) {
	if len(data) > MaxBytes {
		return file{}, trust.Refuse(trust.TooLarge, "the image has %d bytes, want at most %d", len(data), MaxBytes)
	}

	f := file{data: data, price: 2*budget.Pixel + 2*budget.Look} // assumes four 16-bit channels
	config := jpeg.DecodeConfig
	most := MaxPixels
	switch Kind(data) {
	case PNG:
		config = png.DecodeConfig
		f.open = png.Decode
	case WebP:
		config = webp.DecodeConfig
		f.open = webp.Decode
	case JPEG:
		// scans over the whole image; cameras and browsers write one to ten
		passes := bytes.Count(data, []byte{0xff, 0xda})
		f.open = jpeg.Decode
		f.price = budget.Pixel + budget.Work(passes+2)*budget.Look
		most = MaxPhoto
	default:
		return file{}, trust.Refuse(trust.Malformed, "the image is not PNG, JPEG or WebP")
	}

	size, err := config(bytes.NewReader(data))
	if err != nil {
		return file{}, unreadable(err)
	}

	if size.Width < 1 || size.Height < 1 || size.Width > most/size.Height {
		return file{}, trust.Refuse(trust.TooLarge, "the image has %d × %d pixels, want at most %d in total",
			size.Width, size.Height, most)
	}

	f.width = size.Width
	f.height = size.Height
	return f, nil
}

// Decodes reports whether data is a complete JPEG or PNG of at most maxPixels that can be decoded
// within b. It checks the size in the header before it allocates any pixel.
func Decodes(data []byte, maxPixels int, b *budget.Budget) bool {
	if kind := Kind(data); kind != JPEG && kind != PNG {
		return false
	}

	f, err := inspect(data)
	if err != nil || f.pixels() > min(maxPixels, MaxPixels) {
		return false
	}

	_, err = f.decodeWhole(b)
	return err == nil
}

// decode returns the image in grayscale: a camera's JPEG at half its width and height, any other
// image whole. sharp is as for halfSize.
func (f file) decode(b *budget.Budget) (g gray, sharp bool, err error) {
	if Kind(f.data) == JPEG && max(f.width, f.height) >= halfSizeFrom {
		if half, err := decodeHalfSize(f.data, b); err == nil || f.pixels() > MaxPixels {
			return half.gray, half.sharp, err
		}
	}

	g, err = f.decodeWhole(b)
	return g, false, err
}

// decodeWhole returns the image in grayscale. It must have at most MaxPixels.
func (f file) decodeWhole(b *budget.Budget) (gray, error) {
	if err := b.Take(f.pixels(), f.price); err != nil {
		return gray{}, err
	}

	img, err := f.open(&pacedReader{data: f.data, budget: b})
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
