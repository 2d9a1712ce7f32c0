package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/jpeg"
	"image/png"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/verdict"
)

// documents verifies a photo and an OFD file in another province.
func (s *story) documents(ctx context.Context) error {
	s.heading("A photo and a sealed document")
	from := s.members[0]
	at := s.members[1]
	photo, err := photograph(s.valid[from].text)
	if err != nil {
		return err
	}

	if err := s.keepDocument("photo.jpg", photo); err != nil {
		return err
	}

	err = s.verify(
		ctx,
		phrase.New("photo of a code"),
		from,
		verdict.Request{Credential: photo},
		at,
		expect{"valid", "part-judged"},
	)
	if err != nil {
		return err
	}

	err = s.verify(
		ctx,
		phrase.New("only a link"),
		from,
		verdict.Request{Credential: "https://example.org/licence"},
		at,
		expect{"not-read", ""},
	)
	if err != nil {
		return err
	}

	good, altered, err := s.sealedDocuments(from)
	if err != nil {
		return err
	}

	err = errors.Join(
		s.awaitSubjectKey(ctx, from, good),
		s.keepDocument("sealed.ofd", good),
		s.keepDocument("altered.ofd", altered),
	)
	if err != nil {
		return err
	}

	err = s.verify(
		ctx,
		phrase.New("sealed OFD"),
		from,
		verdict.Request{Credential: good},
		at,
		expect{"valid", "status-not-published"},
	)
	if err != nil {
		return err
	}

	return s.verify(
		ctx,
		phrase.New("OFD, page altered"),
		from,
		verdict.Request{Credential: altered},
		at,
		expect{"invalid", "signature-invalid"},
	)
}

// keepDocument saves a document if Options.Keep is set.
func (s *story) keepDocument(name, content string) error {
	if s.keep == "" {
		return nil
	}

	if err := os.MkdirAll(s.keep, 0o700); err != nil {
		return err
	}

	return os.WriteFile(filepath.Join(s.keep, name), []byte(content), 0o600)
}

// photograph returns a JPEG of the code on an off-white desk.
func photograph(text string) (string, error) {
	drawn, err := qrcode.RenderPNG(text)
	if err != nil {
		return "", err
	}

	code, err := png.Decode(bytes.NewReader(drawn))
	if err != nil {
		return "", err
	}

	size := code.Bounds().Size()
	desk := image.NewRGBA(image.Rect(0, 0, size.X+400, size.Y+300))
	draw.Draw(desk, desk.Bounds(), image.NewUniform(color.RGBA{206, 196, 180, 255}), image.Point{}, draw.Src)
	draw.Draw(desk, code.Bounds().Add(image.Pt(250, 120)), code, image.Point{}, draw.Src)
	var b bytes.Buffer
	if err := jpeg.Encode(&b, desk, &jpeg.Options{Quality: 70}); err != nil {
		return "", fmt.Errorf("taking a photo: %w", err)
	}

	return b.String(), nil
}
