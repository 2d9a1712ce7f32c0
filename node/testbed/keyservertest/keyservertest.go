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
	check(t, keyserver.Create(dir, []byte(Passphrase)))
	return Serve(t, keyserver.Config{Dir: dir, Passphrase: []byte(Passphrase), Roles: keyclient.AllRoles})
}

// Sibling starts a node's key server that opens the key files of h. roles must be among
// keyclient.NodeRoles.
func (h *KeyServer) Sibling(t testing.TB, roles []keyclient.Role) *KeyServer {
	t.Helper()
	dir := t.TempDir()
	check(t, keyserver.Clone(h.Dir, dir))
	return Serve(t, keyserver.Config{Dir: dir, Passphrase: h.cfg.Passphrase, Roles: roles})
}

// Serve starts an existing key server.
func Serve(t testing.TB, cfg keyserver.Config) *KeyServer {
	t.Helper()
	short, err := os.MkdirTemp("", "keyserver") // t.TempDir can exceed the length of a socket's path
	check(t, err)
	h := &KeyServer{Dir: cfg.Dir, Socket: filepath.Join(short, "socket"), t: t, cfg: cfg}
	h.Client = keyclient.New(keyclient.Config{Socket: h.Socket, Timeout: time.Minute})
	t.Cleanup(func() {
		defer os.RemoveAll(short)
		h.Client.Close()
		h.Stop()
	})

	h.Restart()
	return h
}

// Stop stops the key server if it runs.
func (h *KeyServer) Stop() {
	if h.Server != nil {
		h.Server = nil
		check(h.t, h.stop())
	}
}

// Restart stops the key server if it runs, and starts it from its directory.
func (h *KeyServer) Restart() {
	h.t.Helper()
	h.Stop()
	s, err := keyserver.Open(h.cfg)
	check(h.t, err)
	l, err := keyserver.Listen(h.Socket)
	check(h.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx, l) }()
	h.Server = s
	h.stop = func() error {
		cancel()
		return errors.Join(<-done, s.Close())
	}
}

// Key generates a key and returns it with the content of its file.
func (h *KeyServer) Key(role keyclient.Role) (*sm2sig.PrivateKey, []byte) {
	h.t.Helper()
	file, err := h.Client.Generate(role, string(role))
	check(h.t, err)
	key, err := h.Client.Open(file)
	check(h.t, err)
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

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
