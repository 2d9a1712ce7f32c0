package keyserver_test

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/testbed/keyservertest"
	"github.com/hutong-project/hutong/node/tools/keyserver"
	"github.com/hutong-project/hutong/node/tools/keyserver/keylog"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var refused = keyclient.ErrRefused

func must[T any](v T, err error) T { return trusttest.Must(v, err) }

func errOf[T any](_ T, err error) error { return err }

func want(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s = %v, want %v", what, got, want)
	}
}

var signHead = keyservertest.SignHead

func TestHighWaterMarks(t *testing.T) {
	h := keyservertest.Start(t)
	key, file := h.GenerateKey(keyclient.RoleHead)
	rotated, _ := h.GenerateKey(keyclient.RoleHead)
	want(t, "first", signHead(key, "310000", 2, 5, 0), nil)
	h.Restart()
	want(t, "same payload", signHead(key, "310000", 2, 5, 0), nil)
	want(t, "same payload, next key", signHead(rotated, "310000", 2, 5, 0), nil)
	want(t, "other payload", signHead(key, "310000", 2, 5, 1), refused)
	want(t, "other payload, next key", signHead(rotated, "310000", 2, 5, 1), refused)
	want(t, "lower number", signHead(key, "310000", 2, 4, 0), keyclient.ErrDoubleSign)
	want(t, "lower epoch", signHead(key, "310000", 1, 9, 0), refused)
	want(t, "another province", signHead(key, "440000", 1, 1, 0), nil)

	leader := must(h.StartClone(t, keyclient.NodeRoles).Client.OpenKey(file))
	want(t, "pending head at the next leader", signHead(leader, "310000", 2, 5, 0), nil)
	want(t, "leading again", signHead(key, "310000", 2, 90, 0), nil)
	want(t, "new epoch", signHead(key, "310000", 3, 1, 0), nil)

	want(t, "poison", signHead(key, "310000", 1<<53-1, 1<<53-1, 0), nil)
	want(t, "after poison", signHead(key, "310000", 3, 2, 0), refused)
	must(h.Server.ResetHighWaterMark("head/310000", "test"))
	h.Restart()
	want(t, "after reset", signHead(key, "310000", 3, 2, 0), nil)
	want(t, "the other province after reset", signHead(key, "440000", 1, 1, 1), refused)
	for series, number := range map[string]uint64{"head/310000": 2, "national": 0} {
		if m := must(keyclient.HighWaterMarkOf(key, series)); m.Number != number {
			t.Errorf("HighWaterMarkOf(%s) = %d, want %d", series, m.Number, number)
		}
	}

	var signed atomic.Int32
	var group sync.WaitGroup
	for variant := range 80 {
		group.Go(func() {
			if signHead(key, "310000", 3, 3, variant) == nil {
				signed.Add(1)
			}
		})
	}

	group.Wait()
	if signed.Load() != 1 {
		t.Errorf("%d concurrent payloads under one number were signed, want 1", signed.Load())
	}
}

