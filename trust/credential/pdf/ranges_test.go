package pdf

import (
	"errors"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// A PDF with 20 successive signatures verifies, and the bytes that their signed ranges share are
// hashed only once for each kind of digest. A seal across the edges of the pages (骑缝章) is often
// made as one signature for each page.
func TestSharedPrefixIsHashedOnce(t *testing.T) {
	const signatureCount = 20
	signer := ofdtest.NewRootCA(t, "signer")
	rsaSigner := ofdtest.NewRSAIdentity(t, "signer", 2048)
	seal := ofdtest.Seal{Version: 4, Maker: signer, Signers: [][]byte{signer.Certificate.Raw}}.Make(t)
	message := ofdtest.Value{Form: ofdtest.FormMessage, Signer: signer}
	rsaMessage := ofdtest.Value{Form: ofdtest.FormMessage, Signer: rsaSigner}
	withAttributes := func(v ofdtest.Value) ofdtest.Value {
		v.WithAttributes = true
		return v
	}

	// Every range needs its SM3. Some signatures need a second kind of digest.
	for name, row := range map[string]struct {
		spec        pdftest.SignatureSpec
		digestKinds int
	}{
		"SM2":                    {pdftest.SignatureSpec{Value: withAttributes(message)}, 1},
		"SM2 without attributes": {pdftest.SignatureSpec{Value: message}, 2},
		"RSA":                    {pdftest.SignatureSpec{Value: withAttributes(rsaMessage)}, 2},
		"RSA without attributes": {pdftest.SignatureSpec{Value: rsaMessage}, 2},
		"a seal over Z and the range": {pdftest.SignatureSpec{
			Value:     ofdtest.Value{Form: ofdtest.FormV4, Signer: signer, Seal: seal},
			HashWithZ: true,
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			file := pdfbuild.New(pdfbuild.Page{PaddingBytes: 100_000})
			var wantRanges []credential.Range
			tailBytes := 0 // these lie in a signature's own range and in the prefix of the next
			for range signatureCount {
				file = pdftest.Seal(t, file, row.spec)
				gapStart, gapEnd := pdftest.ContentsRange(file.Data)
				digest := sm3.Sum(file.Data[:gapStart], file.Data[gapEnd:])
				wantRanges = append(wantRanges, credential.Range{Digest: digest, End: len(file.Data)})
				tailBytes += len(file.Data) - gapEnd
			}

			r := newReader(file.Data, budget.New(budget.Second, nil))
			first, err := r.read()
			if err != nil {
				t.Fatal(err)
			}

			last := first.WithLastIssuerSignature(func(next *credential.Credential) bool {
				return next.VerifiesUnder(next.Signer)
			})
			if _, intact := last.SealedDocument.Parties(nil); !intact || last.File.IsPartiallySigned {
				t.Errorf("intact = %t, partially signed = %t; want the whole file intact",
					intact, last.File.IsPartiallySigned)
			}

			if got := r.hashedRanges(); !slices.Equal(got, wantRanges) {
				t.Errorf("ranges = %v, want %v", got, wantRanges)
			}

			hashed := r.hasher.HashedBytes()
			t.Logf("hashed %d bytes of a file of %d", hashed, len(file.Data))
			if limit := row.digestKinds * (len(file.Data) + tailBytes); hashed > limit {
				t.Errorf("hashed %d bytes of a file of %d, want at most %d", hashed, len(file.Data), limit)
			}
		})
	}
}

func TestTooManySignatures(t *testing.T) {
	spec := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: ofdtest.NewRootCA(t, "signer")}}
	file := pdftest.Document()
	for range maxRanges {
		file = pdftest.Seal(t, file, spec)
	}

	if _, err := newReader(file.Data, budget.New(budget.Second, nil)).read(); err != nil {
		t.Errorf("read() with %d signatures = %v, want nil", maxRanges, err)
	}

	file = pdftest.Seal(t, file, spec)
	if _, err := newReader(file.Data, budget.New(budget.Second, nil)).read(); !errors.Is(err, errTooManyRanges) {
		t.Errorf("read() with %d signatures = %v, want %v", maxRanges+1, err, errTooManyRanges)
	}
}
