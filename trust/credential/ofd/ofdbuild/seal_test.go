package ofdbuild_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
)

func TestSealedDocumentVerifies(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	signer := a.Signer.Certificate.Raw
	info := ofdbuild.SealInfo{
		Version:   4,
		Signers:   [][]byte{signer},
		CreatedAt: ofdtest.NotBefore,
		NotBefore: ofdtest.NotBefore,
		NotAfter:  ofdtest.NotAfter,
	}
	seal, err := ofdbuild.Sign(info.DER(), a.Maker.Key, a.Maker.Certificate.Raw)
	if err != nil {
		t.Fatal(err)
	}

	files, err := ofdbuild.Document().Seal(seal, a.Signer.Key, signer, ofdtest.SignedAt)
	if err != nil {
		t.Fatal(err)
	}

	for want, files := range map[sealcheck.Outcome]ofdbuild.Files{
		sealcheck.Passed: files,
		sealcheck.Failed: files.WithFile(ofdbuild.PageFile, []byte("<a/>")),
	} {
		p, err := ofd.Open(ofdtest.Files(files).Zip(t), nil)
		if err != nil {
			t.Fatal(err)
		}

		r, err := p.Verify(sealcheck.TrustOptions{Now: ofdtest.Now, JudgeKey: ofdtest.AcceptWhileInForce})
		if err != nil {
			t.Fatal(err)
		}

		if got := r.Outcome(); got != want {
			t.Errorf("Outcome() = %v, want %v", got, want)
		}

		if len(r.Signatures[0].Defects) > 0 {
			t.Errorf("Signatures[0].Defects = %v, want none", r.Signatures[0].Defects)
		}
	}
}
