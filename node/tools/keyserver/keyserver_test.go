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

var errRefused = keyclient.ErrRefused

func must[T any](v T, err error) T { return trusttest.Must(v, err) }

func errOf[T any](_ T, err error) error { return err }

func assertErrorIs(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s = %v, want %v", what, got, want)
	}
}

func assertNoError(t *testing.T, what string, err error) {
	t.Helper()
	assertErrorIs(t, what, err, nil)
}

const payloadA, payloadB = 0, 1

// These name the two numbers of a head in calls of signHead.
type (
	epoch = uint64
	seq   = uint64
)

var signHead = keyservertest.SignHead

// TestHighWaterMarks checks that the key server never signs two different heads for one province,
// epoch and sequence number, and never goes back to lower numbers. The highest signed numbers (the
// high-water mark) survive a restart and apply to all head keys. Signing huge numbers ("poison")
// blocks a province until its mark is reset.
func TestHighWaterMarks(t *testing.T) {
	server := keyservertest.Start(t)
	key, file := server.GenerateKey(keyclient.RoleHead)
	rotated, _ := server.GenerateKey(keyclient.RoleHead)
	assertNoError(t, "first", signHead(key, "310000", epoch(2), seq(5), payloadA))
	server.Restart()
	assertNoError(t, "same payload", signHead(key, "310000", epoch(2), seq(5), payloadA))
	assertNoError(t, "same payload, next key", signHead(rotated, "310000", epoch(2), seq(5), payloadA))
	assertErrorIs(t, "other payload", signHead(key, "310000", epoch(2), seq(5), payloadB), errRefused)
	assertErrorIs(t, "other payload, next key", signHead(rotated, "310000", epoch(2), seq(5), payloadB), errRefused)
	assertErrorIs(t, "lower number", signHead(key, "310000", epoch(2), seq(4), payloadA), keyclient.ErrDoubleSign)
	assertErrorIs(t, "lower epoch", signHead(key, "310000", epoch(1), seq(9), payloadA), errRefused)
	assertNoError(t, "another province", signHead(key, "440000", epoch(1), seq(1), payloadA))

	leader := must(server.StartClone(t, keyclient.NodeRoles).Client.OpenKey(file))
	assertNoError(t, "pending head at the next leader", signHead(leader, "310000", epoch(2), seq(5), payloadA))
	assertNoError(t, "leading again", signHead(key, "310000", epoch(2), seq(90), payloadA))
	assertNoError(t, "new epoch", signHead(key, "310000", epoch(3), seq(1), payloadA))

	assertNoError(t, "poison", signHead(key, "310000", epoch(1<<53-1), seq(1<<53-1), payloadA))
	assertErrorIs(t, "after poison", signHead(key, "310000", epoch(3), seq(2), payloadA), errRefused)
	must(server.Server.ResetHighWaterMark("head/310000", "test"))
	server.Restart()
	assertNoError(t, "after reset", signHead(key, "310000", epoch(3), seq(2), payloadA))
	assertErrorIs(t, "the other province after reset", signHead(key, "440000", epoch(1), seq(1), payloadB), errRefused)
	for series, number := range map[string]uint64{"head/310000": 2, "national": 0} {
		if m := must(keyclient.HighWaterMarkOf(key, series)); m.Number != number {
			t.Errorf("HighWaterMarkOf(%s) = %d, want %d", series, m.Number, number)
		}
	}

	var signed atomic.Int32
	var group sync.WaitGroup
	for variant := range 80 {
		group.Go(func() {
			if signHead(key, "310000", epoch(3), seq(3), variant) == nil {
				signed.Add(1)
			}
		})
	}

	group.Wait()
	if signed.Load() != 1 {
		t.Errorf("%d concurrent payloads under one number were signed, want 1", signed.Load())
	}
}

