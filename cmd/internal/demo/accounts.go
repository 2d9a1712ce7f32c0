package demo

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/tools/keyserver"
)

// A vault protects the keys of one party, by a passphrase or in a key server.
type vault struct {
	protector keyfile.Protector
	env       []string // gives a child process the same access
	dir       string   // of the key server
}

func (w *world) newVault(ctx context.Context, root, name string) (vault, error) {
	if w.gm == nil {
		// the passphrase is random, so few rounds suffice
		protector := keyfile.Protector{Passphrase: []byte(w.passphrase), Rounds: 2048}
		return vault{
			protector: protector,
			env:       []string{keyfile.PassphraseVariable + "=" + w.passphrase, keyfile.KeyServerVariable + "="},
		}, nil
	}

	dir := filepath.Join(root, "keyservers", name)
	if err := keyserver.Create(dir, w.gm.passphrase); err != nil {
		return vault{}, err
	}

	h, err := w.gm.startKeyServer(ctx, dir, "all")
	if err != nil {
		return vault{}, err
	}

	return vault{protector: h.Protector, env: []string{keyfile.KeyServerVariable + "=" + h.Socket}, dir: dir}, nil
}

const loginDays = 365

// An account signs in to the nodes of one province.
type account struct {
	token  string      // or client.ByCertificate
	signer *api.Signer // nil with a token
}

// signing returns the context for calls that pass a.token.
func (a account) signing(ctx context.Context) context.Context {
	return client.WithSigner(ctx, a.signer)
}

// newAccount gives a person a token, or else a staff number and a certificate for signed requests.
func (w *world) newAccount(m *member, who access.Principal) (a account, err error) {
	if w.gm == nil {
		a.token, err = access.Add(m.TokensFile(), who)
		return a, err
	}

	who.Name = w.gm.nextStaffNumber()
	file := m.path(who.Name + ".pem")
	certificate, err := login.Create(file, who.Name, loginDays, m.users.protector)
	if err != nil {
		return a, err
	}

	if a.signer, err = login.LoadSigner(file, m.Code, m.users.protector); err != nil {
		return a, err
	}

	a.token = client.ByCertificate
	return a, access.Enrol(m.TokensFile(), who, certificate)
}

// nextStaffNumber replaces a name, because access.yaml and certificates are not encrypted.
func (g *gm) nextStaffNumber() string {
	g.staff++
	return fmt.Sprintf("staff-%04d", g.staff)
}

// path returns the path of a file in the province's key directory.
func (m *member) path(name string) string { return filepath.Join(m.Dir(), name) }
