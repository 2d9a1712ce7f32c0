package eseal_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// With setEnableFileHashBase64, ofdrw (commit dc118137) embeds and signs the base64 text of the digest.
func TestDigestInBase64(t *testing.T) {
	signer := ofdtest.NewAuthority(t, "").Signer
	const document = "the signed document"
	digest := sm3.Sum([]byte(document))
	encoded := base64.StdEncoding.EncodeToString(digest[:])

	for _, test := range []struct {
		name, embedded, presented string
		wantErr                   error
	}{
		{"exact encoding", encoded, document, nil},
		{"altered document", encoded, "a different document", eseal.ErrContentMismatch},
		{"no padding", encoded[:43], document, eseal.ErrContentMismatch},
		{"line break", encoded + "\n", document, eseal.ErrContentMismatch},
		{"unused bit set", encoded[:42] + string(encoded[42]+1) + "=", document, eseal.ErrContentMismatch},
	} {
		t.Run(test.name, func(t *testing.T) {
			message := ofdtest.Value{Form: ofdtest.FormMessage, Signer: signer, AttachContent: true}
			value, err := eseal.ParseValue(message.Make(t, []byte(test.embedded)))
			if err != nil {
				t.Fatal(err)
			}

			content := eseal.NewContent(nil, []byte(test.presented))
			if err := value.CheckContent(content, signer.Certificate); !errors.Is(err, test.wantErr) {
				t.Errorf("CheckContent = %v, want %v", err, test.wantErr)
			}

			signed := value.SignedData(content, signer.Certificate)
			if err := signed.Verify(signer.Certificate); err != nil {
				t.Errorf("Verify = %v, want nil", err)
			}
		})
	}
}

// sandy3lu/stamp labels the digests of a seal's signers with free text instead of an algorithm's name.
func TestSignerDigestWithUnknownLabel(t *testing.T) {
	authority := ofdtest.NewAuthority(t, "")
	signerDER := authority.Signer.Certificate.Raw
	sealDER := ofdtest.Seal{Version: 4, Maker: authority.Maker, Signers: [][]byte{signerDER}, ListDigests: true}.Make(t)
	seal, err := eseal.ParseSeal(bytes.Replace(sealDER, []byte("\x13\x03SM3"), []byte("\x13\x03sum"), 1))
	if err != nil {
		t.Fatal(err)
	}

	if isAllowed, _ := seal.AllowsSigner(signerDER); !isAllowed {
		t.Error("AllowsSigner(listed signer) = false, want true")
	}

	isAllowed, isCertain := seal.AllowsSigner(authority.Maker.Certificate.Raw)
	if isAllowed {
		t.Error("AllowsSigner(other signer) = true, want false")
	}

	if isCertain {
		t.Error("AllowsSigner(other signer) is certain, although the label may name a different algorithm")
	}
}