// The key server imports, derives, decrypts and wraps, refuses operations outside a key's role, and
// counts the uses. Afterwards, neither its files nor the wrapped keys contain the plaintext, the
// private key or the passphrase.
func TestOperationsLeaveNoSecretOnDisk(t *testing.T) {
	server := keyservertest.Start(t)
	local := trusttest.NewKey()
	secret := []byte("a name and a number")
	file := must(server.Client.Import(keyclient.RoleStorage, "a.pem", local))
	key := must(server.Client.OpenKey(file))
	if must(key.DeriveKey("hutong/v1/a")) != must(local.DeriveKey("hutong/v1/a")) {
		t.Error("an imported key derives another key than before")
	}

	assertErrorIs(t, "a storage key decrypts",
		errOf(key.Decrypt(must(key.Public().Encrypt(secret, sm2sig.C1C3C2)), sm2sig.C1C3C2)), errRefused)
	for _, order := range []sm2sig.CiphertextOrder{sm2sig.C1C3C2, sm2sig.C1C2C3} {
		key, _ := server.GenerateKey(keyclient.RoleEncryption)
		ciphertext := must(key.Public().Encrypt(secret, order))
		if got := must(key.Decrypt(ciphertext, order)); !bytes.Equal(got, secret) {
			t.Errorf("Decrypt = %q, want %q", got, secret)
		}

		ciphertext[70] ^= 1
		assertErrorIs(t, "changed ciphertext", errOf(key.Decrypt(ciphertext, order)), sm2sig.ErrDecryption)
	}

	wrapped := must(server.Client.Wrap(keyclient.RoleSecret, "token", secret))
	if got := must(server.Client.Unwrap(wrapped)); !bytes.Equal(got, secret) {
		t.Errorf("Unwrap = %q, want %q", got, secret)
	}

	assertErrorIs(t, "signing", errOf(key.Sign(secret)), errRefused)
	if errOf(key.Scalar()) == nil {
		t.Error("Scalar() exported a remote key")
	}

	if errOf(key.EncryptPEM(secret)) == nil {
		t.Error("EncryptPEM() exported a remote key")
	}

	// The first key is the storage key. It has derived once, and was refused decryption and
	// signing.
	r := must(server.Client.Report())
	k := r.Keys[0]
	if len(r.Keys) != 4 {
		t.Errorf("len(Keys) = %d, want 4", len(r.Keys))
	}

	if k.Uses != 1 {
		t.Errorf("Uses = %v, want 1", k.Uses)
	}

	if k.Failures != 2 {
		t.Errorf("Failures = %v, want 2", k.Failures)
	}

	if k.LastUsed == 0 {
		t.Error("LastUsed is 0")
	}

	if !k.Origin.Imported {
		t.Error("Origin.Imported = false, want true")
	}

	if k.Origin.By[0] == '-' {
		t.Errorf("Origin.By = %q, want a known caller", k.Origin.By)
	}

	if r.UsageLog.Problem != "" {
		t.Errorf("UsageLog.Problem = %q, want none", r.UsageLog.Problem)
	}

	server.Stop()
	disk := append(
		must(keyclient.ParseWrappedKey(file)).Ciphertext,
		must(keyclient.ParseWrappedKey(wrapped)).Ciphertext...)
	assertNoError(t, "walking", filepath.WalkDir(server.Dir, func(path string, d fs.DirEntry, err error) error {
		if !d.IsDir() {
			disk = append(disk, must(os.ReadFile(path))...)
		}

		return err
	}))

	for i, s := range [][]byte{secret, must(local.Scalar()), []byte(keyservertest.Passphrase)} {
		for _, form := range [][]byte{s, hex.AppendEncode(nil, s), base64.StdEncoding.AppendEncode(nil, s)} {
			if bytes.Contains(disk, form) {
				t.Errorf("secret %d is on the disk", i)
			}
		}
	}
}

