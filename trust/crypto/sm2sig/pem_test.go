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
		wantErr    error  // is in the chain
		wantText   string // or in the text
	}{
		{name: "wrong passphrase", data: good, pass: []byte("correct horse"), wantErr: ErrWrongPassphrase},
		{name: "no passphrase", data: good, wantErr: ErrWrongPassphrase},
		{
			name:    "cut",
			data:    pemOf(encryptedPEMType, block.Bytes[:len(block.Bytes)-1]),
			pass:    passphrase,
			wantErr: ErrWrongPassphrase,
		},
		{
			name:    "byte after the end",
			data:    pemOf(encryptedPEMType, append(bytes.Clone(block.Bytes), 0)),
			pass:    passphrase,
			wantErr: ErrWrongPassphrase,
		},
		{
			name:    "bad padding",
			data:    pemOf(encryptedPEMType, badPadding),
			pass:    passphrase,
			wantErr: ErrWrongPassphrase,
		},
		{name: "in the clear", data: pemOf("PRIVATE KEY", plainDER), pass: passphrase, wantErr: ErrNotEncrypted},
		{name: "in the clear, without passphrase", data: pemOf("PRIVATE KEY", plainDER), wantErr: ErrNotEncrypted},
		{name: "SEC 1", data: pemOf("EC PRIVATE KEY", plainDER), pass: passphrase, wantErr: ErrNotEncrypted},
		{
			name:    "in the clear under the encrypted type",
			data:    pemOf(encryptedPEMType, plainDER),
			wantErr: ErrWrongPassphrase,
		},
		{
			name:    "in the clear under the encrypted type, with passphrase",
			data:    pemOf(encryptedPEMType, plainDER),
			pass:    passphrase,
			wantErr: ErrWrongPassphrase,
		},
		{
			name:     "public key",
			data:     pemOf("PUBLIC KEY", k.Public().Bytes()),
			pass:     passphrase,
			wantText: `type "PUBLIC KEY"`,
		},
		{name: "P-256 inside", data: encryptKey(p256, fast), pass: passphrase, wantText: "not an SM2 key"},
		{
			name:     "too many rounds",
			data:     encryptKey(k.localKey, pkcs.NewPBKDF2Opts(pkcs.SHA256, 16, maxPBKDF2Rounds+1)),
			pass:     passphrase,
			wantText: "round count is 2000001",
		},
		{
			name:     "scrypt",
			data:     encryptKey(k.localKey, pkcs.NewScryptOpts(16, 2, 1, 1)),
			pass:     passphrase,
			wantText: "expected PBKDF2",
		},
		{
			name:     "HMAC-SHA-512/256",
			data:     encryptKey(k.localKey, pkcs.NewPBKDF2Opts(pkcs.SHA512_256, 16, 1)),
			pass:     passphrase,
			wantText: "unsupported algorithm 1.2.840.113549.2.13",
		},
		{
			name:    "half a block",
			data:    pemOf(encryptedPEMType, halfBlock),
			pass:    passphrase,
			wantErr: ErrWrongPassphrase,
		},
		{
			name:     "two blocks",
			data:     append(bytes.Clone(good), good...),
			pass:     passphrase,
			wantText: "no trailing data",
		},
		{
			name:     "text after",
			data:     append(bytes.Clone(good), "more"...),
			pass:     passphrase,
			wantText: "no trailing data",
		},
		{name: "no PEM", data: block.Bytes, pass: passphrase, wantText: "no PEM block"},
		{name: "empty", pass: passphrase, wantText: "no PEM block"},
		{
			name:     "too long",
			data:     append(bytes.Clone(good), bytes.Repeat([]byte("\n"), maxPEMSize)...),
			pass:     passphrase,
			wantText: "must be at most",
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

		if c.wantErr != nil && !errors.Is(err, c.wantErr) {
			t.Errorf("%s: DecryptPEM() = %v, want %v", c.name, err, c.wantErr)
		}

		if !strings.Contains(err.Error(), c.wantText) {
			t.Errorf("%s: DecryptPEM() = %q, want it to contain %q", c.name, err, c.wantText)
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
