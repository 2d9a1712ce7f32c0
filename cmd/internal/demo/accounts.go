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

// A vault protects the keys of one party, either with a passphrase or in a key server.
type vault struct {
	protector    keyfile.Protector
	env          []string // gives a child process the same access
	keyServerDir string
}

func (w *world) newVault(ctx context.Context, rootDir, name string) (vault, error) {
	if w.gm == nil {
		// The passphrase is random, so a few rounds are enough.
		protector := keyfile.Protector{Passphrase: []byte(w.passphrase), Rounds: 2048}
		return vault{
			protector: protector,
			env:       []string{keyfile.PassphraseEnvVar + "=" + w.passphrase, keyfile.KeyServerEnvVar + "="},
		}, nil
	}

	dir := filepath.Join(rootDir, "keyservers", name)
	if err := keyserver.Create(dir, w.gm.passphrase); err != nil {
		return vault{}, err
	}

	server, err := w.gm.startKeyServer(ctx, dir, "all")
	if err != nil {
		return vault{}, err
	}

	return vault{
		protector:    server.Protector,
		env:          []string{keyfile.KeyServerEnvVar + "=" + server.Socket},
		keyServerDir: dir,
	}, nil
}

const loginValidityDays = 365

// An account signs in to the nodes of one province.
type account struct {
	token  string             // client.ByCertificate if the account uses a certificate
	signer *api.RequestSigner // nil if the account uses a token
}

// withSigner returns the context for calls that pass a.token.
func (a account) withSigner(ctx context.Context) context.Context {
	return client.WithSigner(ctx, a.signer)
}

// createAccount gives a person a token or, with Options.GM, a staff number and a certificate for
// signing requests.
func (w *world) createAccount(m *member, principal access.Principal) (a account, err error) {
	if w.gm == nil {
		a.token, err = access.AddPrincipal(m.AccessFilePath(), principal)
		return a, err
	}

	principal.Name = w.gm.nextStaffNumber()
	file := m.path(principal.Name + ".pem")
	certificate, err := login.CreateCertificate(file, principal.Name, loginValidityDays, m.userVault.protector)
	if err != nil {
		return a, err
	}

	if a.signer, err = login.LoadSigner(file, m.Code, m.userVault.protector); err != nil {
		return a, err
	}

	a.token = client.ByCertificate
	return a, access.EnrolCertificate(m.AccessFilePath(), principal, certificate)
}

// nextStaffNumber returns a number to use instead of a person's name, because access.yaml and
// certificates are not encrypted.
func (g *gmSetup) nextStaffNumber() string {
	g.lastStaffNumber++
	return fmt.Sprintf("staff-%04d", g.lastStaffNumber)
}

// path returns the path of a file in the province's key directory.
func (m *member) path(name string) string { return filepath.Join(m.Dir(), name) }
