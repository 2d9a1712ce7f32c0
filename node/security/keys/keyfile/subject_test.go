package keyfile

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestSubjectKeyFile(t *testing.T) {
	protector := WithPassphrase("a passphrase")
	path := filepath.Join(t.TempDir(), "subject.pem")
	key, err := CreateSubjectKey(path, protector)
	if err != nil {
		t.Fatal(err)
	}

	if again, err := LoadSubjectKey(path, protector); err != nil || *again != *key {
		t.Errorf("LoadSubjectKey() = %v, %v, want %v", again, err, key)
	}

	if err := SaveSubjectKey(path, key, protector); !errors.Is(err, os.ErrExist) {
		t.Errorf("SaveSubjectKey over a file = %v, want a refusal", err)
	}

	if _, err := CreateSubjectKey(path+"2", Protector{}); !errors.Is(err, ErrNoPassphrase) {
		t.Errorf("CreateSubjectKey without a passphrase = %v, want %v", err, ErrNoPassphrase)
	}

	if _, err := LoadSubjectKey(path, WithPassphrase("another")); !errors.Is(err, errInvalidSubjectKey) {
		t.Errorf("LoadSubjectKey with another passphrase = %v, want %v", err, errInvalidSubjectKey)
	}

	if _, err := LoadPeerKey(path, "a", protector); err == nil {
		t.Error("LoadPeerKey of a subject key = no error")
	}

	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	if bytes.Contains(data, key.Bytes()) {
		t.Error("the file holds the key in the clear")
	}

	for _, bad := range [][]byte{
		nil,
		data[:len(data)/2],
		append(bytes.Clone(data), 'x'),
		bytes.Replace(data, []byte("SUBJECT"), []byte("PRIVATE"), 2),
	} {
		other := filepath.Join(t.TempDir(), "bad.pem")
		if err := WriteNew(other, bad); err != nil {
			t.Fatal(err)
		}

		if _, err := LoadSubjectKey(other, protector); err == nil {
			t.Errorf("LoadSubjectKey of %d bytes = no error", len(bad))
		}
	}

	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}

	if _, err := LoadSubjectKey(path, protector); !errors.Is(err, ErrExposed) {
		t.Errorf("LoadSubjectKey of a file that others can read = %v, want %v", err, ErrExposed)
	}
}
