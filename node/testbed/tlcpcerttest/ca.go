// Package tlcpcerttest writes certificates for tests of TLCP (GB/T 38636). That protocol needs a
// pair for each party: one certificate for signing and one for encryption.
package tlcpcerttest

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Passphrase encrypts the keys. It equals nodetest.Passphrase.
const Passphrase = "nodetest"

// A CA is a root CA and the file of its certificate.
type CA struct {
	*tlcpcert.CA
	File string
}

// NewCA creates a CA.
func NewCA(t testing.TB) *CA {
	t.Helper()
	ca := &CA{
		trusttest.Must(tlcpcert.NewCA("test", trusttest.Must(sm2sig.Generate(nil)), time.Now())),
		filepath.Join(t.TempDir(), "tlcp-ca.pem"),
	}
	if err := keyfile.WriteNew(ca.File, ca.PEM()); err != nil {
		t.Fatal(err)
	}

	return ca
}

// Issue writes a certificate pair with new keys.
func (ca *CA) Issue(t testing.TB, s tlcpcert.Subject) tlcpcert.Paths {
	t.Helper()
	p := tlcpcert.PathsFor(filepath.Join(t.TempDir(), "pair.pem"), ca.File)
	if err := WritePair(ca.CA, s, p); err != nil {
		t.Fatal(err)
	}

	return p
}

// IssueAndOpen issues a certificate pair and opens it.
func (ca *CA) IssueAndOpen(t testing.TB, s tlcpcert.Subject) *tlcpcert.Reloader {
	t.Helper()
	return trusttest.Must(tlcpcert.Open(tlcpcert.Config{Paths: ca.Issue(t, s), LoadKey: LoadKey}))
}

// WritePair writes a certificate pair with new keys to the paths in p, which must be new files. It
// ignores p.CA.
func WritePair(ca *tlcpcert.CA, s tlcpcert.Subject, p tlcpcert.Paths) error {
	signKey := trusttest.Must(sm2sig.Generate(nil))
	encryptKey := trusttest.Must(sm2sig.Generate(nil))
	protector := keyfile.WithPassphrase(Passphrase)
	protector.Rounds = 1 // the real number would take most of a test's time
	return errors.Join(
		keyfile.WriteNew(
			p.Certificate,
			trusttest.Must(ca.IssuePair(s, signKey.Public(), encryptKey.Public(), time.Now())),
		),
		keyfile.SaveSM2(p.SignKey, keyclient.RoleTLCPSign, signKey, protector),
		keyfile.SaveSM2(p.EncryptKey, keyclient.RoleTLCPEncrypt, encryptKey, protector),
	)
}

// LoadKey loads a key that this package has written.
func LoadKey(path string) (*sm2sig.PrivateKey, error) {
	return keyfile.LoadSM2(path, keyfile.WithPassphrase(Passphrase))
}
