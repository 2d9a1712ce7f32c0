package photo

import (
	"bytes"
	"encoding/binary"
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
	"io"

	"golang.org/x/image/webp"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
)

// A file is an encoded image of a permitted size.
type file struct {
	data          []byte
	width, height int
	open          func(io.Reader) (image.Image, error)
	price         budget.Work // of decode, per pixel
}

func (f file) pixels() int { return f.width * f.height }

// inspect reads an image's header and checks its size.
func inspect(data []byte) (file, error) {
	if len(data) > MaxBytes {
		return file{}, trust.Refuse(trust.TooLarge, "the image has %d bytes, must have at most %d; scale it down",
			len(data), MaxBytes)
	}

	f := file{data: data, price: 2*budget.PixelDecode + 2*budget.PixelScan} // assumes four 16-bit channels
	config := jpeg.DecodeConfig
	switch Kind(data) {
	case PNG:
		config = png.DecodeConfig
		f.open = png.Decode
	case WebP:
		config = webp.DecodeConfig
		f.open = webp.Decode
	case JPEG:
		// Count the scans over the whole image; cameras and browsers write one to ten. The third
		// byte starts the scan header's length, and makes chance matches in metadata rare.
		passes := bytes.Count(data, []byte{0xff, 0xda, 0})
		f.open = jpeg.Decode
		f.price = budget.PixelDecode + budget.Work(passes+2)*budget.PixelScan
	default:
		return file{}, trust.Refuse(trust.Malformed, "the image is not PNG, JPEG or WebP")
	}

	size, err := config(bytes.NewReader(data))
	if err != nil {
		return file{}, unreadable(err)
	}

	limit := MaxPixels
	if isCameraJPEG(data, size) {
		limit = MaxCameraPixels
	}

	if size.Width < 1 || size.Height < 1 || size.Width > limit/size.Height {
		return file{}, trust.Refuse(trust.TooLarge,
			"the image has %d × %d pixels, must have at most %d in total; scale it down",
			size.Width, size.Height, limit)
	}

	f.width = size.Width
	f.height = size.Height
	return f, nil
}

// isCameraJPEG reports whether data is a sequential JPEG in YCbCr or grayscale. Decoding such a file
// takes 3 bytes of memory per pixel, or 8 if a later segment switches it to RGB. A progressive file
// takes 15.
func isCameraJPEG(data []byte, config image.Config) bool {
	components := map[color.Model]byte{color.GrayModel: 1, color.YCbCrModel: 3}
	if Kind(data) != JPEG || components[config.ColorModel] == 0 {
		return false
	}

	// image/jpeg does not report whether a file is progressive, so search for the frame header that
	// a progressive file of this size must have (ITU-T T.81, B.2.2).
	header := []byte{0xff, 0xc2, 0, 8 + 3*components[config.ColorModel], 8}
	header = binary.BigEndian.AppendUint16(header, uint16(config.Height))
	header = binary.BigEndian.AppendUint16(header, uint16(config.Width))
	return !bytes.Contains(data, header)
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

	_, err = f.decode(b)
	return err == nil
}

// decode returns the image in grayscale.
func (f file) decode(b *budget.Budget) (gray, error) {
	if err := b.Charge(f.pixels(), f.price); err != nil {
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
