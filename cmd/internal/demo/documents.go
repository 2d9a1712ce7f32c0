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

// playDocuments verifies a photo and an OFD file in another province.
func (s *story) playDocuments(ctx context.Context) error {
	s.printHeading("A photo and a sealed document")
	home := s.members[0]
	verifier := s.members[1]
	photo, err := renderPhoto(s.validCredentials[home].text)
	if err != nil {
		return err
	}

	if err := s.saveDocument("photo.jpg", photo); err != nil {
		return err
	}

	err = s.judgeRequestAndReport(
		ctx,
		phrase.New("photo of a code"),
		home,
		verdict.Request{Credential: photo},
		verifier,
		outcome{"valid", "part-judged"},
	)
	if err != nil {
		return err
	}

	err = s.judgeRequestAndReport(
		ctx,
		phrase.New("only a link"),
		home,
		verdict.Request{Credential: "https://example.org/licence"},
		verifier,
		outcome{"not-read", ""},
	)
	if err != nil {
		return err
	}

	genuine, altered, err := s.sealGenuineAndAltered(home)
	if err != nil {
		return err
	}

	if err := s.listFile(ctx, home, home.sealer, genuine); err != nil {
		return err
	}

	err = errors.Join(
		s.awaitValidEverywhere(ctx, home, genuine),
		s.saveDocument("sealed.ofd", genuine),
		s.saveDocument("altered.ofd", altered),
	)
	if err != nil {
		return err
	}

	err = s.judgeRequestAndReport(
		ctx,
		phrase.New("sealed OFD"),
		home,
		verdict.Request{Credential: genuine},
		verifier,
		outcome{"valid", ""},
	)
	if err != nil {
		return err
	}

	return s.judgeRequestAndReport(
		ctx,
		phrase.New("OFD, page altered"),
		home,
		verdict.Request{Credential: altered},
		verifier,
		outcome{"invalid", "signature-invalid"},
	)
}

// saveDocument saves a document if Options.SaveDir is set.
func (s *story) saveDocument(name, content string) error {
	if s.saveDir == "" {
		return nil
	}

	if err := os.MkdirAll(s.saveDir, 0o700); err != nil {
		return err
	}

	return os.WriteFile(filepath.Join(s.saveDir, name), []byte(content), 0o600)
}

// renderPhoto returns a JPEG of the code on an off-white desk.
func renderPhoto(text string) (string, error) {
	pngData, err := qrcode.RenderPNG(text)
	if err != nil {
		return "", err
	}

	codeImage, err := png.Decode(bytes.NewReader(pngData))
	if err != nil {
		return "", err
	}

	size := codeImage.Bounds().Size()
	photo := image.NewRGBA(image.Rect(0, 0, size.X+400, size.Y+300))
	draw.Draw(photo, photo.Bounds(), image.NewUniform(color.RGBA{206, 196, 180, 255}), image.Point{}, draw.Src)
	draw.Draw(photo, codeImage.Bounds().Add(image.Pt(250, 120)), codeImage, image.Point{}, draw.Src)
	var b bytes.Buffer
	if err := jpeg.Encode(&b, photo, &jpeg.Options{Quality: 70}); err != nil {
		return "", fmt.Errorf("taking a photo: %w", err)
	}

	return b.String(), nil
}
