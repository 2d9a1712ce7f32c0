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

// playSealedPDF shows a sealed PDF that is attached to an application in another province, before
// and after its issuer states a status.
func (s *story) playSealedPDF(ctx context.Context) error {
	s.printHeading("A PDF arrives with an application")
	home := s.scenario.homeProvince
	verifier := s.scenario.counterProvince
	const serial = "第 0001 号"
	var signedRange []byte
	file, err := pdfbuild.New(pdfbuild.Page{Lines: []string{home.typeName + "（演示）", serial, holderName}}).Seal(
		pdfbuild.Signature{
			SubFilter:   "GM.sm2seal",
			SigningTime: now(),
			Sign: func(signed []byte) ([]byte, error) {
				signedRange = signed
				return home.signPDF(signed)
			},
		},
	)
	if err != nil {
		return fmt.Errorf("sealing a PDF: %w", err)
	}

	cred := issuedCredential{homeProvince: home, text: string(file.Data)}
	if err := s.saveDocument("sealed.pdf", cred.text); err != nil {
		return err
	}

	err = s.judgeAndReport(
		ctx,
		phrase.New("sealed PDF, no status"),
		cred,
		verifier,
		outcome{"indeterminate", "file-status-not-stated"},
	)
	if err != nil {
		return err
	}

	pushStatus := func(step phrase.Text, kind, status string, expected outcome) error {
		sealer := home.sealer
		events := []api.Event{{Kind: kind, File: sm3.Sum(signedRange), Status: status}}
		if kind == "affirmation" {
			events[0].Expires = statuslog.NoExpiry
		}

		return s.pushAndAwaitVerdicts(ctx, step, cred, expected, func() error {
			_, err := home.counterClient(ctx).PushEvents(sealer.withSigner(ctx), sealer.token, api.Events{
				Authority: sealer.Request.Authority,
				Events:    events,
			})
			return err
		})
	}

	affirmStep := phrase.New("%s affirms it", home.displayName)
	if err := pushStatus(affirmStep, "affirmation", "valid", outcome{"valid", ""}); err != nil {
		return err
	}

	headerLen := len("%PDF-1.7\n")
	for _, variant := range []struct {
		step     phrase.Text
		file     []byte
		expected outcome
	}{
		{
			phrase.New("PDF, number altered"),
			bytes.Replace(file.Data, []byte(pdfbuild.HexUTF16(serial)), []byte(pdfbuild.HexUTF16("第 0002 号")), 1),
			outcome{"invalid", "signature-invalid"},
		},
		{
			phrase.New("PDF, page replaced"),
			file.AppendRevision(pdfbuild.Objects{pdfbuild.ContentObject: pdfbuild.ContentStream("别的证书")}).Data,
			outcome{"indeterminate", "changed-after-sealing"},
		},
		{
			phrase.New("PDF, saved again"),
			slices.Concat(file.Data[:headerLen], []byte("%another writer\n"), file.Data[headerLen:]),
			outcome{"indeterminate", "file-rewritten"},
		},
	} {
		variantCred := issuedCredential{homeProvince: home, text: string(variant.file)}
		if err := s.judgeAndReport(ctx, variant.step, variantCred, verifier, variant.expected); err != nil {
			return err
		}
	}

	return pushStatus(phrase.New("%s revokes", home.displayName), "file", "revoked",
		outcome{"invalid", "credential-revoked"})
}

// signPDF signs the signed byte range of a PDF with the key and the seal of m's sealer.
func (m *member) signPDF(signedRange []byte) ([]byte, error) {
	key, err := m.sealer.OpenCredentialKey()
	if err != nil {
		return nil, err
	}

	seal, err := m.makeSeal(m.sealer)
	if err != nil {
		return nil, err
	}

	return ofdbuild.Sign(ofdbuild.EncodeToSign(seal, now(), signedRange, "PDF"), key, m.sealer.certificate)
}
