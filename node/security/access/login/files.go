package login

import (
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// KeyFile returns the path of the key file for a certificate. For x.pem, it is x-login-key.pem.
func KeyFile(certPath string) string {
	return strings.TrimSuffix(certPath, ".pem") + "-login-key.pem"
}

// CreateCertificate writes a new key and a self-signed certificate that is valid for the given
// number of days. It never overwrites a file.
func CreateCertificate(path, name string, days int, protector keyfile.Protector) (*certs.Certificate, error) {
	if days < 1 || days > 3660 {
		return nil, fmt.Errorf("validity is %d days, must be between 1 and 3660", days)
	}

	key, err := keydir.CreateKeyFile(KeyFile(path), keyclient.RoleLogin, protector)
	if err != nil {
		return nil, err
	}

	now := time.Now()
	template := certs.Template{
		CommonName: name,
		NotBefore:  trust.TimeOf(now.Add(-time.Hour)),
		NotAfter:   trust.TimeOf(now.AddDate(0, 0, days)),
	}
	der, err := certs.CreateSelfSigned(rand.Reader, template, key)
	if err != nil {
		return nil, errors.Join(err, os.Remove(KeyFile(path)))
	}

	if err := keyfile.WriteNew(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})); err != nil {
		return nil, errors.Join(err, os.Remove(KeyFile(path)))
	}

	return certs.Parse(der)
}

// ReadCertificate returns the first certificate of a file. In a TLCP pair that is the signing
// certificate.
func ReadCertificate(path string) (*certs.Certificate, error) {
	certificates, err := userfile.Parse(path, userfile.MaxSmallBytes, certs.ParseFile)
	if err != nil {
		return nil, err
	}

	return certificates[0], nil
}

// LoadSigner loads a certificate and its key (see KeyFile), and returns a signer for requests to
// one province.
func LoadSigner(path string, audience trust.Province, protector keyfile.Protector) (*api.RequestSigner, error) {
	certificate, err := ReadCertificate(path)
	if err != nil {
		return nil, err
	}

	key, err := keyfile.LoadSM2(KeyFile(path), protector)
	if err != nil {
		return nil, err
	}

	if certificate.CanonicalKeyID() != key.Public().ID() {
		return nil, fmt.Errorf("the key in %s does not match the certificate in %s", KeyFile(path), path)
	}

	return &api.RequestSigner{Certificate: certificate, Key: key, Audience: audience}, nil
}
