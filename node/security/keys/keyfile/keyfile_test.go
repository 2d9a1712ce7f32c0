package keyfile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func TestSM2RoundTrip(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key.pem")
	key, err := sm2sig.Generate(nil)
	if err != nil {
		t.Fatal(err)
	}

	if err := SaveSM2(path, keyclient.RoleHead, key, WithPassphrase("secret")); err != nil {
		t.Fatal(err)
	}

	if err := SaveSM2(path, keyclient.RoleHead, key, WithPassphrase("secret")); !errors.Is(err, os.ErrExist) {
		t.Errorf("SaveSM2 over a file = %v, want os.ErrExist", err)
	}

	again, err := LoadSM2(path, WithPassphrase("secret"))
	if err != nil {
		t.Fatal(err)
	}

	if again.Public().ID() != key.Public().ID() {
		t.Errorf("LoadSM2 = key %s, want %s", again.Public().ID(), key.Public().ID())
	}

	if _, err := LoadSM2(path, WithPassphrase("other")); !errors.Is(err, sm2sig.ErrWrongPassphrase) {
		t.Errorf("LoadSM2 with a wrong passphrase = %v, want ErrWrongPassphrase", err)
	}
}

func TestRefusesExposedFiles(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "key.pem")
	key, err := sm2sig.Generate(nil)
	if err != nil {
		t.Fatal(err)
	}

	if err := SaveSM2(path, keyclient.RoleHead, key, WithPassphrase("secret")); err != nil {
		t.Fatal(err)
	}

	for _, mode := range []os.FileMode{0o640, 0o604, 0o660, 0o644, 0o620} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}

		_, err := LoadSM2(path, WithPassphrase("secret"))
		if !errors.Is(err, ErrExposed) || !strings.Contains(err.Error(), "chmod 600") {
			t.Errorf("LoadSM2 of a file of mode %04o = %v, want ErrExposed with the remedy", mode, err)
		}
	}

	if _, err := Read(dir); err == nil {
		t.Error("Read of a folder = nil, want an error")
	}
}

func TestPeerKeyRoundTrip(t *testing.T) {
	const nodeID = "a"
	path := filepath.Join(t.TempDir(), "peer.pem")
	id, err := CreatePeerKey(path, nodeID, WithPassphrase("secret"))
	if err != nil {
		t.Fatal(err)
	}

	if got, err := LoadPeerID(path, nodeID, WithPassphrase("secret")); err != nil || got != id {
		t.Errorf("LoadPeerID = %v, %v, want %v", got, err, id)
	}

	if _, err := LoadPeerKey(path, nodeID, WithPassphrase("other")); err == nil {
		t.Error("LoadPeerKey with a wrong passphrase = nil, want an error")
	}

	sm2 := filepath.Join(t.TempDir(), "sm2.pem")
	k, err := sm2sig.Generate(nil)
	if err != nil {
		t.Fatal(err)
	}

	if err := SaveSM2(sm2, keyclient.RoleHead, k, WithPassphrase("secret")); err != nil {
		t.Fatal(err)
	}

	if _, err := LoadPeerKey(sm2, nodeID, WithPassphrase("secret")); err == nil {
		t.Error("LoadPeerKey of an SM2 key = nil, want an error")
	}
}

func TestReadPassphraseFromFileOrEnvironment(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pass")
	if err := os.WriteFile(file, []byte("from a file\r\nsecond line"), 0o600); err != nil {
		t.Fatal(err)
	}

	if got, err := ReadPassphrase(file); err != nil || string(got) != "from a file" {
		t.Errorf("ReadPassphrase(file) = %q, %v, want \"from a file\"", got, err)
	}

	t.Setenv(PassphraseEnvVar, "from the environment")
	if got, err := ReadPassphrase(""); err != nil || string(got) != "from the environment" {
		t.Errorf("ReadPassphrase(\"\") = %q, %v", got, err)
	}

	t.Setenv(PassphraseEnvVar, "")
	if _, err := ReadPassphrase(""); !errors.Is(err, ErrNoPassphrase) {
		t.Errorf("ReadPassphrase with none given = %v, want ErrNoPassphrase", err)
	}
}
