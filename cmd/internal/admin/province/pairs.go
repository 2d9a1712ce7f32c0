package province

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/security/tlcpnodes"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const (
	// TLCPCAFile is the certificate of the province's private CA for the cluster, for HTTP servers
	// and for their clients.
	TLCPCAFile = "tlcp-ca.pem"
	tlcpCAKey  = "keys/tlcp-ca.pem" // can be kept offline
	issuedDir  = "tlcp-issued"      // a copy of each pair, named by the digest of its signing certificate
)

// A Pair describes the certificates of a client, or of a server other than a node.
type Pair struct {
	File      string
	Name      string            // common name
	Hosts     []string          // of a server; empty for a client
	Protector keyfile.Protector // protects the pair's keys
	// Request, if set, has the keys of an owner who keeps the private ones. Protector is then unused.
	Request *tlcpcert.Request
}

// Issue writes a pair under the private CA. Without a request, it creates the keys beside the file
// unless they exist, so a repetition renews the pair.
func (t TLCP) Issue(p Pair, protector keyfile.Protector, now time.Time) (tlcpcert.Paths, error) {
	paths := tlcpcert.PathsFor(p.File, filepath.Join(t.p.dir, TLCPCAFile))
	if p.Name == "" || p.File == "" || strings.HasPrefix(p.Name, tlcpnodes.CommonNamePrefix) {
		return paths, errors.New("a pair needs a file and a name, and the name must not be that of a node")
	}

	if keydir.Exists(p.File) {
		if _, err := tlcpcert.ReadPair(p.File); err != nil { // never replace a key or a CA
			return paths, err
		}
	}

	if err := checkNames(p.Hosts); err != nil {
		return paths, err
	}

	if err := t.p.checkProtector(protector); err != nil {
		return paths, err
	}

	ca, err := t.privateCA(protector, now)
	if err != nil {
		return paths, err
	}

	subject := tlcpcert.Subject{Name: p.Name, Hosts: p.Hosts, ClientOnly: len(p.Hosts) == 0}
	if p.Request == nil {
		return paths, writePair(t.p.dir, ca, p.File, subject, p.Protector, now)
	}

	if err := t.checkOwner(p.Name, *p.Request); err != nil {
		return paths, err
	}

	return paths, certifyPair(t.p.dir, ca, p.File, subject, *p.Request, now)
}

// checkOwner refuses a key of a pair or log-in with another name. Anybody can copy a public key
// into a request, and a revocation would then hit its real owner.
func (t TLCP) checkOwner(name string, r tlcpcert.Request) error {
	known, err := t.knownCertificates()
	for _, c := range known {
		if owner := tlcpnodes.CommonNameOf(c); owner != name && (r.SignKey.Equal(c.SM2Key()) || r.EncryptKey.Equal(c.SM2Key())) {
			return fmt.Errorf("a key of the request belongs to the pair of %q", owner)
		}
	}

	return err
}

// RequestPair writes the request for the pair in x.pem to x-request.pem, and returns that path. It
// creates the keys beside the pair unless they exist. It needs no key directory.
func RequestPair(file, name string, protector keyfile.Protector) (path string, r tlcpcert.Request, err error) {
	if name == "" || file == "" {
		return "", r, errors.New("a request needs a file and a name")
	}

	sign, encrypt, err := pairKeys(file, protector)
	if err != nil {
		return "", r, err
	}

	text, err := tlcpcert.MakeRequest(name, sign, encrypt.Public())
	if err != nil {
		return "", r, err
	}

	path = strings.TrimSuffix(file, ".pem") + "-request.pem"
	return path, tlcpcert.Request{SignKey: sign.Public(), EncryptKey: encrypt.Public()}, keydir.Write(path, text)
}

// privateCA opens the CA of TLCPCAFile, and creates it if that file is missing.
func (t TLCP) privateCA(protector keyfile.Protector, now time.Time) (*tlcpcert.Authority, error) {
	file := filepath.Join(t.p.dir, TLCPCAFile)
	keyFile := filepath.Join(t.p.dir, tlcpCAKey)
	if !keydir.Exists(file) {
		key, err := loadOrCreateKey(keyFile, keyclient.RoleCA, protector)
		if err != nil {
			return nil, err
		}

		ca, err := tlcpcert.NewAuthority(tlcpnodes.PrivateCAPrefix+string(t.p.Code), key, now)
		if err != nil {
			return nil, err
		}

		return ca, keydir.Write(file, ca.PEM())
	}

	all, err := tlcpcert.ReadCertificates(file)
	if err != nil {
		return nil, err
	}

	key, err := keyfile.LoadSM2(keyFile, protector)
	if err != nil {
		return nil, err
	}

	for _, c := range all {
		if c.CanonicalKeyID() == key.Public().ID() {
			return &tlcpcert.Authority{Key: key, Certificate: c}, nil
		}
	}

	return nil, fmt.Errorf("opening the CA of the cluster: no certificate in %s is for the key in %s",
		TLCPCAFile, tlcpCAKey)
}

func writePair(
	dir string,
	ca *tlcpcert.Authority,
	file string,
	s tlcpcert.Subject,
	protector keyfile.Protector,
	now time.Time,
) error {
	sign, encrypt, err := pairKeys(file, protector)
	if err != nil {
		return err
	}

	return certifyPair(dir, ca, file, s, tlcpcert.Request{SignKey: sign.Public(), EncryptKey: encrypt.Public()}, now)
}

// pairKeys opens the keys beside the file of a pair, and creates the missing ones.
func pairKeys(file string, protector keyfile.Protector) (sign, encrypt *sm2sig.PrivateKey, err error) {
	paths := tlcpcert.PathsFor(file, "")
	if sign, err = loadOrCreateKey(paths.SignKey, keyclient.RoleTLCPSign, protector); err == nil {
		encrypt, err = loadOrCreateKey(paths.EncryptKey, keyclient.RoleTLCPEncrypt, protector)
	}

	return sign, encrypt, err
}

func certifyPair(
	dir string,
	ca *tlcpcert.Authority,
	file string,
	s tlcpcert.Subject,
	keys tlcpcert.Request,
	now time.Time,
) error {
	if err := checkNotRevoked(dir, file, keys.SignKey.ID(), keys.EncryptKey.ID()); err != nil {
		return err
	}

	text, err := ca.Issue(s, keys.SignKey, keys.EncryptKey, now)
	if err != nil {
		return err
	}

	if err := register(dir, text); err != nil {
		return err
	}

	return keydir.Write(file, text)
}

func loadOrCreateKey(path string, role keyclient.Role, protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	if keydir.Exists(path) {
		return keyfile.LoadSM2(path, protector)
	}

	return keydir.NewKey(path, role, protector)
}
