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

// An imageFile is an encoded image of a permitted size.
type imageFile struct {
	data          []byte
	width, height int
	decodeImage   func(io.Reader) (image.Image, error)
	costPerPixel  budget.Work // charged by decode
}

func (f imageFile) pixelCount() int { return f.width * f.height }

// inspectImage reads an image's header and checks its size.
func inspectImage(data []byte) (imageFile, error) {
	if len(data) > MaxBytes {
		return imageFile{}, trust.Refuse(trust.TooLarge, "image size is %d bytes, must be at most %d; scale it down",
			len(data), MaxBytes)
	}

	// assumes four 16-bit channels
	f := imageFile{data: data, costPerPixel: 2*budget.CostPerDecodedPixel + 2*budget.CostPerScannedPixel}
	decodeConfig := jpeg.DecodeConfig
	switch MediaType(data) {
	case PNG:
		decodeConfig = png.DecodeConfig
		f.decodeImage = png.Decode
	case WebP:
		decodeConfig = webp.DecodeConfig
		f.decodeImage = webp.Decode
	case JPEG:
		// Count the scans over the whole image; cameras and browsers write one to ten. The third
		// byte starts the scan header's length, and makes chance matches in metadata rare.
		scanCount := bytes.Count(data, []byte{0xff, 0xda, 0})
		f.decodeImage = jpeg.Decode
		f.costPerPixel = budget.CostPerDecodedPixel + budget.Work(scanCount+2)*budget.CostPerScannedPixel
	default:
		return imageFile{}, trust.Refuse(trust.Malformed, "the image is not PNG, JPEG or WebP")
	}

	config, err := decodeConfig(bytes.NewReader(data))
	if err != nil {
		return imageFile{}, unreadableImageError(err)
	}

	maxPixels := MaxPixels
	if isCameraJPEG(data, config) {
		maxPixels = MaxCameraPixels
	}

	if config.Width < 1 || config.Height < 1 || config.Width > maxPixels/config.Height {
		return imageFile{}, trust.Refuse(trust.TooLarge,
			"the image has %d × %d pixels, must have at most %d in total; scale it down",
			config.Width, config.Height, maxPixels)
	}

	f.width = config.Width
	f.height = config.Height
	return f, nil
}

// isCameraJPEG reports whether data is a sequential JPEG in YCbCr or grayscale. Decoding such a file
// takes 3 bytes of memory per pixel, or 8 if a later segment switches it to RGB. A progressive file
// takes 15.
func isCameraJPEG(data []byte, config image.Config) bool {
	componentsByModel := map[color.Model]byte{color.GrayModel: 1, color.YCbCrModel: 3}
	if MediaType(data) != JPEG || componentsByModel[config.ColorModel] == 0 {
		return false
	}

	// image/jpeg does not report whether a file is progressive, so search for the frame header that
	// a progressive file of this size must have (ITU-T T.81, B.2.2).
	progressiveHeader := []byte{0xff, 0xc2, 0, 8 + 3*componentsByModel[config.ColorModel], 8}
	progressiveHeader = binary.BigEndian.AppendUint16(progressiveHeader, uint16(config.Height))
	progressiveHeader = binary.BigEndian.AppendUint16(progressiveHeader, uint16(config.Width))
	return !bytes.Contains(data, progressiveHeader)
}

// CanDecode reports whether data is a complete JPEG or PNG of at most maxPixels that can be decoded
// within b. It checks the size in the header before it allocates any pixels.
func CanDecode(data []byte, maxPixels int, b *budget.Budget) bool {
	if mediaType := MediaType(data); mediaType != JPEG && mediaType != PNG {
		return false
	}

	f, err := inspectImage(data)
	if err != nil || f.pixelCount() > min(maxPixels, MaxPixels) {
		return false
	}

	_, err = f.decode(b)
	return err == nil
}

// decode returns the image in grayscale.
func (f imageFile) decode(b *budget.Budget) (grayImage, error) {
	if err := b.Charge(f.pixelCount(), f.costPerPixel); err != nil {
		return grayImage{}, err
	}

	img, err := f.decodeImage(&budgetReader{data: f.data, budget: b})
	if err != nil {
		return grayImage{}, unreadableImageError(err)
	}

	return toGray(img), nil
}

// A budgetReader returns small chunks, so that decoding stops soon after the budget fails.
type budgetReader struct {
	data   []byte
	budget *budget.Budget
}

// Read implements io.Reader.
func (r *budgetReader) Read(p []byte) (int, error) {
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

func unreadableImageError(err error) error {
	return trust.Refuse(trust.Malformed, "the image cannot be read: %.100s", err.Error())
}
