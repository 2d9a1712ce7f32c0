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
	makerKey, err := m.sealMaker.OpenCredentialKey()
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
	return ofdbuild.Sign(info.DER(), makerKey, m.sealMaker.certificate)
}

// A licenceSpec describes one of the holder's licences.
type licenceSpec struct {
	issuer          *issuer
	typeCode, title string
	extraFields     []string // in addition to the fields of every licence; names and values alternate
}

// sealLicence returns a specimen of the licence with the electronic seal of its issuer, an
// authority of m.
func (m *member) sealLicence(spec licenceSpec, serial int) (ofdbuild.Files, error) {
	licenceIssuer := spec.issuer
	signingKey, err := licenceIssuer.OpenCredentialKey()
	if err != nil {
		return nil, err
	}

	licenceID, err := identifier.NewLicence(
		spec.typeCode,
		licenceIssuer.Request.Authority,
		fmt.Sprint(20260000+serial),
		1,
	)
	if err != nil {
		return nil, err
	}

	seal, err := m.makeSeal(licenceIssuer)
	if err != nil {
		return nil, err
	}

	metadata := slices.Concat(
		[]string{"ZZBS", licenceID.Text(), "证照名称", spec.title, "持证主体", holderName, "持证主体代码", holderNumber},
		spec.extraFields,
		[]string{
			"证照颁发机构",
			licenceIssuer.Request.Name,
			"证照颁发日期",
			now().Std().In(trust.ChinaZone).Format("20060102"),
			"证照有效期截止日期",
			"20991231",
		},
	)
	return specimen.Document(metadata...).Seal(seal, signingKey, licenceIssuer.certificate, now(), specimen.StampAnnot)
}

// sealGenuineAndAltered returns a document with an electronic seal, and a copy in which the
// holder's name was changed after sealing.
func (s *story) sealGenuineAndAltered(m *member) (genuine, altered string, err error) {
	files, err := m.sealLicence(licenceSpec{issuer: m.sealer, typeCode: m.typeCode, title: m.typeName}, 1)
	if err != nil {
		return "", "", fmt.Errorf("sealing a document: %w", err)
	}

	original, err := files.Zip()
	if err != nil {
		return "", "", err
	}

	page := bytes.Replace(files.Data(ofdbuild.PageFile), []byte(holderName), []byte(impostorName), 1)
	changed, err := files.WithFile(ofdbuild.PageFile, page).Zip()
	return string(original), string(changed), err
}
