//go:build integration

package issuer

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
)

// The QR code on a printed copy of a licence names a seal, but parseSeals must refuse to take the
// seal from it.
func TestPrintoutChoosesNoSeal(t *testing.T) {
	signer := ofdtest.NewAuthority(t, "").Signer
	code, err := qrcode.EncodeCopy(&credential.Credential{
		Identifier:    "local-1",
		IssuedAt:      2,
		CopyExpiresAt: 3,
		CopyCauses:    []string{"入学"},
		Signer:        signer.Certificate,
		Seals:         []credential.Seal{{Subject: trust.Subject{1}, Maker: signer.Certificate}},
		Original:      &credential.Original{Signer: signer.Certificate, IssuedAt: 1},
	}, signer.Key)
	if err != nil {
		t.Fatal(err)
	}

	if seals, err := parseSeals(code); err == nil || !strings.Contains(err.Error(), "printout") {
		t.Errorf("parseSeals = %d seals, %v, want a refusal", len(seals), err)
	}
}
