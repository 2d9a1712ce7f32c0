package keyfile

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// In UTF-16, 上 contains the byte of a line feed.
func TestPassphraseFileWithByteOrderMark(t *testing.T) {
	const text = "p上"
	for name, c := range map[string]struct{ file, firstLine string }{
		"UTF-8":  {"\ufeffp上\r\n", "\ufeffp上"},
		"UTF-16": {"\xff\xfep\x00\x0a\x4e\r\x00\n\x00", "\xff\xfep\x00"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			trusttest.Must(0, WriteNew(filepath.Join(dir, "passphrase"), []byte(c.file)))
			protector := Protector{Rounds: 1000}
			protector.Passphrase = trusttest.Must(ReadPassphrase(filepath.Join(dir, "passphrase")))
			key := trusttest.Must(sm2sig.Generate(nil))

			for i, passphrase := range []string{text, c.firstLine} {
				path := filepath.Join(dir, []string{"text.pem", "bytes.pem"}[i])
				trusttest.Must(0, WriteNew(path, trusttest.Must(key.EncryptPEMWithRounds([]byte(passphrase), 1000))))
				if _, err := LoadSM2(path, protector); err != nil {
					t.Errorf("LoadSM2(a key under %q) = %v", passphrase, err)
				}

				if _, err := Convert(path, "", protector, protector); err != nil {
					t.Errorf("Convert(a key under %q) = %v", passphrase, err)
				}

				if got := protector.PassphraseOf(path); string(got) != passphrase {
					t.Errorf("PassphraseOf(a key under %q) = %q", passphrase, got)
				}
			}

			_, newKey, err := protector.GenerateKey("", "new.pem")
			if err == nil {
				_, err = sm2sig.DecryptPEM(newKey, []byte(text))
			}

			if err != nil {
				t.Errorf("opening a new key with the typed passphrase: %v", err)
			}

			secret := trusttest.Must(protector.EncryptSecret("token", []byte("\ufefftoken")))
			got, err := NewSecretFile("token", WithPassphrase(text)).Decrypt(secret)
			if err != nil || !bytes.Equal(got, []byte("token")) {
				t.Errorf("Decrypt(a new secret) with the typed passphrase = %q, %v, want token", got, err)
			}
		})
	}
}
