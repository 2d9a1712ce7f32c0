// Package holdertest runs a real key holder inside a test's process.
package holdertest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyholder"
	"github.com/hutong-project/hutong/node/tools/holder"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Passphrase opens the holders of Start.
const Passphrase = "holder-passphrase-for-tests"

// A Holder serves until the test ends. Its methods must be called from the test's goroutine.
type Holder struct {
	Dir, Socket string
	Client      *keyholder.Client // with a timeout that a busy machine does not reach
	Server      *holder.Server    // nil while stopped

	t    testing.TB
	cfg  holder.Config
	stop func() error
}

// Start starts a software holder with new master keys for all roles.
func Start(t testing.TB) *Holder {
	t.Helper()
	dir := t.TempDir()
	check(t, holder.Create(dir, []byte(Passphrase)))
	return Serve(t, holder.Config{Dir: dir, Passphrase: []byte(Passphrase), Roles: keyholder.AllRoles})
}

// Sibling starts a node's holder that opens the key files of h. roles must be among keyholder.NodeRoles.
func (h *Holder) Sibling(t testing.TB, roles []keyholder.Role) *Holder {
	t.Helper()
	dir := t.TempDir()
	check(t, holder.Clone(h.Dir, dir))
	return Serve(t, holder.Config{Dir: dir, Passphrase: h.cfg.Passphrase, Roles: roles})
}

// Serve starts an existing holder.
func Serve(t testing.TB, cfg holder.Config) *Holder {
	t.Helper()
	short, err := os.MkdirTemp("", "holder") // t.TempDir can exceed the length of a socket's path
	check(t, err)
	h := &Holder{Dir: cfg.Dir, Socket: filepath.Join(short, "socket"), t: t, cfg: cfg}
	h.Client = keyholder.New(keyholder.Config{Socket: h.Socket, Timeout: time.Minute})
	t.Cleanup(func() {
		defer os.RemoveAll(short)
		h.Client.Close()
		h.Stop()
	})
	h.Restart()
	return h
}

// Stop stops the holder if it runs.
func (h *Holder) Stop() {
	if h.Server != nil {
		h.Server = nil
		check(h.t, h.stop())
	}
}

// Restart stops the holder if it runs, and starts it from its directory.
func (h *Holder) Restart() {
	h.t.Helper()
	h.Stop()
	s, err := holder.Open(h.cfg)
	check(h.t, err)
	l, err := holder.Listen(h.Socket)
	check(h.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx, l) }()
	h.Server, h.stop = s, func() error {
		cancel()
		return errors.Join(<-done, s.Close())
	}
}

// Key generates a key and returns it with the content of its file.
func (h *Holder) Key(role keyholder.Role) (*sm2sig.PrivateKey, []byte) {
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
		Version: 1, Province: province, Epoch: epoch, Sequence: number, Issued: trust.Time(1 + variant),
		TrustList: head.ListRef{Number: 1, Digest: sm3.Sum()}, NationalList: head.NationalRef{Sequence: 1, Digest: sm3.Sum()},
		Log: national.LogState{Root: sm3.Sum()},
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