// A key can be used only for the operations of its role, and a node's key server refuses the
// offline roles.
func TestRolesAreBound(t *testing.T) {
	server := keyservertest.Start(t)
	node := server.StartClone(t, keyclient.NodeRoles)
	_, list := server.GenerateKey(keyclient.RoleList)
	key, file := server.GenerateKey(keyclient.RoleOperator)
	assertNoError(t, "a node's key at a node", node.Client.CheckKey(file))
	assertErrorIs(t, "an offline key at a node", node.Client.CheckKey(list), errRefused)
	if errOf(node.Server.EnrolKey(list)) == nil {
		t.Error("the master key of a node opened an offline key")
	}

	assertErrorIs(t, "a new offline key at a node", errOf(node.Client.Generate(keyclient.RoleList, "")), errRefused)
	assertErrorIs(t, "another master key", keyservertest.Start(t).Client.CheckKey(file), errRefused)
	assertErrorIs(t, "unwrapping a key", errOf(server.Client.Unwrap(file)), errRefused)
	assertErrorIs(t, "wrapping as a key",
		errOf(server.Client.Wrap(keyclient.RoleHead, "", make([]byte, 16))), errRefused)
	for role, result := range map[keyclient.Role]error{
		keyclient.RoleOperator:      errRefused,
		keyclient.RoleHead:          errRefused,
		keyclient.RoleClusterSecret: nil,
	} {
		k, _ := node.GenerateKey(role)
		assertErrorIs(t, "deriving from a key with the role "+string(role), errOf(k.DeriveKey("hutong/v1/a")), result)
	}

	assertErrorIs(t, "decrypting",
		errOf(key.Decrypt(must(key.Public().Encrypt([]byte{1}, sm2sig.C1C3C2)), sm2sig.C1C3C2)), errRefused)

	_, unseen := server.GenerateKey(keyclient.RoleOperator)
	f := must(keyclient.ParseWrappedKey(unseen))
	f.Role = keyclient.RoleHead
	assertErrorIs(t, "a changed role", node.Client.CheckKey(f.Marshal()), errRefused)
	f.Role = keyclient.RoleSecret
	f.PublicKey = nil
	assertErrorIs(t, "a key disguised as a secret", errOf(node.Client.Unwrap(f.Marshal())), errRefused)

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

func TestDestroyedKeyCannotBeUsedOrImportedAgain(t *testing.T) {
	server := keyservertest.Start(t)
	local := trusttest.NewKey()
	key := must(server.Client.OpenKey(must(server.Client.Import(keyclient.RoleHead, "", local))))
	assertErrorIs(t, "a second role", errOf(server.Client.Import(keyclient.RoleList, "", local)), errRefused)
	must(server.Server.DestroyKey(key.Public().ID().Short(), "test"))
	server.Restart()
	assertErrorIs(t, "signing", signHead(key, "310000", epoch(1), seq(1), payloadA), errRefused)
	assertErrorIs(t, "importing again", errOf(server.Client.Import(keyclient.RoleHead, "", local)), errRefused)
	if k := must(server.Client.Report()).Keys[0]; k.Destroyed == 0 || k.DestroyedBy == "" {
		t.Errorf("the key inventory has %+v, want a destroyed key", k)
	}
}

// Only one key server can use a directory or a socket, and keys survive a change of the passphrase.
func TestDirectoryAndSocket(t *testing.T) {
	server := keyservertest.Start(t)
	_, file := server.GenerateKey(keyclient.RoleList)
	cfg := keyserver.Config{Dir: server.Dir, Passphrase: []byte(keyservertest.Passphrase), Roles: keyclient.AllRoles}
	if errOf(keyserver.Open(cfg)) == nil {
		t.Error("a second key server opened the directory")
	}

	if errOf(keyserver.Listen(server.Socket)) == nil {
		t.Error("a second key server took the socket")
	}

	if mode := must(os.Stat(server.Socket)).Mode().Perm(); mode != 0o660 {
		t.Errorf("socket mode = %o, want 660", mode)
	}

	assertNoError(t, "ChangePassphrase", server.Server.ChangePassphrase([]byte("new")))
	server.Stop()
	if keyserver.Create(server.Dir, cfg.Passphrase) == nil {
		t.Error("Create replaced the master keys")
	}

	assertErrorIs(t, "the old passphrase", errOf(keyserver.Open(cfg)), sm2sig.ErrWrongPassphrase)
	cfg.Passphrase = []byte("new")
	assertNoError(t, "an old key", keyservertest.Serve(t, cfg).Client.CheckKey(file))

	// A socket file left by a crash does not prevent a start.
	dead := must(keyserver.Listen(server.Socket)).(*net.UnixListener)
	dead.SetUnlinkOnClose(false)
	dead.Close()
	must(keyserver.Listen(server.Socket)).Close()
}

// A cloned key server may start without a usage log the first time, but not after it has served.
func TestCloneNeedsItsRecordOnceItHasServed(t *testing.T) {
	cfg := keyserver.Config{Dir: t.TempDir(), Passphrase: []byte(keyservertest.Passphrase)}
	usageLogDir := filepath.Join(cfg.Dir, "usage-log")
	assertNoError(t, "Clone", keyserver.Clone(keyservertest.Start(t).Dir, cfg.Dir))
	s := must(keyserver.Open(cfg))
	assertNoError(t, "moving only keyserver.json to the node",
		errors.Join(s.ChangePassphrase(cfg.Passphrase), s.Close(), os.RemoveAll(usageLogDir)))
	keyservertest.Serve(t, cfg).Stop()
	assertNoError(t, "deleting", os.RemoveAll(usageLogDir))
	assertErrorIs(t, "Open", errOf(keyserver.Open(cfg)), keylog.ErrCorrupt)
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
