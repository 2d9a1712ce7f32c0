package sm2sig

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"strings"
	"testing"

	"github.com/emmansun/gmsm/pkcs"
	"github.com/emmansun/gmsm/pkcs8"
)

var passphrase = []byte("correct horse 口令")

func TestPEMRoundTrip(t *testing.T) {
	k := newKey(t)
	text, err := k.EncryptPEM(passphrase)
	if err != nil {
		t.Fatal(err)
	}

	block, rest := pem.Decode(text)
	if block == nil {
		t.Fatalf("EncryptPEM() = %s, want a PEM block", text)
	}

	if block.Type != encryptedPEMType {
		t.Fatalf("block.Type = %v, want %v", block.Type, encryptedPEMType)
	}

	if len(rest) != 0 {
		t.Fatalf("len(rest) = %v, want 0", len(rest))
	}

	got, err := DecryptPEM(text, passphrase)
	if err != nil {
		t.Fatal(err)
	}

	if !got.localKey.Equal(k.localKey) || !got.Public().Equal(k.Public()) {
		t.Errorf("DecryptPEM(EncryptPEM) = %v, want %v", got, k)
	}

	if again, err := k.EncryptPEM(passphrase); err != nil || bytes.Equal(again, text) {
		t.Errorf("EncryptPEM twice gives the same bytes (%v): no fresh salt", err)
	}

	if _, err := k.EncryptPEM(nil); err == nil {
		t.Error("EncryptPEM(no passphrase) = no error, want one")
	}
}

func TestDecryptPEMRejects(t *testing.T) {
	k := newKey(t)
	good, err := k.EncryptPEM(passphrase)
	if err != nil {
		t.Fatal(err)
	}

	block, _ := pem.Decode(good)
	plainDER, err := pkcs8.MarshalPrivateKey(k.localKey, nil, nil)
	if err != nil {
		t.Fatal(err)
	}

	p256, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	encryptKey := func(key any, opts pkcs.KDFOpts) []byte {
		der, err := pkcs8.MarshalPrivateKey(key, passphrase, pkcs.NewPBESEncrypter(pkcs.SM4CBC, opts))
		if err != nil {
			t.Fatal(err)
		}

		return pemOf(encryptedPEMType, der)
	}

	badPadding := bytes.Clone(block.Bytes)
	badPadding[len(badPadding)-17] ^= 0xff // in CBC, this inverts the last byte of the plaintext
	var info encryptedKeyInfo
	_, _ = asn1.Unmarshal(block.Bytes, &info)
	halfBlock, _ := asn1.Marshal(encryptedKeyInfo{info.Algorithm, info.Data[:24]})
	fast := pkcs.NewPBKDF2Opts(pkcs.SHA256, 16, 1)
	for _, c := range []struct {
		name       string
		data, pass []byte
		want       error  // is in the chain
		text       string // or in the text
	}{
		{"wrong passphrase", good, []byte("correct horse"), ErrWrongPassphrase, ""},
		{"no passphrase", good, nil, ErrWrongPassphrase, ""},
		{"cut", pemOf(encryptedPEMType, block.Bytes[:len(block.Bytes)-1]), passphrase, ErrWrongPassphrase, ""},
		{
			"byte after the end",
			pemOf(encryptedPEMType, append(bytes.Clone(block.Bytes), 0)),
			passphrase,
			ErrWrongPassphrase,
			"",
		},
		{"bad padding", pemOf(encryptedPEMType, badPadding), passphrase, ErrWrongPassphrase, ""},
		{"in the clear", pemOf("PRIVATE KEY", plainDER), passphrase, ErrNotEncrypted, ""},
		{"in the clear, without passphrase", pemOf("PRIVATE KEY", plainDER), nil, ErrNotEncrypted, ""},
		{"SEC 1", pemOf("EC PRIVATE KEY", plainDER), passphrase, ErrNotEncrypted, ""},
		{"in the clear under the encrypted type", pemOf(encryptedPEMType, plainDER), nil, ErrWrongPassphrase, ""},
		{
			"in the clear under the encrypted type, with passphrase",
			pemOf(encryptedPEMType, plainDER),
			passphrase,
			ErrWrongPassphrase,
			"",
		},
		{"public key", pemOf("PUBLIC KEY", k.Public().Bytes()), passphrase, nil, `type "PUBLIC KEY"`},
		{"P-256 inside", encryptKey(p256, fast), passphrase, nil, "not an SM2 key"},
		{
			"too many rounds",
			encryptKey(k.localKey, pkcs.NewPBKDF2Opts(pkcs.SHA256, 16, maxPBKDF2Rounds+1)),
			passphrase,
			nil,
			"round count is 2000001",
		},
		{"scrypt", encryptKey(k.localKey, pkcs.NewScryptOpts(16, 2, 1, 1)), passphrase, nil, "expected PBKDF2"},
		{
			"HMAC-SHA-512/256",
			encryptKey(k.localKey, pkcs.NewPBKDF2Opts(pkcs.SHA512_256, 16, 1)),
			passphrase,
			nil,
			"unsupported algorithm 1.2.840.113549.2.13",
		},
		{"half a block", pemOf(encryptedPEMType, halfBlock), passphrase, ErrWrongPassphrase, ""},
		{"two blocks", append(bytes.Clone(good), good...), passphrase, nil, "no trailing data"},
		{"text after", append(bytes.Clone(good), "more"...), passphrase, nil, "no trailing data"},
		{"no PEM", block.Bytes, passphrase, nil, "no PEM block"},
		{"empty", nil, passphrase, nil, "no PEM block"},
		{
			"too long",
			append(bytes.Clone(good), bytes.Repeat([]byte("\n"), maxPEMSize)...),
			passphrase,
			nil,
			"must be at most",
		},
	} {
		k, err := DecryptPEM(c.data, c.pass)
		if err == nil {
			t.Errorf("%s: DecryptPEM() succeeded, want an error", c.name)
			continue
		}

		if k != nil {
			t.Errorf("%s: key = %v, want nil", c.name, k)
		}

		if c.want != nil && !errors.Is(err, c.want) {
			t.Errorf("%s: DecryptPEM() = %v, want %v", c.name, err, c.want)
		}

		if !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: DecryptPEM() = %q, want it to contain %q", c.name, err, c.text)
		}
	}
}

func pemOf(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func FuzzDecryptPEM(f *testing.F) {
	k := newKeyFromScalar(f, sampleD)
	der, err := pkcs8.MarshalPrivateKey(
		k.localKey,
		passphrase,
		pkcs.NewPBESEncrypter(pkcs.SM4CBC, pkcs.NewPBKDF2Opts(pkcs.SHA256, 16, 1)),
	)
	if err != nil {
		f.Fatal(err)
	}

	f.Add(der, passphrase)
	f.Add(k.Public().Bytes(), passphrase)
	f.Fuzz(func(t *testing.T, der, passphrase []byte) {
		if key, err := DecryptPEM(pemOf(encryptedPEMType, der), passphrase); (err == nil) == (key == nil) {
			t.Errorf("DecryptPEM = %v, %v, want one of the two", key, err)
		}
	})
}
