package sealcheck_test

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"math/big"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/der"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// assertUnacceptedAndExamine returns the examination of value over content. It fails the test
// if the signature passes or counts as intact.
func assertUnacceptedAndExamine(t *testing.T, value, content []byte, signer *certs.Certificate) credential.Examination {
	t.Helper()
	s, err := sealcheck.Read(value, eseal.NewContent(nil, content), noDocumentTime, nil, signer.Raw)
	if err != nil {
		t.Fatal(err)
	}

	for _, valueVerified := range []bool{false, true} {
		if result := s.Verify(sealcheck.EmptyTrustOptions(), valueVerified); result.IsIntact() {
			t.Errorf("checks = %v, want a signature that is not intact", result.Checks)
		}
	}

	c := s.Credential("PDF")
	if !c.HasUnacceptedAlgorithm {
		t.Errorf("algorithm %s: HasUnacceptedAlgorithm = false, want true", c.Algorithm)
	}

	if c.VerifiesUnder(signer) {
		t.Errorf("algorithm %s: VerifiesUnder(signer) = true, want false", c.Algorithm)
	}

	return s.Examination
}

// One in six real signed files uses RSA-1024, SHA-1 or a bare RSA value. An altered copy must not
// get the same answer as the original. Such a signature is never accepted, but it is still compared
// with the content: the result is WeakMatch for the original, and Mismatch for altered content or a
// different key.
func TestWeakSignatures(t *testing.T) {
	short := ofdtest.NewRSAIdentity(t, "short", 1024)
	long := ofdtest.NewRSAIdentity(t, "long", 2048)
	seal := ofdtest.Seal{Version: 1, Maker: ofdtest.NewRootCA(t, "maker")}.Make(t)
	documentSHA1 := sha1.Sum(document)
	documentSHA256 := sha256.Sum256(document)
	const message = ofdtest.FormMessage
	for name, v := range map[string]ofdtest.Value{
		"a short key":           {Form: message, Signer: short},
		"with attributes":       {Form: message, Signer: short, WithAttributes: true},
		"with the content":      {Form: message, Signer: short, WithAttributes: true, AttachContent: true},
		"SHA-1":                 {Form: message, Signer: long, DigestAlgorithm: ofdtest.SHA1},
		"SHA-1 with attributes": {Form: message, Signer: long, DigestAlgorithm: ofdtest.SHA1, WithAttributes: true},
		"adbe.pkcs7.sha1":       {Form: message, Signer: long, DigestAlgorithm: ofdtest.SHA1, AttachDigest: true},
		"MD5":                   {Form: message, Signer: long, DigestAlgorithm: []int{1, 2, 840, 113549, 2, 5}},
		"bare with SHA-1":       {Form: ofdtest.FormBareRSA, Signer: short, DigestAlgorithm: ofdtest.SHA1},
		"bare with SHA-256":     {Form: ofdtest.FormBareRSA, Signer: long},
		"a DigestInfo without NULL": {Form: message, Signer: short, RSAPayload: func(digest []byte) []byte {
			return der.Sequence(der.Sequence(der.OID(ofdtest.SHA256...)), der.OctetString(digest))
		}},
		"a seal signature": {
			Form:            ofdtest.FormV1,
			Signer:          short,
			Seal:            seal,
			Algorithm:       []int{1, 2, 840, 113549, 1, 1, 5},
			DigestAlgorithm: ofdtest.SHA1,
			DataHash:        documentSHA1[:],
		},
		"a seal signature whose dataHash is a SHA-256": { // it has the size of an SM3
			Form:            ofdtest.FormV1,
			Signer:          short,
			Seal:            seal,
			Algorithm:       []int{1, 2, 840, 113549, 1, 1, 5},
			DigestAlgorithm: ofdtest.SHA1,
			DataHash:        documentSHA256[:],
		},
	} {
		t.Run(name, func(t *testing.T) {
			value := v.Make(t, document)
			got := assertUnacceptedAndExamine(t, value, document, v.Signer.Certificate)
			if got != credential.WeakMatch {
				t.Errorf("examination of the original = %d, want a weak match", got)
			}

			got = assertUnacceptedAndExamine(t, value, bytes.ToUpper(document), v.Signer.Certificate)
			if got != credential.Mismatch {
				t.Errorf("examination of altered content = %d, want a mismatch", got)
			}
		})
	}

	t.Run("a different key", func(t *testing.T) {
		otherKey := ofdtest.NewRSAIdentity(t, "other", 1024).RSAKey
		impostor := ofdtest.Identity{Certificate: short.Certificate, RSAKey: otherKey}
		value := ofdtest.Value{Form: message, Signer: impostor}.Make(t, document)
		if got := assertUnacceptedAndExamine(t, value, document, short.Certificate); got != credential.Mismatch {
			t.Errorf("examination = %d, want a mismatch", got)
		}
	})
}

