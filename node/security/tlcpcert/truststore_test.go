package tlcpcert_test

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/base/reload"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func mustWrite(t testing.TB, path string, text []byte) {
	t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestRevokedKeysInACAFile(t *testing.T) {
	ca := tlcpcerttest.NewCA(t)
	keys := []trust.KeyID{{1}, {0xab}}
	good := trusttest.Must(tlcpcert.AppendRevokedKeys(bytes.TrimSpace(ca.PEM()), slices.Concat(keys, keys)))
	for name, c := range map[string]struct {
		text []byte
		ok   bool
	}{
		"as written":     {good, true},
		"revoked again":  {trusttest.Must(tlcpcert.AppendRevokedKeys(good, keys)), true},
		"with CR LF":     {bytes.ReplaceAll(good, []byte("\n"), []byte("\r\n")), true},
		"before a CA":    {slices.Concat(good, tlcpcerttest.NewCA(t).PEM()), true},
		"cut in a block": {good[:len(good)-10], false},
		"a short id":     {bytes.Replace(good, []byte("\nab0000"), []byte("\nab"), 1), false},
		"without a CA":   {good[len(ca.PEM()):], false},
	} {
		mustWrite(t, ca.File, c.text)
		got, err := tlcpcert.ReadTrustStore(ca.File)
		if (err == nil) != c.ok || (c.ok && !slices.Equal(got.RevokedKeys, keys)) {
			t.Errorf("ReadTrustStore(%s) = %v, %v, want success %t and both keys", name, got.RevokedKeys, err, c.ok)
		}
	}

	many := make([]trust.KeyID, 2000)
	for i := range many {
		many[i] = trust.KeyID{byte(i), byte(i >> 8)}
	}

	if _, err := tlcpcert.AppendRevokedKeys(good, many); err == nil {
		t.Error("AppendRevokedKeys() returns a file that is too large to be read")
	}
}

// A new CA file revokes a stolen pair and the node's own. The running node applies the revocation
// although it cannot reload its own pair, and a restart fails.
func TestRevocationAppliesDespiteABadPair(t *testing.T) {
	const peerIsClient = false
	synctest.Test(t, func(t *testing.T) {
		ca := tlcpcerttest.NewCA(t)
		cfg := tlcpcert.Config{Paths: ca.Issue(t, tlcpcert.Subject{Name: "server"}), LoadKey: tlcpcerttest.LoadKey}
		f := trusttest.Must(tlcpcert.Open(cfg))
		localIdentity := f.Identity()
		stolenPair := trusttest.Must(tlcpcert.ReadPair(ca.Issue(t, tlcpcert.Subject{Name: "thief"}).Certificate))
		if err := f.CAPool().Verify(stolenPair, peerIsClient, time.Now()); err != nil {
			t.Fatal(err)
		}

		mustWrite(t, ca.File, trusttest.Must(tlcpcert.AppendRevokedKeys(ca.PEM(), []trust.KeyID{
			stolenPair.SignCert.CanonicalKeyID(),
			localIdentity.SignCert.CanonicalKeyID(),
		})))
		time.Sleep(reload.MinCheckInterval) // fake time
		err := f.CAPool().Verify(stolenPair, peerIsClient, time.Now())
		if !errors.Is(err, tlcp.ErrRevoked) {
			t.Errorf("Verify(a revoked pair) = %v, want ErrRevoked", err)
		}

		if f.Identity() != localIdentity {
			t.Error("Identity() has changed, want the old identity")
		}

		if _, err := tlcpcert.Open(cfg); !errors.Is(err, tlcp.ErrRevoked) {
			t.Errorf("Open(a revoked pair) = %v, want ErrRevoked", err)
		}
	})
}

func FuzzRevoke(f *testing.F) {
	ca := tlcpcerttest.NewCA(f)
	f.Add(trusttest.Must(tlcpcert.AppendRevokedKeys(ca.PEM(), []trust.KeyID{{1}})))
	f.Fuzz(func(t *testing.T, text []byte) {
		text, err := tlcpcert.AppendRevokedKeys(text, []trust.KeyID{{2}})
		if err != nil {
			return
		}

		mustWrite(t, ca.File, text)
		got, err := tlcpcert.ReadTrustStore(ca.File)
		if err != nil || !slices.Contains(got.RevokedKeys, trust.KeyID{2}) {
			t.Errorf("ReadTrustStore(%q) = %v, %v, want the added key", text, got.RevokedKeys, err)
		}
	})
}
