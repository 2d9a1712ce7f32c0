// Package apitls provides the certificate and key with which a node serves HTTPS.
//
// It reloads the two files when they change, so a renewal needs no restart, and it keeps the last
// usable pair if the new files are inconsistent. An expired certificate does not prevent the start,
// because the node must still vote in its Raft cluster. Only the algorithms of crypto/tls are
// supported; for SM2 certificates see package tlcpcert.
package apitls

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/base/reload"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// Config names the files.
type Config struct {
	Certificate string // PEM: the leaf, then its intermediates
	Key         string // PEM in a keyfile.Secret
	Protector   keyfile.Protector
	Logger      *slog.Logger
}

// Files holds the latest usable pair of certificate and key. It is safe for concurrent use.
type Files struct {
	cfg      Config
	key      *keyfile.Secret
	pair     atomic.Pointer[tls.Certificate]
	throttle reload.Throttle
}

// Open reads the files. It accepts an expired certificate, so that the node still starts and votes
// in its cluster.
func Open(cfg Config) (*Files, error) {
	f := &Files{cfg: cfg, key: keyfile.NewSecret(cfg.Key, cfg.Protector)}
	if err := f.load(); err != nil {
		return nil, err
	}

	f.throttle.Start()
	return f, nil
}

// ServerConfig returns a configuration for TLS 1.2 and later that uses the latest certificate for
// each handshake. It does not offer HTTP/2, because the API's limits assume one request per
// connection at a time.
func (f *Files) ServerConfig() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return f.current(), nil },
	}
}

// Deadline returns the expiry of the certificate in use.
func (f *Files) Deadline(own trust.Province) expiry.Deadline {
	leaf := f.current().Leaf
	return expiry.Deadline{
		Kind:      expiry.APICertificate,
		Province:  own,
		Name:      "HTTPS certificate",
		NotBefore: trust.TimeOf(leaf.NotBefore),
		ExpiresAt: trust.TimeOf(leaf.NotAfter),
		Remedy:    "replace https.pem and https-key.pem, which the node loads without a restart",
	}
}

func (f *Files) current() *tls.Certificate {
	f.throttle.Do(func() {
		if err := f.load(); err != nil {
			f.cfg.Logger.Error("https.pem or its key is unusable; the previous certificate stays in use", "error", err)
		}
	})

	return f.pair.Load()
}

func (f *Files) load() error {
	chain, err := os.ReadFile(f.cfg.Certificate)
	if err != nil {
		return err
	}

	key, err := f.key.Load()
	if err != nil {
		return err
	}

	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return fmt.Errorf("reading %s and %s: %w", f.cfg.Certificate, f.cfg.Key, err)
	}

	old := f.pair.Load()
	leaf := pair.Leaf
	if old != nil && inForce(old.Leaf) && !inForce(leaf) {
		return fmt.Errorf("reading %s: it is valid only from %s to %s",
			f.cfg.Certificate, leaf.NotBefore, leaf.NotAfter)
	}

	if old == nil || !old.Leaf.Equal(leaf) {
		f.cfg.Logger.Info("loaded the HTTPS certificate",
			"sha256", fmt.Sprintf("%x", sha256.Sum256(leaf.Raw)), "expires", leaf.NotAfter)
	}

	f.pair.Store(&pair)
	return nil
}

func inForce(c *x509.Certificate) bool {
	now := time.Now()
	return !now.Before(c.NotBefore) && !now.After(c.NotAfter)
}
