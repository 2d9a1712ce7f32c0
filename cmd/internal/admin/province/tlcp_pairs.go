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
	TLCPCAFile     = "tlcp-ca.pem"
	tlcpCAKeyFile  = "keys/tlcp-ca.pem" // can be kept offline
	issuedPairsDir = "tlcp-issued"      // a copy of each pair, named by the digest of its signing certificate
)

// A CertPairSpec describes the certificates of a client, or of a server other than a node.
type CertPairSpec struct {
	File      string
	Name      string            // common name
	Hosts     []string          // a server's host names; empty for a client
	Protector keyfile.Protector // protects the pair's keys
	// Request, if set, contains the public keys of an owner who keeps the private keys. Protector
	// is then unused.
	Request *tlcpcert.Request
}

// IssuePair writes a pair under the private CA. Without a request, it creates the keys beside the
// file unless they exist, so calling it again renews the pair.
func (t TLCPManager) IssuePair(spec CertPairSpec, protector keyfile.Protector, now time.Time) (tlcpcert.Paths, error) {
	paths := tlcpcert.PathsFor(spec.File, filepath.Join(t.province.dir, TLCPCAFile))
	if spec.Name == "" || spec.File == "" || strings.HasPrefix(spec.Name, tlcpnodes.CommonNamePrefix) {
		return paths, errors.New("a certificate pair requires a file and a name, and the name must not be a node's name")
	}

	if keydir.Exists(spec.File) {
		if _, err := tlcpcert.ReadPair(spec.File); err != nil { // never replace a key or a CA
			return paths, err
		}
	}

	if err := validateHostNames(spec.Hosts); err != nil {
		return paths, err
	}

	if err := t.province.checkProtector(protector); err != nil {
		return paths, err
	}

	ca, err := t.openPrivateCA(protector, now)
	if err != nil {
		return paths, err
	}

	subject := tlcpcert.Subject{Name: spec.Name, Hosts: spec.Hosts, ClientOnly: len(spec.Hosts) == 0}
	if spec.Request == nil {
		return paths, ensureKeysAndCertifyPair(t.province.dir, ca, spec.File, subject, spec.Protector, now)
	}

	if err := t.checkKeyOwner(spec.Name, *spec.Request); err != nil {
		return paths, err
	}

	return paths, certifyPair(t.province.dir, ca, spec.File, subject, *spec.Request, now)
}

// checkKeyOwner refuses a key that belongs to a pair or login with a different name. Anybody can
// copy a public key into a request, and revoking that key would then affect its real owner.
func (t TLCPManager) checkKeyOwner(name string, request tlcpcert.Request) error {
	knownCerts, err := t.knownCertificates()
	for _, c := range knownCerts {
		owner := tlcpnodes.CommonNameOf(c)
		if owner != name && (request.SignKey.Equal(c.SM2Key()) || request.EncryptKey.Equal(c.SM2Key())) {
			return fmt.Errorf("a key in the request already belongs to the certificate pair of %q", owner)
		}
	}

	return err
}

// WritePairRequest writes the request for the pair in x.pem to x-request.pem, and returns that
// path. It creates the keys beside the pair unless they exist. It needs no key directory.
func WritePairRequest(
	file, name string,
	protector keyfile.Protector,
) (path string, request tlcpcert.Request, err error) {
	if name == "" || file == "" {
		return "", request, errors.New("a certificate request must have a file and a name")
	}

	signKey, encryptKey, err := loadOrCreatePairKeys(file, protector)
	if err != nil {
		return "", request, err
	}

	text, err := tlcpcert.MakeRequest(name, signKey, encryptKey.Public())
	if err != nil {
		return "", request, err
	}

	path = strings.TrimSuffix(file, ".pem") + "-request.pem"
	keys := tlcpcert.Request{SignKey: signKey.Public(), EncryptKey: encryptKey.Public()}
	return path, keys, keydir.WriteFile(path, text)
}

// openPrivateCA opens the CA of TLCPCAFile, and creates it if that file is missing.
func (t TLCPManager) openPrivateCA(protector keyfile.Protector, now time.Time) (*tlcpcert.CA, error) {
	file := filepath.Join(t.province.dir, TLCPCAFile)
	keyFile := filepath.Join(t.province.dir, tlcpCAKeyFile)
	if !keydir.Exists(file) {
		key, err := loadOrCreateKey(keyFile, keyclient.RoleCA, protector)
		if err != nil {
			return nil, err
		}

		ca, err := tlcpcert.NewCA(tlcpnodes.PrivateCAPrefix+string(t.province.Code), key, now)
		if err != nil {
			return nil, err
		}

		return ca, keydir.WriteFile(file, ca.PEM())
	}

	certificates, err := tlcpcert.ReadCertificates(file)
	if err != nil {
		return nil, err
	}

	key, err := keyfile.LoadSM2(keyFile, protector)
	if err != nil {
		return nil, err
	}

	for _, c := range certificates {
		if c.CanonicalKeyID() == key.Public().ID() {
			return &tlcpcert.CA{Key: key, Certificate: c}, nil
		}
	}

	return nil, fmt.Errorf("opening a CA of the province: no certificate in %s matches the key in %s",
		TLCPCAFile, tlcpCAKeyFile)
}

func ensureKeysAndCertifyPair(
	keyDir string,
	ca *tlcpcert.CA,
	file string,
	subject tlcpcert.Subject,
	protector keyfile.Protector,
	now time.Time,
) error {
	signKey, encryptKey, err := loadOrCreatePairKeys(file, protector)
	if err != nil {
		return err
	}

	return certifyPair(
		keyDir,
		ca,
		file,
		subject,
		tlcpcert.Request{SignKey: signKey.Public(), EncryptKey: encryptKey.Public()},
		now,
	)
}

// loadOrCreatePairKeys opens the keys beside the file of a pair, and creates the missing ones.
func loadOrCreatePairKeys(
	file string,
	protector keyfile.Protector,
) (signKey, encryptKey *sm2sig.PrivateKey, err error) {
	paths := tlcpcert.PathsFor(file, "")
	signKey, err = loadOrCreateKey(paths.SignKey, keyclient.RoleTLCPSign, protector)
	if err != nil {
		return signKey, encryptKey, err
	}

	encryptKey, err = loadOrCreateKey(paths.EncryptKey, keyclient.RoleTLCPEncrypt, protector)
	return signKey, encryptKey, err
}

func certifyPair(
	keyDir string,
	ca *tlcpcert.CA,
	file string,
	subject tlcpcert.Subject,
	publicKeys tlcpcert.Request,
	now time.Time,
) error {
	if err := checkNotRevoked(keyDir, file, publicKeys.SignKey.ID(), publicKeys.EncryptKey.ID()); err != nil {
		return err
	}

	pairPEM, err := ca.IssuePair(subject, publicKeys.SignKey, publicKeys.EncryptKey, now)
	if err != nil {
		return err
	}

	if err := archivePair(keyDir, pairPEM); err != nil {
		return err
	}

	return keydir.WriteFile(file, pairPEM)
}

func loadOrCreateKey(path string, role keyclient.Role, protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	if keydir.Exists(path) {
		return keyfile.LoadSM2(path, protector)
	}

	return keydir.CreateKeyFile(path, role, protector)
}
