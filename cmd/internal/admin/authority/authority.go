// Package authority manages the key directory of an issuing authority that signs its own
// credentials and status batches.
//
//	keys/credential.pem   signs credentials
//	keys/status.pem       signs status batches; later keys are keys/status-KEYID.pem
//	issuer.json           the request to be listed: both public keys, signed by both
//	issuer.csr            a PKCS #10 request of the credential key, for a licensed CA
//	number.json           the number of the last accepted batch
//	founding.json         the digest of the province's oldest subject key; see BindSubjectKeys
//	outbox/               a batch, or events for the cluster to sign, without a receipt yet
//	batches/              the accepted batches, to send again if the cluster loses them
//
// A cluster accepts an authority's batches only if they are numbered consecutively, so that no
// batch can be replayed or omitted. The package therefore never gives two batches the same number:
// it stores each batch before sending it and, if the outcome is unknown, resends the batch byte for
// byte before the next one. The package prints nothing and does not use the network; Push passes
// the bytes to its caller.
package authority

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Files in the key directory.
const (
	RequestFile        = "issuer.json"
	CSRFile            = "issuer.csr"
	credentialKeyFile  = "keys/credential.pem"
	firstStatusKeyFile = "keys/status.pem"
)

// An Authority is a loaded key directory. It is safe for concurrent use.
type Authority struct {
	Request
	RequestDigest trust.Digest // to be compared over a separate channel

	dir               string
	loadCredentialKey func() (*sm2sig.PrivateKey, error)
	loadStatusKey     func() (*sm2sig.PrivateKey, error)
	pushMu            sync.Mutex
}

// IsKeyDir reports whether dir is an authority's key directory. A directory that contains only a
// copy of the request, as an operator receives it, is not a key directory.
func IsKeyDir(dir string) bool {
	return keydir.Exists(filepath.Join(dir, RequestFile)) && keydir.Exists(filepath.Join(dir, credentialKeyFile))
}

// Create makes dir a key directory with new keys, protected by protector. anchorID is the id of the
// anchor that the authority requests.
//
// dir may contain other files, but if it contains a request or the keys of another role, Create
// returns keydir.ErrNotEmpty. The request is written last, and Create reuses any keys left by an
// interrupted call.
func Create(
	dir string,
	protector keyfile.Protector,
	province trust.Province,
	authority, name, anchorID string,
) (*Authority, error) {
	request := Request{
		Version:   keydir.RequestVersion,
		Province:  province,
		Authority: authority,
		Name:      name,
		ID:        anchorID,
	}
	if err := request.validate(); err != nil {
		return nil, err
	}

	keyEntries, _ := os.ReadDir(filepath.Join(dir, "keys")) // if the directory is unreadable, writing a key fails too
	isForeignKey := func(e os.DirEntry) bool {
		return "keys/"+e.Name() != credentialKeyFile && "keys/"+e.Name() != firstStatusKeyFile
	}
	if keydir.Exists(filepath.Join(dir, RequestFile)) ||
		keydir.Exists(filepath.Join(dir, batchNumberFile)) ||
		slices.ContainsFunc(keyEntries, isForeignKey) {
		return nil, fmt.Errorf("creating directory %s: %w", dir, keydir.ErrNotEmpty)
	}

	for _, subdir := range []string{"keys", "outbox", "batches", "receipts"} {
		if err := os.MkdirAll(filepath.Join(dir, subdir), 0o700); err != nil {
			return nil, fmt.Errorf("creating a directory: %w", err)
		}
	}

	credentialKey, err := loadOrCreateKey(filepath.Join(dir, credentialKeyFile), keyclient.RoleCredential, protector)
	if err != nil {
		return nil, err
	}

	statusKey, err := loadOrCreateKey(filepath.Join(dir, firstStatusKeyFile), keyclient.RoleStatus, protector)
	if err != nil {
		return nil, err
	}

	return request.signAndSave(dir, protector, credentialKey, statusKey)
}

