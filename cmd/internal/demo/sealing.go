package demo

import (
	"bytes"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cluster"
	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/identifier"
	"github.com/hutong-project/hutong/trust/list"
)

// sealing is who seals documents in a province: an authority that does, and the maker of its seal.
type sealing struct{ authority, maker *cluster.Authority }

// establishSealing makes the folders of both.
func establishSealing(m *member) (*sealing, error) {
	signs, err := m.Establish(1, "issuer-2", "电子文件签发机构")
	if err != nil {
		return nil, err
	}
	maker, err := m.Establish(2, "seal-maker", "电子印章制章机构")
	return &sealing{signs, maker}, err
}

// grantSealing lists both. The statuses of what is sealed are in no log: the verdict says so.
func (m *member) grantSealing() error {
	grant := province.AnchorGrant{Types: []string{m.typeCode}, Formats: []string{ofd.Format}, Coverage: list.CoverageNone}
	if err := m.Grant(m.sealing.authority, grant); err != nil {
		return err
	}
	grant.Types, grant.Roles = nil, []list.Role{list.RoleSealMaker}
	return m.Grant(m.sealing.maker, grant)
}

// sealedDocuments makes a document with an electronic seal, and the same with a page that somebody changed afterwards.
func (s *story) sealedDocuments(m *member) (good, altered string, err error) {
	signer, err := m.sealing.authority.SigningKey()
	if err != nil {
		return "", "", err
	}
	maker, err := m.sealing.maker.SigningKey()
	if err != nil {
		return "", "", err
	}
	number, err := identifier.NewLicence(m.typeCode, m.sealing.authority.Request.Authority, "20260001", 1)
	if err != nil {
		return "", "", err
	}
	begun := now().Add(-time.Minute)
	certificate := m.sealing.authority.Certificate
	info := ofdbuild.SealInfo{Version: 4, Name: "演示专用章", Signers: [][]byte{certificate}, Created: begun, From: begun, Until: begun.Add(year)}
	seal, err := ofdbuild.Sign(info.DER(), maker, m.sealing.maker.Certificate)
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
