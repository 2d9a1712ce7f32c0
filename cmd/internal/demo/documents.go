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

	"github.com/hutong-project/hutong/cmd/internal/ceremony/authority"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/verdict"
)

// documents verifies a photo, an SD-JWT and an OFD file in another province.
func (s *story) documents(ctx context.Context) error {
	s.heading("A photo, a selective disclosure, a sealed document")
	from, at := s.members[0], s.members[1]
	photo, err := photograph(s.valid[from].text)
	if err != nil {
		return err
	}
	if err := s.keepDocument("photo.jpg", photo); err != nil {
		return err
	}
	if err := s.verify(ctx, phrase.New("photo of a code"), from, verdict.Request{Credential: photo}, at, expect{"valid", string(verdict.PartJudged)}); err != nil {
		return err
	}
	if err := s.verify(ctx, phrase.New("only a link"), from, verdict.Request{Credential: "https://example.org/licence"}, at, expect{"not-read", ""}); err != nil {
		return err
	}
	if err := s.presented(ctx, from, at); err != nil {
		return err
	}
	good, altered, err := s.sealedDocuments(from)
	if err != nil {
		return err
	}
	if err := errors.Join(s.awaitSubjectKey(ctx, from, good), s.keepDocument("sealed.ofd", good), s.keepDocument("altered.ofd", altered)); err != nil {
		return err
	}
	if err := s.verify(ctx, phrase.New("sealed OFD"), from, verdict.Request{Credential: good}, at, expect{"valid", "coverage-none"}); err != nil {
		return err
	}
	return s.verify(ctx, phrase.New("OFD, page altered"), from, verdict.Request{Credential: altered}, at, expect{"invalid", "content-altered"})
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

// presented discloses one of two claims and proves possession to one verifier.
func (s *story) presented(ctx context.Context, from, at *member) error {
	const nonce, hall, other = "n-20261122", "service-hall", "somebody-else"
	key, err := sm2sig.Generate(nil)
	if err != nil {
		return err
	}
	p, err := s.issue(from, authority.Claims{Format: authority.FormatSDJWT, Holder: sdjwt.HolderSM2(key.Public())})
	if err != nil {
		return err
	}
	shown, err := sdjwt.Present([]byte(p.text), "证照名称")
	if err != nil {
		return err
	}
	if shown, err = sdjwt.Bind(shown, hall, nonce, now(), key); err != nil {
		return err
	}
	for _, c := range []struct {
		step           phrase.Text
		text, audience string
		expected       expect
	}{
		{phrase.New("SD-JWT shown in part"), string(shown), hall, expect{"valid", ""}},
		{phrase.New("shown to another"), string(shown), other, expect{"invalid", "holder-proof-for-other"}},
		{phrase.New("without a proof"), p.text, hall, expect{"invalid", "holder-proof-absent"}},
	} {
		q := verdict.Request{Credential: c.text, Nonce: nonce, Audience: c.audience}
		if err := s.verify(ctx, c.step, from, q, at, c.expected); err != nil {
			return err
		}
	}
	return nil
}

// photograph returns a JPEG of the code on an off-white desk.
func photograph(text string) (string, error) {
	drawn, err := qrcode.PNG(text)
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
