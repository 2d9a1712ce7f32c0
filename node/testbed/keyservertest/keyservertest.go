// Package keyservertest runs a real key server inside a test's process, for tests of nodes and
// commands whose private keys are not in their own files.
package keyservertest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/tools/keyserver"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Passphrase opens the key servers of Start.
const Passphrase = "keyserver-passphrase-for-tests"

// A KeyServer serves until the test ends. Its methods must be called from the test's goroutine.
type KeyServer struct {
	Dir, Socket string
	Client      *keyclient.Client // with a timeout that a busy machine does not reach
	Server      *keyserver.Server // nil while stopped

	t    testing.TB
	cfg  keyserver.Config
	stop func() error
}

// Start starts a software key server with new master keys for all roles.
func Start(t testing.TB) *KeyServer {
	t.Helper()
	dir := t.TempDir()
	requireNoError(t, keyserver.Create(dir, []byte(Passphrase)))
	return Serve(t, keyserver.Config{Dir: dir, Passphrase: []byte(Passphrase), Roles: keyclient.AllRoles})
}

// StartClone starts a node's key server that can open the key files of this key server. roles must
// be among keyclient.NodeRoles.
func (k *KeyServer) StartClone(t testing.TB, roles []keyclient.Role) *KeyServer {
	t.Helper()
	dir := t.TempDir()
	requireNoError(t, keyserver.Clone(k.Dir, dir))
	return Serve(t, keyserver.Config{Dir: dir, Passphrase: k.cfg.Passphrase, Roles: roles})
}

// Serve starts an existing key server.
func Serve(t testing.TB, cfg keyserver.Config) *KeyServer {
	t.Helper()
	socketDir, err := os.MkdirTemp("", "keyserver") // t.TempDir can exceed the maximum length of a socket path
	requireNoError(t, err)
	server := &KeyServer{Dir: cfg.Dir, Socket: filepath.Join(socketDir, "socket"), t: t, cfg: cfg}
	server.Client = keyclient.New(keyclient.Config{Socket: server.Socket, Timeout: time.Minute})
	t.Cleanup(func() {
		defer os.RemoveAll(socketDir)
		server.Client.Close()
		server.Stop()
	})

	server.Restart()
	return server
}

// Stop stops the key server if it is running.
func (k *KeyServer) Stop() {
	if k.Server != nil {
		k.Server = nil
		requireNoError(k.t, k.stop())
	}
}

// Restart stops the key server if it is running, and starts it from its directory.
func (k *KeyServer) Restart() {
	k.t.Helper()
	k.Stop()
	s, err := keyserver.Open(k.cfg)
	requireNoError(k.t, err)
	l, err := keyserver.Listen(k.Socket)
	requireNoError(k.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx, l) }()
	k.Server = s
	k.stop = func() error {
		cancel()
		return errors.Join(<-done, s.Close())
	}
}

// GenerateKey generates a key and returns it with the content of its file.
func (k *KeyServer) GenerateKey(role keyclient.Role) (*sm2sig.PrivateKey, []byte) {
	k.t.Helper()
	file, err := k.Client.Generate(role, string(role))
	requireNoError(k.t, err)
	key, err := k.Client.OpenKey(file)
	requireNoError(k.t, err)
	return key, file
}

// SignHead signs a head whose payload depends on variant.
func SignHead(key *sm2sig.PrivateKey, province trust.Province, epoch, number uint64, variant int) error {
	h := head.Head{
		Version:      1,
		Province:     province,
		Epoch:        epoch,
		Sequence:     number,
		Issued:       trust.Time(1 + variant),
		TrustList:    head.ListRef{Number: 1, Digest: sm3.Sum()},
		NationalList: head.NationalRef{Sequence: 1, Digest: sm3.Sum()},
		Log:          national.LogState{Root: sm3.Sum()},
	}
	_, err := h.Sign(key)
	return err
}

func requireNoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
