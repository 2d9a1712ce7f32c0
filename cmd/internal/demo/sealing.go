package demo

import (
	"bytes"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/identifier"
)

// sealedDocuments returns a document with an electronic seal, and a copy whose page was altered after sealing.
func (s *story) sealedDocuments(m *member) (good, altered string, err error) {
	signer, err := m.sealer.SigningKey()
	if err != nil {
		return "", "", err
	}
	maker, err := m.sealMaker.SigningKey()
	if err != nil {
		return "", "", err
	}
	number, err := identifier.NewLicence(m.typeCode, m.sealer.Request.Authority, "20260001", 1)
	if err != nil {
		return "", "", err
	}
	start := now().Add(-time.Minute)
	certificate := m.sealer.certificate
	info := ofdbuild.SealInfo{Version: 4, Name: "演示专用章", Signers: [][]byte{certificate}, Created: start, From: start, Until: start.Add(year)}
	seal, err := ofdbuild.Sign(info.DER(), maker, m.sealMaker.certificate)
	if err != nil {
		return "", "", fmt.Errorf("making a seal: %w", err)
	}
	files, err := ofdbuild.Document("ZZBS", number.Text(), "证照名称", m.kind, "持证主体", holder, "有效期截止日期", "20991231").Seal(seal, signer, certificate, now())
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
