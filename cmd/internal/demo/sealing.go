package demo

import (
	"bytes"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
)

// makeSeal returns an electronic seal for an authority of m.
func (m *member) makeSeal(owner *issuer) ([]byte, error) {
	maker, err := m.sealMaker.SigningKey()
	if err != nil {
		return nil, err
	}
	start := now().Add(-time.Minute)
	info := ofdbuild.SealInfo{Version: 4, Name: "演示专用章", Signers: [][]byte{owner.certificate}, Created: start, From: start, Until: start.Add(year)}
	return ofdbuild.Sign(info.DER(), maker, m.sealMaker.certificate)
}

// seal returns a licence of the holder with the electronic seal of an authority of m.
func (m *member) seal(by *issuer, typeCode, title string, serial int) (ofdbuild.Files, error) {
	signer, err := by.SigningKey()
	if err != nil {
		return nil, err
	}
	number, err := identifier.NewLicence(typeCode, by.Request.Authority, fmt.Sprint(20260000+serial), 1)
	if err != nil {
		return nil, err
	}
	seal, err := m.makeSeal(by)
	if err != nil {
		return nil, err
	}
	document := ofdbuild.Document("ZZBS", number.Text(), "证照名称", title, "持证主体", holder, "持证主体代码", holderNumber, "证照有效期截止日期", "20991231")
	return document.Seal(seal, signer, by.certificate, now())
}

// sealedDocuments returns a document with an electronic seal, and a copy whose page was altered after sealing.
func (s *story) sealedDocuments(m *member) (good, altered string, err error) {
	files, err := m.seal(m.sealer, m.typeCode, m.kind, 1)
	if err != nil {
		return "", "", fmt.Errorf("sealing a document: %w", err)
	}
	original, err := files.Zip()
	if err != nil {
		return "", "", err
	}
	page := bytes.Replace(files.Data(ofdbuild.PageFile), []byte("证照"), []byte("别的"), 1)
	changed, err := files.With(ofdbuild.PageFile, page).Zip()
	return string(original), string(changed), err
}
