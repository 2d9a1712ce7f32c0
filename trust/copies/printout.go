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
func claimsOf(items []ofd.Item, now trust.Time, s Sealer) (*credential.Credential, error) {
	seal, sealErr := eseal.ParseSeal(s.Seal)
	signer, err := certs.Parse(s.Certificate)
	if err != nil || sealErr != nil {
		return nil, ErrSealer
	}

	own := credential.Seal{Subject: statuslog.SealSubject(seal.ID, seal.Name), Made: seal.Created}
	if own.Maker, err = certs.Parse(seal.Maker); err != nil {
		return nil, ErrSealer
	}

	c := &credential.Credential{Issued: now, Signer: signer, Seals: []credential.Seal{own}}
	if err := ofd.MetadataOf(items).Describe(c); err != nil || c.Identifier == "" || len(c.CopyCauses) != 1 {
		return nil, fmt.Errorf("%w: want consistent metadata with an identifier, and a cause that is no placeholder",
			ErrOriginal)
	}

	// The code has what a clerk compares with the paper. Only the whole face tells whether a title
	// names somebody.
	title := []ofd.Item{{Name: "证照类型名称", Value: verdict.TypeName(c.Fields)}}
	c.Fields = slices.Concat(
		claimsUnder(title, "证照类型名称"),
		claimsUnder(items, "证照编号"),
		claimsUnder(items, "持证主体", "持证人", "姓名"),
	)
	return c, nil
}

// printoutCode returns the QR code by which a printout is checked, or nil if the claims do not fit
// into one.
func printoutCode(c *credential.Credential, s Sealer) (*qr.Code, error) {
	text, err := qrcode.EncodeCopy(c, s.Key)
	if errors.Is(err, sm2sig.ErrUnavailable) {
		return nil, err
	} else if err != nil {
		return nil, nil
	}

	return qrcode.Symbol(text)
}