func loadOrCreateKey(path string, role keyclient.Role, protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	if keydir.Exists(path) {
		return keyfile.LoadSM2(path, protector)
	}

	return keydir.CreateKeyFile(path, role, protector)
}

// Load reads the key directory dir. Each key is opened with protector on first use.
func Load(dir string, protector keyfile.Protector) (*Authority, error) {
	raw, err := keydir.ReadFile(filepath.Join(dir, RequestFile))
	if err != nil {
		return nil, keydir.WithRemedy(err, "hutong issuer init")
	}

	request, digest, err := ReadRequest(raw)
	if err != nil {
		return nil, fmt.Errorf("loading %s: %w",
			dir, keydir.WithRemedy(fmt.Errorf("reading %s: %w", RequestFile, err), ""))
	}

	a := &Authority{Request: *request, RequestDigest: digest, dir: dir}
	a.loadCredentialKey = newKeyLoader(filepath.Join(dir, credentialKeyFile), protector, request.CredentialKey)
	a.loadStatusKey = newKeyLoader(statusKeyFile(dir, request.StatusKey), protector, request.StatusKey)
	return a, nil
}

// newKeyLoader returns a function that loads a key once and checks that it matches the public key
// in the request.
func newKeyLoader(
	path string,
	protector keyfile.Protector,
	expectedKey *sm2sig.PublicKey,
) func() (*sm2sig.PrivateKey, error) {
	return sync.OnceValues(func() (*sm2sig.PrivateKey, error) {
		key, err := keyfile.LoadSM2(path, protector)
		if err != nil {
			return nil, err
		}

		if !key.Public().Equal(expectedKey) {
			return nil, fmt.Errorf("opening %s: key mismatch: found key %s, expected %s as listed in %s", path,
				key.Public().ID().Short(), expectedKey.ID().Short(), RequestFile)
		}

		return key, nil
	})
}

// OpenCredentialKey returns the credential key, for formats that Issue does not support.
func (a *Authority) OpenCredentialKey() (*sm2sig.PrivateKey, error) { return a.loadCredentialKey() }

// Claims is the content of a credential. Issue adds the province, anchor and authority.
type Claims struct {
	Type     string // 证照类型代码
	IssuedAt trust.Time
	// If NotBefore is zero, the credential is valid from IssuedAt.
	NotBefore trust.Time
	// If ExpiresAt is zero, the credential does not expire (长期).
	ExpiresAt trust.Time
	// IsPresentation marks a short-lived presentation code.
	IsPresentation bool
	// Handle is shared by all forms of a licence. It may be zero only for a licence without an
	// identifier, which then gets a random handle.
	Handle [qrcode.HandleSize]byte
	// Fields are the visible claims.
	Fields []credential.Claim
}

// NewHandle returns a new random status handle.
func NewHandle() (handle [qrcode.HandleSize]byte) {
	_, _ = rand.Read(handle[:]) // never fails: crypto/rand stops the program instead
	return handle
}

// Issue signs a credential as an HT1 code and returns its text and status handle. Checking that the
// type is granted is left to verifiers.
func (a *Authority) Issue(claims Claims) (text string, handle [qrcode.HandleSize]byte, err error) {
	key, err := a.loadCredentialKey()
	if err != nil {
		return "", handle, err
	}

	if handle = claims.Handle; handle == [qrcode.HandleSize]byte{} {
		if id, _ := credential.FieldValue(claims.Fields, fields.Identifier); id != "" {
			return "", handle, errors.New("missing handle: a licence with an identifier must use the handle that a node derives from the identifier")
		}

		handle = NewHandle()
	}

	text, err = qrcode.Encode(qrcode.Claims{
		IsPresentation: claims.IsPresentation,
		Province:       a.Province,
		Anchor:         a.ID,
		Type:           claims.Type,
		Authority:      a.Authority,
		Handle:         handle,
		IssuedAt:       claims.IssuedAt,
		NotBefore:      claims.NotBefore,
		ExpiresAt:      claims.ExpiresAt,
		Fields:         claims.Fields,
	}, key, nil)
	return text, handle, err
}
