package demo

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild/specimen"
)

// makeSeal returns an electronic seal for an authority of m.
func (m *member) makeSeal(owner *issuer) ([]byte, error) {
	maker, err := m.sealMaker.SigningKey()
	if err != nil {
		return nil, err
	}

	picture, err := specimen.Seal(owner.Request.Name)
	if err != nil {
		return nil, err
	}

	start := now().Add(-time.Minute)
	info := ofdbuild.SealInfo{
		Version:   4,
		Name:      "样本专用章",
		Picture:   picture,
		Signers:   [][]byte{owner.certificate},
		CreatedAt: start,
		NotBefore: start,
		NotAfter:  start.Add(year),
	}
	return ofdbuild.Sign(info.DER(), maker, m.sealMaker.certificate)
}

// A licence describes one of the holder's licences.
type licence struct {
	by              *issuer
	typeCode, title string
	fields          []string // beyond those that all licences have; names and values alternate
}

// seal returns a specimen of the licence with the electronic seal of its issuer, an authority of m.
func (m *member) seal(l licence, serial int) (ofdbuild.Files, error) {
	by := l.by
	signer, err := by.SigningKey()
	if err != nil {
		return nil, err
	}

	number, err := identifier.NewLicence(l.typeCode, by.Request.Authority, fmt.Sprint(20260000+serial), 1)
	if err != nil {
		return nil, err
	}

	seal, err := m.makeSeal(by)
	if err != nil {
		return nil, err
	}

	metadata := slices.Concat(
		[]string{"ZZBS", number.Text(), "证照名称", l.title, "持证主体", holder, "持证主体代码", holderNumber},
		l.fields,
		[]string{
			"证照颁发机构",
			by.Request.Name,
			"证照颁发日期",
			now().Std().In(trust.ChinaZone).Format("20060102"),
			"证照有效期截止日期",
			"20991231",
		},
	)
	return specimen.Document(metadata...).Seal(seal, signer, by.certificate, now(), specimen.Stamp)
}

// sealedDocuments returns a document with an electronic seal, and a copy whose page got another
// name after sealing.
func (s *story) sealedDocuments(m *member) (good, altered string, err error) {
	files, err := m.seal(licence{by: m.sealer, typeCode: m.typeCode, title: m.kind}, 1)
	if err != nil {
		return "", "", fmt.Errorf("sealing a document: %w", err)
	}

	original, err := files.Zip()
	if err != nil {
		return "", "", err
	}

	page := bytes.Replace(files.Data(ofdbuild.PageFile), []byte(holder), []byte(impostor), 1)
	changed, err := files.WithFile(ofdbuild.PageFile, page).Zip()
	return string(original), string(changed), err
}
