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
// A cluster accepts an authority's batches only with consecutive numbers, so that none can be
// replayed or omitted. The package therefore never gives two batches one number: it stores a batch
// before sending it, and repeats one with an unknown outcome, byte for byte, before the next. It
// prints nothing and does not use the network; Push passes the bytes to its caller.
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
	RequestFile   = "issuer.json"
	CSRFile       = "issuer.csr"
	credentialKey = "keys/credential.pem"
	statusKey     = "keys/status.pem"
)

// An Authority is a loaded key directory. It is safe for concurrent use.
type Authority struct {
	Request
	Digest trust.Digest // of the request; compare it over a separate channel

	dir        string
	credential func() (*sm2sig.PrivateKey, error)
	status     func() (*sm2sig.PrivateKey, error)
	pushing    sync.Mutex
}

// IsKeyDir reports whether dir is an authority's key directory. A copy of the request alone, as an
// operator receives it, is not one.
func IsKeyDir(dir string) bool {
	return keydir.Exists(filepath.Join(dir, RequestFile)) && keydir.Exists(filepath.Join(dir, credentialKey))
}

// Create makes dir a key directory with new keys, protected by protector. id is the anchor id that
// the authority requests.
//
// dir may have other files, but no request and no keys of another role: the error is then
// keydir.ErrNotEmpty. The request is written last, and Create continues with the keys of an
// interrupted call.
func Create(
	dir string,
	protector keyfile.Protector,
	province trust.Province,
	authority, name, id string,
) (*Authority, error) {
	r := Request{Version: keydir.RequestVersion, Province: province, Authority: authority, Name: name, ID: id}
	if err := r.check(); err != nil {
		return nil, err
	}

	keys, _ := os.ReadDir(filepath.Join(dir, "keys")) // if it is unreadable, writing a key fails too
	foreign := func(e os.DirEntry) bool { return "keys/"+e.Name() != credentialKey && "keys/"+e.Name() != statusKey }
	if keydir.Exists(filepath.Join(dir, RequestFile)) ||
		keydir.Exists(filepath.Join(dir, numberFile)) ||
		slices.ContainsFunc(keys, foreign) {
		return nil, fmt.Errorf("creating directory %s: %w", dir, keydir.ErrNotEmpty)
	}

	for _, sub := range []string{"keys", "outbox", "batches", "receipts"} {
		if err := os.MkdirAll(filepath.Join(dir, sub), 0o700); err != nil {
			return nil, fmt.Errorf("creating a directory: %w", err)
		}
	}

	credential, err := openOrMakeKey(filepath.Join(dir, credentialKey), keyclient.RoleCredential, protector)
	if err != nil {
		return nil, err
	}

	status, err := openOrMakeKey(filepath.Join(dir, statusKey), keyclient.RoleStatus, protector)
	if err != nil {
		return nil, err
	}

	return r.save(dir, protector, credential, status)
}

func openOrMakeKey(path string, role keyclient.Role, protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	if keydir.Exists(path) {
		return keyfile.LoadSM2(path, protector)
	}

	return keydir.NewKey(path, role, protector)
}

// Load reads the key directory dir. Each key is opened with protector on first use.
func Load(dir string, protector keyfile.Protector) (*Authority, error) {
	raw, err := keydir.Read(filepath.Join(dir, RequestFile))
	if err != nil {
		return nil, keydir.WithRemedy(err, "hutong issuer init")
	}

	r, digest, err := ReadRequest(raw)
	if err != nil {
		return nil, fmt.Errorf("loading %s: %w", dir, keydir.WithRemedy(fmt.Errorf("reading %s: %w", RequestFile, err), ""))
	}

	a := &Authority{Request: *r, Digest: digest, dir: dir}
	a.credential = opener(filepath.Join(dir, credentialKey), protector, r.CredentialKey)
	a.status = opener(statusKeyFile(dir, r.StatusKey), protector, r.StatusKey)
	return a, nil
}

// opener opens a key once and checks that it is the one that the request names.
func opener(path string, protector keyfile.Protector, want *sm2sig.PublicKey) func() (*sm2sig.PrivateKey, error) {
	return sync.OnceValues(func() (*sm2sig.PrivateKey, error) {
		key, err := keyfile.LoadSM2(path, protector)
		if err != nil {
			return nil, err
		}

		if !key.Public().Equal(want) {
			return nil, fmt.Errorf("opening %s: it contains key %s, want %s, which %s names", path,
				key.Public().ID().Short(), want.ID().Short(), RequestFile)
		}

		return key, nil
	})
}

// SigningKey returns the credential key, for formats that Issue does not support.
func (a *Authority) SigningKey() (*sm2sig.PrivateKey, error) { return a.credential() }

// Claims is the content of a credential. Issue adds the province, anchor and authority.
type Claims struct {
	Type   string // 证照类型代码
	Issued trust.Time
	// zero: from Issued on
	NotBefore trust.Time
	// zero: 长期
	Expires trust.Time
	// a short-lived presentation code
	Presentation bool
	// zero: random, for a licence without an identifier; all forms of a licence share it
	Handle [qrcode.HandleSize]byte
	// the visible claims
	Fields []credential.Claim
}

// NewHandle returns a new random status handle.
func NewHandle() (handle [qrcode.HandleSize]byte) {
	_, _ = rand.Read(handle[:]) // never fails: crypto/rand stops the program instead
	return handle
}

// Issue signs a credential as an HT1 code and returns its text and status handle. It leaves it to
// verifiers to check that the type is granted.
func (a *Authority) Issue(c Claims) (text string, handle [qrcode.HandleSize]byte, err error) {
	key, err := a.credential()
	if err != nil {
		return "", handle, err
	}

	if handle = c.Handle; handle == [qrcode.HandleSize]byte{} {
		if id, _ := credential.FieldValue(c.Fields, fields.Identifier); id != "" {
			return "", handle, errors.New("a licence with an identifier needs the handle that a node derives from it")
		}

		handle = NewHandle()
	}

	text, err = qrcode.Encode(qrcode.Claims{
		IsPresentation: c.Presentation,
		Province:       a.Province,
		Anchor:         a.ID,
		Type:           c.Type,
		Authority:      a.Authority,
		Handle:         handle,
		IssuedAt:       c.Issued,
		NotBefore:      c.NotBefore,
		ExpiresAt:      c.Expires,
		Fields:         c.Fields,
	}, key, nil)
	return text, handle, err
}