func TestOperationsLeaveNoSecretOnDisk(t *testing.T) {
	h := keyservertest.Start(t)
	local := trusttest.NewKey()
	secret := []byte("a name and a number")
	file := must(h.Client.Import(keyclient.RoleStorage, "a.pem", local))
	key := must(h.Client.OpenKey(file))
	if must(key.DeriveKey("hutong/v1/a")) != must(local.DeriveKey("hutong/v1/a")) {
		t.Error("an imported key derives another key than before")
	}

	want(t, "a storage key decrypts",
		errOf(key.Decrypt(must(key.Public().Encrypt(secret, sm2sig.C1C3C2)), sm2sig.C1C3C2)), refused)
	for _, order := range []sm2sig.CiphertextOrder{sm2sig.C1C3C2, sm2sig.C1C2C3} {
		key, _ := h.GenerateKey(keyclient.RoleEncryption)
		ciphertext := must(key.Public().Encrypt(secret, order))
		if got := must(key.Decrypt(ciphertext, order)); !bytes.Equal(got, secret) {
			t.Errorf("Decrypt = %q, want %q", got, secret)
		}

		ciphertext[70] ^= 1
		want(t, "changed ciphertext", errOf(key.Decrypt(ciphertext, order)), sm2sig.ErrDecryption)
	}

	wrapped := must(h.Client.Wrap(keyclient.RoleSecret, "token", secret))
	if got := must(h.Client.Unwrap(wrapped)); !bytes.Equal(got, secret) {
		t.Errorf("Unwrap = %q, want %q", got, secret)
	}

	want(t, "signing", errOf(key.Sign(secret)), refused)
	if errOf(key.Scalar()) == nil || errOf(key.EncryptPEM(secret)) == nil {
		t.Error("a remote key was exported")
	}

	r := must(h.Client.Report())
	k := r.Keys[0]
	if len(r.Keys) != 4 ||
		k.Uses != 1 ||
		k.Failures != 2 ||
		k.LastUsed == 0 ||
		!k.Origin.Imported ||
		k.Origin.By[0] == '-' ||
		r.UsageLog.Problem != "" {
		t.Errorf("Report = %+v, want an imported key with 1 use and 2 failures", r)
	}

	h.Stop()
	disk := append(
		must(keyclient.ParseWrappedKey(file)).Ciphertext,
		must(keyclient.ParseWrappedKey(wrapped)).Ciphertext...)
	want(t, "walking", filepath.WalkDir(h.Dir, func(path string, d fs.DirEntry, err error) error {
		if !d.IsDir() {
			disk = append(disk, must(os.ReadFile(path))...)
		}

		return err
	}), nil)

	for i, s := range [][]byte{secret, must(local.Scalar()), []byte(keyservertest.Passphrase)} {
		for _, form := range [][]byte{s, hex.AppendEncode(nil, s), base64.StdEncoding.AppendEncode(nil, s)} {
			if bytes.Contains(disk, form) {
				t.Errorf("secret %d is on the disk", i)
			}
		}
	}
}

func TestRolesAreBound(t *testing.T) {
	h := keyservertest.Start(t)
	node := h.StartClone(t, keyclient.NodeRoles)
	_, list := h.GenerateKey(keyclient.RoleList)
	key, file := h.GenerateKey(keyclient.RoleOperator)
	want(t, "a node's key at a node", node.Client.CheckKey(file), nil)
	want(t, "an offline key at a node", node.Client.CheckKey(list), refused)
	if errOf(node.Server.EnrolKey(list)) == nil {
		t.Error("the master key of a node opened an offline key")
	}

	want(t, "a new offline key at a node", errOf(node.Client.Generate(keyclient.RoleList, "")), refused)
	want(t, "another master key", keyservertest.Start(t).Client.CheckKey(file), refused)
	want(t, "unwrapping a key", errOf(h.Client.Unwrap(file)), refused)
	want(t, "wrapping as a key", errOf(h.Client.Wrap(keyclient.RoleHead, "", make([]byte, 16))), refused)
	for role, result := range map[keyclient.Role]error{
		keyclient.RoleOperator:      refused,
		keyclient.RoleHead:          refused,
		keyclient.RoleClusterSecret: nil,
	} {
		k, _ := node.GenerateKey(role)
		want(t, "deriving from a key with the role "+string(role), errOf(k.DeriveKey("hutong/v1/a")), result)
	}

	want(t, "decrypting",
		errOf(key.Decrypt(must(key.Public().Encrypt([]byte{1}, sm2sig.C1C3C2)), sm2sig.C1C3C2)), refused)

	_, unseen := h.GenerateKey(keyclient.RoleOperator)
	f := must(keyclient.ParseWrappedKey(unseen))
	f.Role = keyclient.RoleHead
	want(t, "a changed role", node.Client.CheckKey(f.Marshal()), refused)
	f.Role = keyclient.RoleSecret
	f.PublicKey = nil
	want(t, "a key disguised as a secret", errOf(node.Client.Unwrap(f.Marshal())), refused)

	node.Stop()
	allRoles := keyserver.Config{
		Dir:        node.Dir,
		Passphrase: []byte(keyservertest.Passphrase),
		Roles:      keyclient.AllRoles,
	}
	if errOf(keyserver.Open(allRoles)) == nil {
		t.Error("a node's key server opened with offline roles")
	}
}

