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

// A keyProtection protects the keys of one party, either with a passphrase or in a key server.
type keyProtection struct {
	protector    keyfile.Protector
	env          []string // gives a child process the same access
	keyServerDir string
}

func (f *demoFederation) newKeyProtection(ctx context.Context, rootDir, name string) (keyProtection, error) {
	if f.gm == nil {
		// The passphrase is random, so a few rounds are enough.
		protector := keyfile.Protector{Passphrase: []byte(f.passphrase), Rounds: 2048}
		return keyProtection{
			protector: protector,
			env:       []string{keyfile.PassphraseEnvVar + "=" + f.passphrase, keyfile.KeyServerEnvVar + "="},
		}, nil
	}

	dir := filepath.Join(rootDir, "keyservers", name)
	if err := keyserver.Create(dir, f.gm.passphrase); err != nil {
		return keyProtection{}, err
	}

	server, err := f.gm.startKeyServer(ctx, dir, "all")
	if err != nil {
		return keyProtection{}, err
	}

	return keyProtection{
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
func (f *demoFederation) createAccount(m *member, principal access.Principal) (a account, err error) {
	if f.gm == nil {
		a.token, err = access.AddPrincipal(m.AccessFilePath(), principal)
		return a, err
	}

	principal.Name = f.gm.nextStaffNumber()
	file := m.keyDirPath(principal.Name + ".pem")
	certificate, err := login.CreateCertificate(file, principal.Name, loginValidityDays, m.userKeys.protector)
	if err != nil {
		return a, err
	}

	if a.signer, err = login.LoadSigner(file, m.Code, m.userKeys.protector); err != nil {
		return a, err
	}

	a.token = client.ByCertificate
	return a, access.EnrolCertificate(m.AccessFilePath(), principal, certificate)
}

// createListSender returns the operator's account that sends the trust lists of m. The key that signs a
// TLCP handshake cannot sign a request.
func (f *demoFederation) createListSender(m *member) (a account, err error) {
	if f.gm != nil {
		return f.createAccount(m, access.Principal{Role: access.RoleOperator})
	}

	a.token, err = m.OperatorToken(m.provinceKeys.protector)
	return a, err
}

// nextStaffNumber returns a number to use instead of a person's name, because access.yaml and
// certificates are not encrypted.
func (g *gmSetup) nextStaffNumber() string {
	g.lastStaffNumber++
	return fmt.Sprintf("staff-%04d", g.lastStaffNumber)
}

// keyDirPath returns the path of a file in the province's key directory.
func (m *member) keyDirPath(name string) string { return filepath.Join(m.Dir(), name) }
