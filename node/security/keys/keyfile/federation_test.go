package keyfile_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/pnet"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

// TestFederationKey: the file is for its owner alone, is never replaced, and libp2p's own reader reads the same key.
func TestFederationKey(t *testing.T) {
	path := filepath.Join(t.TempDir(), "federation.key")
	if err := keyfile.NewFederationKey(path); err != nil {
		t.Fatal(err)
	}
	key, err := keyfile.LoadFederationKey(path, keyfile.Guard{})
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if theirs, err := pnet.DecodeV1PSK(bytes.NewReader(data)); err != nil || !bytes.Equal(theirs, key[:]) {
		t.Errorf("DecodeV1PSK() of our file = %v, want our key", err)
	}
	if err := keyfile.NewFederationKey(path); err == nil {
		t.Error("NewFederationKey() over a key = nil, want an error")
	}
	if err := os.Chmod(path, 0o640); err != nil {
		t.Fatal(err)
	}
	if _, err := keyfile.LoadFederationKey(path, keyfile.Guard{}); !errors.Is(err, keyfile.ErrExposed) {
		t.Errorf("LoadFederationKey() of a file that the group reads = %v, want %v", err, keyfile.ErrExposed)
	}
	for name, text := range map[string]string{
		"empty": "", "another header": "/key/swarm/psk/2.0.0/\n/base16/\n" + strings.Repeat("ab", 32),
		"short": "/key/swarm/psk/1.0.0/\n/base16/\nabab\n", "no digits": "/key/swarm/psk/1.0.0/\n/base16/\n" + strings.Repeat("zz", 32),
		"long":  "/key/swarm/psk/1.0.0/\n/base16/\n" + strings.Repeat("ab", 33),
		"zero":  "/key/swarm/psk/1.0.0/\n/base16/\n" + strings.Repeat("00", 32),
		"lines": "/key/swarm/psk/1.0.0/\n/base16/\n" + strings.Repeat("ab", 32) + "\n\n",
	} {
		bad := filepath.Join(t.TempDir(), "federation.key")
		if err := keyfile.Write(bad, []byte(text)); err != nil {
			t.Fatal(err)
		}
		if _, err := keyfile.LoadFederationKey(bad, keyfile.Guard{}); err == nil {
			t.Errorf("LoadFederationKey() of %s = nil, want an error", name)
		}
	}
}
