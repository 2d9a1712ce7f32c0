package copies

import (
	"errors"
	"fmt"
	"slices"

	"rsc.io/qr"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// claimsOf returns what a verifier will read from the copy with this metadata.
func claimsOf(items []ofd.MetadataItem, now trust.Time, sealer Sealer) (*credential.Credential, error) {
	seal, err := eseal.ParseSeal(sealer.Seal)
	if err != nil {
		return nil, ErrInvalidSealer
	}

	signer, err := certs.Parse(sealer.Certificate)
	if err != nil {
		return nil, ErrInvalidSealer
	}

	copySeal := credential.Seal{Subject: statuslog.SealSubject(seal.ID, seal.Name), CreatedAt: seal.CreatedAt}
	if copySeal.Maker, err = certs.Parse(seal.Maker); err != nil {
		return nil, ErrInvalidSealer
	}

	cred := &credential.Credential{IssuedAt: now, Signer: signer, Seals: []credential.Seal{copySeal}}
	if err := ofd.NewMetadata(items).SetClaims(cred); err != nil || cred.Identifier == "" || len(cred.CopyCauses) != 1 {
		return nil, fmt.Errorf("%w: the metadata must be consistent and have an identifier, and the cause must not be a placeholder",
			ErrInvalidOriginal)
	}

	// The code contains the fields that a clerk compares with the printout. All fields are needed
	// to tell whether a title includes somebody's name.
	title := []ofd.MetadataItem{{Name: "证照类型名称", Value: verdict.TypeName(cred.Fields)}}
	cred.Fields = slices.Concat(
		findClaims(title, "证照类型名称"),
		findClaims(items, "证照编号"),
		findClaims(items, "持证主体", "持证人", "姓名"),
	)
	return cred, nil
}

// encodePrintoutQRCode returns the QR code by which a printout is checked, or nil if the claims do
// not fit into one.
func encodePrintoutQRCode(claims *credential.Credential, sealer Sealer) (*qr.Code, error) {
	text, err := qrcode.EncodeCopy(claims, sealer.Key)
	if errors.Is(err, sm2sig.ErrUnavailable) {
		return nil, err
	} else if err != nil {
		return nil, nil
	}

	return qrcode.EncodeSymbol(text)
}
