package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/node/keys/keyholder"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// TestListSigner: lists are signed by the key that is named for them, of either kind, and else by the operator's.
func TestListSigner(t *testing.T) {
	guard, dir := keyfile.Under("a passphrase"), t.TempDir()
	for name, curve := range map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384()} {
		key, err := ecdsa.GenerateKey(curve, rand.Reader)
		if err == nil {
			err = keyfile.SaveECDSA(filepath.Join(dir, name), keyholder.RoleSecret, key, guard)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	key, err := sm2sig.Generate(nil)
	if err == nil {
		err = keyfile.SaveSM2(filepath.Join(dir, "SM2"), keyholder.RoleStatusLists, key, guard)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		file, passphrase string
		held             keys
		want             string // algorithm, or part of the error
	}{
		{"", "a passphrase", keys{}, ""},
		{"", "a passphrase", keys{operator: key}, "SM2"},
		{"SM2", "a passphrase", keys{}, "SM2"},
		{"P-256", "a passphrase", keys{operator: key}, "ES256"},
		{"P-384", "a passphrase", keys{operator: key}, "on P-384, want P-256 or SM2"},
		{"P-256", "another", keys{operator: key}, "wrong passphrase"},
	} {
		var cfg config.Config
		if c.file != "" {
			cfg.Keys.StatusLists = filepath.Join(dir, c.file)
		}
		got, err := listSigner(&cfg, keyfile.Under(c.passphrase), c.held)
		switch {
		case err != nil:
			if c.want == "" || !strings.Contains(err.Error(), c.want) {
				t.Errorf("listSigner(%q) = %v, want %q", c.file, err, c.want)
			}
		case got == nil:
			if c.want != "" {
				t.Errorf("listSigner(%q) = none, want %s", c.file, c.want)
			}
		case got.Algorithm != c.want:
			t.Errorf("listSigner(%q) signs with %s, want %s", c.file, got.Algorithm, c.want)
		}
	}
}
