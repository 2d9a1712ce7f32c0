package demo

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// applied shows a sealed PDF that is attached to an application in another province, before and
// after its issuer states a status.
func (s *story) applied(ctx context.Context) error {
	s.heading("A PDF arrives with an application")
	from := s.visit.home
	at := s.visit.away
	const serial = "第 0001 号"
	var signedRange []byte
	file, err := pdfbuild.New(pdfbuild.Page{Lines: []string{from.kind + "（演示）", serial, holder}}).Seal(
		pdfbuild.Signature{
			SubFilter: "GM.sm2seal",
			Time:      now(),
			Sign: func(signed []byte) ([]byte, error) {
				signedRange = signed
				return from.sealValue(signed)
			},
		},
	)
	if err != nil {
		return fmt.Errorf("sealing a PDF: %w", err)
	}

	p := issued{from: from, text: string(file.Data)}
	if err := s.keepDocument("sealed.pdf", p.text); err != nil {
		return err
	}

	err = s.judge(ctx, phrase.New("sealed PDF, no status"), p, at, expect{"indeterminate", "file-status-not-stated"})
	if err != nil {
		return err
	}

	state := func(step phrase.Text, kind, status string, expected expect) error {
		a := from.sealer
		events := []api.Event{{Kind: kind, File: sm3.Sum(signedRange), Status: status}}
		if kind == "affirmation" {
			events[0].Expires = statuslog.NoExpiry
		}

		return s.spread(ctx, step, p, expected, func() error {
			_, err := from.counter(ctx).PushEvents(a.signing(ctx), a.token, api.Events{
				Authority: a.Request.Authority,
				Events:    events,
			})
			return err
		})
	}

	if err := state(phrase.New("%s affirms it", from.short), "affirmation", "valid", expect{"valid", ""}); err != nil {
		return err
	}

	header := len("%PDF-1.7\n")
	for _, c := range []struct {
		step     phrase.Text
		file     []byte
		expected expect
	}{
		{
			phrase.New("PDF, number altered"),
			bytes.Replace(file.Data, []byte(pdfbuild.HexText(serial)), []byte(pdfbuild.HexText("第 0002 号")), 1),
			expect{"invalid", "signature-invalid"},
		},
		{
			phrase.New("PDF, page replaced"),
			file.Update(pdfbuild.Objects{pdfbuild.ContentObject: pdfbuild.Content("别的证书")}).Data,
			expect{"indeterminate", "changed-after-sealing"},
		},
		{
			phrase.New("PDF, saved anew"),
			slices.Concat(file.Data[:header], []byte("%another writer\n"), file.Data[header:]),
			expect{"indeterminate", "file-rewritten"},
		},
	} {
		if err := s.judge(ctx, c.step, issued{from: from, text: string(c.file)}, at, c.expected); err != nil {
			return err
		}
	}

	return state(phrase.New("%s revokes", from.short), "file", "revoked", expect{"invalid", "credential-revoked"})
}

// sealValue returns the signature of m's sealer, with its seal, over the signed bytes of a PDF.
func (m *member) sealValue(signed []byte) ([]byte, error) {
	key, err := m.sealer.SigningKey()
	if err != nil {
		return nil, err
	}

	seal, err := m.makeSeal(m.sealer)
	if err != nil {
		return nil, err
	}

	return ofdbuild.Sign(ofdbuild.ToSign(seal, now(), signed, "PDF"), key, m.sealer.certificate)
}
