// Package apitls provides the certificate and key with which a node serves HTTPS.
//
// It reloads the two files when they change, so a renewal needs no restart, and it keeps the last
// usable pair if the new files are inconsistent. An expired certificate does not prevent startup,
// because the node must still vote in its Raft cluster. Only the algorithms of crypto/tls are
// supported; for SM2 certificates see package tlcpcert.
package apitls

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/base/reload"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// Config names the files.
type Config struct {
	CertFile  string // PEM: the leaf, then its intermediates
	KeyFile   string // PEM in a keyfile.SecretFile
	Protector keyfile.Protector
	Logger    *slog.Logger
}

// A Reloader holds the latest usable pair of certificate and key. It is safe for concurrent use.
type Reloader struct {
	cfg      Config
	keyFile  *keyfile.SecretFile
	keyPair  atomic.Pointer[tls.Certificate]
	throttle reload.Throttle
}

// Open reads the files. It accepts an expired certificate, so that the node still starts and votes
// in its cluster.
func Open(cfg Config) (*Reloader, error) {
	reloader := &Reloader{cfg: cfg, keyFile: keyfile.NewSecretFile(cfg.KeyFile, cfg.Protector)}
	if err := reloader.load(); err != nil {
		return nil, err
	}

	reloader.throttle.Start()
	return reloader, nil
}

// ServerConfig returns a configuration for TLS 1.2 and later that uses the latest certificate for
// each handshake. It does not offer HTTP/2, because the API's limits assume one request per
// connection at a time.
func (r *Reloader) ServerConfig() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return r.currentKeyPair(), nil },
	}
}

// Deadline returns the expiry of the certificate in use.
func (r *Reloader) Deadline(localProvince trust.Province) expiry.Deadline {
	leaf := r.currentKeyPair().Leaf
	return expiry.Deadline{
		Kind:      expiry.KindAPICertificate,
		Province:  localProvince,
		Name:      "HTTPS certificate",
		NotBefore: trust.TimeOf(leaf.NotBefore),
		ExpiresAt: trust.TimeOf(leaf.NotAfter),
		Remedy:    "replace https.pem and https-key.pem, which the node loads without a restart",
	}
}

func (r *Reloader) currentKeyPair() *tls.Certificate {
	r.throttle.Do(func() {
		if err := r.load(); err != nil {
			r.cfg.Logger.Error("https.pem or its key is unusable; the previous certificate stays in use", "error", err)
		}
	})

	return r.keyPair.Load()
}

func (r *Reloader) load() error {
	chain, err := userfile.ReadText(r.cfg.CertFile)
	if err != nil {
		return err
	}

	key, err := r.keyFile.Load()
	if err != nil {
		return err
	}

	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return fmt.Errorf("reading %s and %s: %w", r.cfg.CertFile, r.cfg.KeyFile, err)
	}

	oldPair := r.keyPair.Load()
	leaf := pair.Leaf
	if oldPair != nil && isValidNow(oldPair.Leaf) && !isValidNow(leaf) {
		return fmt.Errorf("reading %s: the certificate is valid only from %s to %s",
			r.cfg.CertFile, leaf.NotBefore, leaf.NotAfter)
	}

	if oldPair == nil || !oldPair.Leaf.Equal(leaf) {
		r.cfg.Logger.Info("loaded the HTTPS certificate",
			"sha256", fmt.Sprintf("%x", sha256.Sum256(leaf.Raw)), "expires", leaf.NotAfter)
	}

	r.keyPair.Store(&pair)
	return nil
}

func isValidNow(c *x509.Certificate) bool {
	now := time.Now()
	return !now.Before(c.NotBefore) && !now.After(c.NotAfter)
}
