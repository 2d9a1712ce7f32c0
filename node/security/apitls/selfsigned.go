package apitls

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"time"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

// selfSignedLifetime stays below the 825 days that Apple's systems accept.
const selfSignedLifetime = 2 * 365 * 24 * time.Hour

// Missing reports whether neither file exists.
func (c Config) Missing() bool {
	_, certificate := os.Lstat(c.Certificate)
	_, key := os.Lstat(c.Key)
	return errors.Is(certificate, fs.ErrNotExist) && errors.Is(key, fs.ErrNotExist)
}

// Create writes a P-256 key and a self-signed certificate for hosts, which are DNS names or IP addresses. It fails if either file exists.
// The certificate is not a CA, so a desk that trusts it trusts it only for these hosts.
func Create(cfg Config, hosts []string) error {
	if !cfg.Missing() {
		return fmt.Errorf("creating %s and %s: %w", cfg.Certificate, cfg.Key, fs.ErrExist)
	}
	certificate, key, err := selfSign(hosts, time.Now())
	if err != nil {
		return fmt.Errorf("creating a self-signed certificate: %w", err)
	}
	if err := keyfile.SaveSecret(cfg.Key, key, cfg.Guard); err != nil {
		return err
	}
	err = atomicfile.Replace(cfg.Certificate, certificate, func(path string) error {
		written, err := os.ReadFile(path)
		if err == nil {
			_, err = tls.X509KeyPair(written, key)
		}
		return err
	})
	if err != nil {
		return errors.Join(err, os.Remove(cfg.Key)) // a lone key would block the next attempt
	}
	return nil
}

func selfSign(hosts []string, now time.Time) (certificatePEM, keyPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Hutong node " + rand.Text()[:8]}, NotBefore: now.Add(-time.Hour), NotAfter: now.Add(selfSignedLifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), nil
}