func TestDestroy(t *testing.T) {
	h := keyservertest.Start(t)
	local := trusttest.NewKey()
	key := must(h.Client.OpenKey(must(h.Client.Import(keyclient.RoleHead, "", local))))
	want(t, "a second role", errOf(h.Client.Import(keyclient.RoleList, "", local)), refused)
	must(h.Server.DestroyKey(key.Public().ID().Short(), "test"))
	h.Restart()
	want(t, "signing", signHead(key, "310000", 1, 1, 0), refused)
	want(t, "importing again", errOf(h.Client.Import(keyclient.RoleHead, "", local)), refused)
	if k := must(h.Client.Report()).Keys[0]; k.Destroyed == 0 || k.DestroyedBy == "" {
		t.Errorf("the key inventory has %+v, want a destroyed key", k)
	}
}

func TestDirectoryAndSocket(t *testing.T) {
	h := keyservertest.Start(t)
	_, file := h.GenerateKey(keyclient.RoleList)
	cfg := keyserver.Config{Dir: h.Dir, Passphrase: []byte(keyservertest.Passphrase), Roles: keyclient.AllRoles}
	if errOf(keyserver.Open(cfg)) == nil || errOf(keyserver.Listen(h.Socket)) == nil {
		t.Error("a second key server took the directory or the socket")
	}

	if mode := must(os.Stat(h.Socket)).Mode().Perm(); mode != 0o660 {
		t.Errorf("socket mode = %o, want 660", mode)
	}

	want(t, "ChangePassphrase", h.Server.ChangePassphrase([]byte("new")), nil)
	h.Stop()
	if keyserver.Create(h.Dir, cfg.Passphrase) == nil {
		t.Error("Create replaced the master keys")
	}

	want(t, "the old passphrase", errOf(keyserver.Open(cfg)), sm2sig.ErrWrongPassphrase)
	cfg.Passphrase = []byte("new")
	want(t, "an old key", keyservertest.Serve(t, cfg).Client.CheckKey(file), nil)

	dead := must(keyserver.Listen(h.Socket)).(*net.UnixListener)
	dead.SetUnlinkOnClose(false)
	dead.Close()
	must(keyserver.Listen(h.Socket)).Close()
}

func TestCloneNeedsItsRecordOnceItHasServed(t *testing.T) {
	cfg := keyserver.Config{Dir: t.TempDir(), Passphrase: []byte(keyservertest.Passphrase)}
	record := filepath.Join(cfg.Dir, "usage-log")
	want(t, "Clone", keyserver.Clone(keyservertest.Start(t).Dir, cfg.Dir), nil)
	s := must(keyserver.Open(cfg))
	want(t, "moving only keyserver.json to the node",
		errors.Join(s.ChangePassphrase(cfg.Passphrase), s.Close(), os.RemoveAll(record)), nil)
	keyservertest.Serve(t, cfg).Stop()
	want(t, "deleting", os.RemoveAll(record), nil)
	want(t, "Open", errOf(keyserver.Open(cfg)), keylog.ErrCorrupt)
}

func TestMasterFileOfALaterVersion(t *testing.T) {
	dir := t.TempDir()
	err := os.WriteFile(filepath.Join(dir, "keyserver.json"), []byte(`{"formatVersion":2,"unknown":1}`), 0o600)
	if err != nil {
		t.Fatal(err)
	}

	_, err = keyserver.Open(keyserver.Config{
		Dir:        dir,
		Passphrase: []byte(keyservertest.Passphrase),
		Roles:      keyclient.AllRoles,
	})
	if !trust.IsUnsupportedVersion(err) {
		t.Errorf("Open() = %v, want %s", err, trust.UnsupportedVersion)
	}
}
