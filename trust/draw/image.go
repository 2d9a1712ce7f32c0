package draw

import (
	"bytes"
	"image"
	"image/gif"
	"image/jpeg"
	"image/png"
	"io"

	"golang.org/x/image/bmp"
	"golang.org/x/image/tiff"

	"github.com/hutong-project/hutong/trust/budget"
)

// imageTypes lists the supported image types. Types without a decoder are passed to the viewer
// unchanged; the others are converted to PNG.
var imageTypes = []struct {
	name, magic  string
	decodeConfig func(io.Reader) (image.Config, error)
	decode       func(io.Reader) (image.Image, error)
}{
	{"png", "\x89PNG", png.DecodeConfig, nil},
	{"jpeg", "\xff\xd8", jpeg.DecodeConfig, nil},
	{"gif", "GIF8", gif.DecodeConfig, gif.Decode},
	{"bmp", "BM", bmp.DecodeConfig, bmp.Decode},
	{"tiff", "II*\x00", tiff.DecodeConfig, tiff.Decode},
	{"tiff", "MM\x00*", tiff.DecodeConfig, tiff.Decode},
}

// readImage returns nil for an unknown type, a broken header or too many pixels. The type comes
// from the bytes, never from what the file declares.
func readImage(data []byte, b *budget.Budget) *Image {
	if b.Charge(len(data), budget.CostPerScannedPixel) != nil {
		return nil
	}

	for _, imageType := range imageTypes {
		if !bytes.HasPrefix(data, []byte(imageType.magic)) {
			continue
		}

		config, err := imageType.decodeConfig(bytes.NewReader(data))
		if err != nil || config.Width <= 0 || config.Height <= 0 || config.Width > MaxPixels/config.Height {
			return nil
		}

		if imageType.decode == nil {
			return &Image{imageType.name, data, config.Width, config.Height}
		}

		if b.Charge(len(data), budget.CostPerByte) != nil ||
			b.Charge(config.Width*config.Height, 5*budget.CostPerDecodedPixel) != nil {
			return nil
		}

		img, err := imageType.decode(bytes.NewReader(data))
		if err != nil {
			return nil
		}

		return encodePNG(img)
	}

	return encodePNG(readJBIG2(data, b))
}

// encodePNG returns nil for a nil or empty image.
func encodePNG(img image.Image) *Image {
	var out bytes.Buffer
	if img == nil || (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&out, img) != nil {
		return nil
	}

	return &Image{"png", out.Bytes(), img.Bounds().Dx(), img.Bounds().Dy()}
}

func (r *pageRenderer) drawImageObject(n *xmlNode, state drawState) []Element {
	if n.attr("ImageMask") != "" || n.find("Border") != nil {
		r.recordOmission(omissionImageEffect)
	}

	if n.attr("ResourceID") == "" { // an empty placeholder in a form
		return nil
	}

	resource := r.resource("MultiMedia", n.attr("ResourceID"))
	fileRef := resource.find("MediaFile")
	if resource != nil && r.view.IsAbsent(fileRef.trimmedText()) { // a form may reserve a place like this
		return nil
	}

	file, data := r.resourceFile(fileRef)
	if _, seen := r.images[file]; !seen {
		r.images[file] = readImage(data, r.budget)
	}

	if r.images[file] == nil {
		r.recordOmission(omissionImage)
		return nil
	}

	return r.drawPicture(r.images[file], state)
}

// drawPicture places an image on the page. It counts the pixels at each use, because the viewer
// scales them each time.
func (r *pageRenderer) drawPicture(img *Image, state drawState) []Element {
	r.pixelCount += img.Width * img.Height
	if !r.seenImages[img] {
		r.seenImages[img] = true
		r.imageBytes += len(img.Data)
		if r.budget.Charge(len(img.Data), budget.CostPerByte) != nil { // the cost of writing the image out
			return nil
		}
	}

	p := &Picture{Matrix: state.matrix, Image: img, Alpha: state.alpha}
	if !r.pageBounds.overlaps(p.extent()) && !state.inPattern {
		r.recordOmission(omissionMisplaced)
	}

	return []Element{p}
}
