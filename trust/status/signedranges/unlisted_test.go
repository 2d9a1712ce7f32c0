package signedranges_test

import (
	"crypto/rand"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/signedranges"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The callback gets the certificates of an unlisted first signer and of its seal's maker, unless
// the file is altered or names a different issuer (ZZBFJGDM).
func TestOnUnlistedSigner(t *testing.T) {
	own := ofdtest.NewAuthority(t, "")
	template := certs.Template{CommonName: "Test Signer", NotBefore: ofdtest.NotBefore, NotAfter: ofdtest.NotAfter + 1}
	newKey := own.Issue(t, template)
	holder := own.Issue(t, template)
	der := trusttest.Must(certs.Issue(rand.Reader, template, own.Signer.Key.Public(), own.CA.Certificate, own.CA.Key))
	sameKey := ofdtest.Identity{Certificate: trusttest.Must(certs.Parse(der)), Key: own.Signer.Key}

	signPDF := func(signers ...ofdtest.Identity) []byte {
		file := pdftest.Document()
		for _, signer := range signers {
			file = pdftest.Seal(t, file, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}})
		}

		return file.Data
	}

	sealOFD := func(fields ...string) []byte {
		seal := ofdtest.Seal{
			Version:   4,
			Maker:     own.Maker,
			Signers:   [][]byte{newKey.Certificate.Raw},
			CreatedAt: ofdtest.NotBefore,
			NotBefore: ofdtest.NotBefore,
			NotAfter:  ofdtest.NotAfter,
		}
		value := ofdtest.Value{Form: ofdtest.FormV4, Signer: newKey, Seal: seal.Make(t), Time: ofdtest.NotBefore}
		return ofdtest.Document(fields...).Sign(t, ofdtest.SignOptions{Value: value}).Zip(t)
	}

	anchor := list.Anchor{
		Authority:   "own",
		Roles:       []list.Role{list.RoleIssuer},
		Certificate: own.Signer.Certificate.Raw,
	}
	for name, test := range map[string]struct {
		file []byte
		want []*certs.Certificate
	}{
		"listed":           {signPDF(own.Signer, holder), nil},
		"new key":          {signPDF(newKey, holder), []*certs.Certificate{newKey.Certificate}},
		"same key":         {signPDF(sameKey), []*certs.Certificate{sameKey.Certificate}},
		"with a seal":      {sealOFD("ZZBS", "1"), []*certs.Certificate{newKey.Certificate, own.Maker.Certificate}},
		"altered":          {pdftest.AlterPageText(signPDF(newKey)), nil},
		"different issuer": {sealOFD("ZZBS", "1", "ZZBFJGDM", "11310000002420164J"), nil},
	} {
		t.Run(name, func(t *testing.T) {
			var got []*certs.Certificate
			reader := signedranges.NewReader([]list.Anchor{anchor}, "own")
			reader = reader.OnUnlistedSigner(func(certificates []*certs.Certificate) { got = certificates })
			_, _, err := reader.ReadIssued(string(test.file))
			if !slices.EqualFunc(got, test.want, (*certs.Certificate).SameIssuerAndSerial) {
				t.Errorf("ReadIssued() = %v and reports %v, want %v", err, got, test.want)
			}
		})
	}
}