// A signature of a kind that cannot be checked is reported as not examined, never as a mismatch,
// whether or not the content was changed.
func TestUnknownVariantIsNotAltered(t *testing.T) {
	signer := ofdtest.NewRSAIdentity(t, "signer", 1024)

	// withKey returns the signer with a certificate for a made-up key.
	withKey := func(bits, exponent int) ofdtest.Identity {
		n := new(big.Int).Lsh(big.NewInt(1), uint(bits-1))
		key := &rsa.PublicKey{N: n.SetBit(n, 0, 1), E: exponent}
		template := &x509.Certificate{SerialNumber: big.NewInt(1)}
		raw := trusttest.Must(x509.CreateCertificate(rand.Reader, template, template, key, signer.RSAKey))
		return ofdtest.Identity{Certificate: trusttest.Must(certs.Parse(raw)), RSAKey: signer.RSAKey}
	}

	const message = ofdtest.FormMessage
	for name, v := range map[string]ofdtest.Value{
		"a digest without DigestInfo": {Form: message, Signer: signer, RSAPayload: bytes.Clone},
		"an unknown digest": {Form: message, Signer: signer, RSAPayload: func(digest []byte) []byte {
			return der.Sequence(der.Sequence(der.OID(2, 999, 1)), der.OctetString(digest))
		}},
		"a key of 512 bits":          {Form: message, Signer: withKey(512, 65537), WithAttributes: true},
		"a key of 16,384 bits":       {Form: message, Signer: withKey(16384, 65537), WithAttributes: true},
		"the exponent 1":             {Form: message, Signer: withKey(1024, 1)},
		"a bare value of other keys": {Form: ofdtest.FormBareRSA, Signer: withKey(1024, 65537)},
		"SM2 with SHA-1": {
			Form:            message,
			Signer:          ofdtest.NewRootCA(t, "SM2"),
			DigestAlgorithm: ofdtest.SHA1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			value := v.Make(t, document)
			for _, content := range [][]byte{document, bytes.ToUpper(document)} {
				got := assertUnacceptedAndExamine(t, value, content, v.Signer.Certificate)
				if got != credential.NotExamined {
					t.Errorf("examination of %q = %d, want none", content, got)
				}
			}
		})
	}
}

// FuzzBareRSA checks that no bare RSA value passes, and that none matches two different contents.
func FuzzBareRSA(f *testing.F) {
	signer := ofdtest.NewRSAIdentity(f, "signer", 1024)
	for _, digest := range [][]int{ofdtest.SHA1, ofdtest.SHA256} {
		value := ofdtest.Value{Form: ofdtest.FormBareRSA, Signer: signer, DigestAlgorithm: digest}
		f.Add(value.Make(f, document), signer.Certificate.Raw)
	}

	f.Fuzz(func(t *testing.T, value, certificate []byte) {
		matches := func(content []byte) bool {
			b := budget.New(budget.Second, nil)
			s, err := sealcheck.Read(value, eseal.NewContent(b, content), noDocumentTime, b, certificate)
			if err != nil || s.CheckUsable() != nil || s.ParsedValue.BareRSA == nil {
				return false
			}

			isIntact := s.Verify(sealcheck.EmptyTrustOptions(), valueNotYetVerified).IsIntact()
			if isIntact {
				t.Error("a bare RSA signature counts as intact")
			}

			if !s.Credential("PDF").HasUnacceptedAlgorithm {
				t.Error("HasUnacceptedAlgorithm = false, want true")
			}

			return s.Examination.IsMatch()
		}
		if matches(document) && matches(document[1:]) {
			t.Error("one value matches two contents")
		}
	})
}
