package keyfile

import (
	"crypto/rand"
	"encoding/asn1"
	"encoding/pem"
	"testing"

	"github.com/emmansun/gmsm/pkcs"
)

// A file names its own cipher. One without a tag would let a forger change a secret without the
// passphrase.
func TestSecretNeedsAnAuthenticatedCipher(t *testing.T) {
	protector := WithPassphrase("genuine")
	for cipher, want := range map[pkcs.Cipher]bool{pkcs.SM4GCM: true, pkcs.AES256CBC: false} {
		encrypter := pkcs.NewPBESEncrypter(cipher, pkcs.NewPBKDF2Opts(pkcs.SHA256, 16, 1))
		algorithm, data, err := encrypter.Encrypt(rand.Reader, protector.Passphrase, []byte("text"))
		if err != nil {
			t.Fatal(err)
		}

		der, err := asn1.Marshal([]any{*algorithm, data})
		if err != nil {
			t.Fatal(err)
		}

		file := pem.EncodeToMemory(&pem.Block{Type: secretPEMType, Bytes: der})
		_, err = NewSecretFile("file", protector).Decrypt(file)
		if (err == nil) != want {
			t.Errorf("Decrypt() with cipher %v = %v, want success: %v", cipher.OID(), err, want)
		}
	}
}
