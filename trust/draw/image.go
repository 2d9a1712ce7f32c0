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

// imageTypes lists what is read. Those without a decoder go to the viewer as they are; the others
// become PNG.
var imageTypes = []struct {
	name, magic string
	header      func(io.Reader) (image.Config, error)
	decode      func(io.Reader) (image.Image, error)
}{
	{"png", "\x89PNG", png.DecodeConfig, nil},
	{"jpeg", "\xff\xd8", jpeg.DecodeConfig, nil},
	{"gif", "GIF8", gif.DecodeConfig, gif.Decode},
	{"bmp", "BM", bmp.DecodeConfig, bmp.Decode},
	{"tiff", "II*\x00", tiff.DecodeConfig, tiff.Decode},
	{"tiff", "MM\x00*", tiff.DecodeConfig, tiff.Decode},
}

// readImage returns nil for an unknown type, a broken header or too many pixels. The type comes
// from the bytes, never from the file's word.
func readImage(data []byte, b *budget.Budget) *Image {
	if b.Charge(len(data), budget.PixelScan) != nil {
		return nil
	}

	for _, t := range imageTypes {
		if !bytes.HasPrefix(data, []byte(t.magic)) {
			continue
		}

		c, err := t.header(bytes.NewReader(data))
		if err != nil || c.Width <= 0 || c.Height <= 0 || c.Width > MaxPixels/c.Height {
			return nil
		}

		if t.decode == nil {
			return &Image{t.name, data, c.Width, c.Height}
		}

		if b.Charge(len(data), budget.Byte) != nil || b.Charge(c.Width*c.Height, 5*budget.PixelDecode) != nil {
			return nil
		}

		m, err := t.decode(bytes.NewReader(data))
		if err != nil {
			return nil
		}

		return asPNG(m)
	}

	return asPNG(readJBIG2(data, b))
}

// asPNG returns nil for a nil or empty image.
func asPNG(m image.Image) *Image {
	var out bytes.Buffer
	if m == nil || (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&out, m) != nil {
		return nil
	}

	return &Image{"png", out.Bytes(), m.Bounds().Dx(), m.Bounds().Dy()}
}

func (d *drawing) imageObject(n *node, at place) []Element {
	if n.attr("ImageMask") != "" || n.one("Border") != nil {
		d.omit(imageEffect)
	}

	if n.attr("ResourceID") == "" { // an empty frame of a form
		return nil
	}

	file, data := d.resourceFile(d.resource("MultiMedia", n.attr("ResourceID")).one("MediaFile"))
	if _, seen := d.images[file]; !seen {
		d.images[file] = readImage(data, d.budget)
	}

	if d.images[file] == nil {
		d.omit(missingImage)
		return nil
	}

	return d.picture(d.images[file], at)
}

// picture counts the pixels at each use, because the viewer scales them each time.
func (d *drawing) picture(m *Image, at place) []Element {
	d.pixels += m.Width * m.Height
	if !d.shown[m] {
		d.shown[m] = true
		d.imageBytes = d.imageBytes + len(m.Data)
		if d.budget.Charge(len(m.Data), budget.Byte) != nil { // writing it out
			return nil
		}
	}

	p := &Picture{Matrix: at.matrix, Image: m, Alpha: at.alpha}
	if !d.paper.meets(p.extent()) && !at.repeated {
		d.omit(misplaced)
	}

	return []Element{p}
}
