package copies

import (
	"errors"
	"fmt"

	"rsc.io/qr"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// onCode lists the fields that a clerk compares with the paper.
var onCode = []string{"证照类型名称", "证照名称", "证照编号", "持证主体"}

// claimsOf returns what a verifier will read from the copy with this metadata.
func claimsOf(items []ofd.Item, now trust.Time, s Sealer) (*credential.Credential, error) {
	seal, sealErr := eseal.ParseSeal(s.Seal)
	signer, err := certs.Parse(s.Certificate)
	if err != nil || sealErr != nil {
		return nil, ErrSealer
	}
	c := &credential.Credential{Issued: now, Signer: signer, Seals: []credential.Seal{{Subject: statuslog.SealSubject(seal.ID, seal.Name)}}}
	if err := ofd.MetadataOf(items).Describe(c); err != nil || c.Identifier == "" || len(c.CopyCauses) != 1 {
		return nil, fmt.Errorf("%w: want consistent metadata with an identifier, and a cause that is no placeholder", ErrOriginal)
	}
	c.Face = nil
	for _, name := range onCode {
		if value := valueOf(items, name); value != "" {
			c.Face = append(c.Face, credential.Claim{Name: name, Value: value})
		}
	}
	return c, nil
}

// printoutCode returns the QR code by which a printout is checked, or nil if the claims do not fit into one.
func printoutCode(c *credential.Credential, s Sealer) (*qr.Code, error) {
	text, err := qrcode.EncodeCopy(c, s.Key)
	if errors.Is(err, sm2sig.ErrUnavailable) {
		return nil, err
	} else if err != nil {
		return nil, nil
	}
	return qrcode.Symbol(text)
}
