package clustertls

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/base/reload"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

const maxFileBytes = 64 << 10

// Config identifies a node and its files. All fields except FileVerifier are required.
type Config struct {
	Province        trust.Province
	NodeID          string
	CertificateFile string // PEM file: the node's certificate and any intermediates
	KeyFile         string // encrypted PEM file, mode 0600
	CAFile          string // PEM file: one certificate, or several while the CA is being replaced
	Protector       keyfile.Protector
	FileVerifier    *signedfile.Verifier // checks CAFile each time it is read
	Logger          *slog.Logger
}

// A Reloader provides a node's credentials and reloads them when the files change. While the new
// files are inconsistent, the old credentials stay in use and the error is logged. It is safe for
// concurrent use.
type Reloader struct {
	cfg Config

	mu          sync.Mutex
	watch       *reload.FileWatcher
	retryAt     time.Time // when to read unchanged files again, because the key server was unavailable
	certificate *tls.Certificate
	caCerts     []*x509.Certificate
	roots       *x509.CertPool
}

var _ transport.Credentials = (*Reloader)(nil)

// Open loads the files. An expired certificate is only logged: other nodes reject it, but its
// replacement is used without a restart.
func Open(cfg Config) (*Reloader, error) {
	f := &Reloader{cfg: cfg, watch: reload.NewFileWatcher(cfg.CertificateFile, cfg.KeyFile, cfg.CAFile)}
	_, err := f.watch.Changed()
	if err != nil {
		return nil, fmt.Errorf("opening the certificate of node %s: %w", cfg.NodeID, err)
	}

	if err := f.load(); err != nil {
		return nil, fmt.Errorf("opening the certificate of node %s: %w", cfg.NodeID, err)
	}

	if validityErr := f.checkValidityLocked(); validityErr != nil {
		cfg.Logger.Error("the other nodes reject this node's certificate; a new one is loaded without a restart",
			"error", validityErr)
	}

	return f, nil
}

// CheckValidity returns an error if the certificate in use has expired or is not yet valid.
func (r *Reloader) CheckValidity() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.checkValidityLocked()
}

func (r *Reloader) checkValidityLocked() error {
	leaf := r.certificate.Leaf
	now := time.Now()
	if nearestValidTime(leaf, now).Equal(now) {
		return nil
	}

	return fmt.Errorf("the certificate in %s is valid from %s to %s, but the current time is %s; `hutong province key rotate certificates` issues a new one",
		r.cfg.CertificateFile, leaf.NotBefore.UTC().Format(time.RFC3339), leaf.NotAfter.UTC().Format(time.RFC3339),
		now.UTC().Format(time.RFC3339))
}

// nearestValidTime clamps now to the validity period of c.
func nearestValidTime(c *x509.Certificate, now time.Time) time.Time {
	if now.Before(c.NotBefore) {
		return c.NotBefore
	}

	if now.After(c.NotAfter) {
		return c.NotAfter
	}

	return now
}

// Current implements transport.Credentials.
func (r *Reloader) Current() (*tls.Certificate, *x509.CertPool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.reloadIfChanged()
	return r.certificate, r.roots, nil
}

// ExpiresAt returns when the certificate in use expires.
func (r *Reloader) ExpiresAt() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.reloadIfChanged()
	return r.certificate.Leaf.NotAfter
}

// Deadlines returns the expiry of the certificate in use and of the CA.
func (r *Reloader) Deadlines() []expiry.Deadline {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.reloadIfChanged()
	deadlines := []expiry.Deadline{
		r.newDeadline(expiry.KindClusterCertificate, r.certificate.Leaf,
			"certificate of "+r.cfg.NodeID+" in its cluster",
			"`hutong province key rotate certificates` issues new ones, which nodes load without a restart"),
	}

	// Only the CA that expires last matters: the others are being replaced.
	longestLivedCA := slices.MaxFunc(
		r.caCerts,
		func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) },
	)
	return append(
		deadlines,
		r.newDeadline(expiry.KindClusterCA, longestLivedCA, "CA of the cluster",
			"docs/reference/nodes.md describes how to replace it"),
	)
}

func (r *Reloader) newDeadline(kind expiry.Kind, c *x509.Certificate, name, remedy string) expiry.Deadline {
	return expiry.Deadline{
		Kind:      kind,
		Province:  r.cfg.Province,
		Name:      name,
		NotBefore: trust.TimeOf(c.NotBefore),
		ExpiresAt: trust.TimeOf(c.NotAfter),
		Remedy:    remedy,
	}
}

// reloadIfChanged reloads the files once per change. The caller holds mu.
func (r *Reloader) reloadIfChanged() {
	changed, err := r.watch.Changed()
	if !changed && (r.retryAt.IsZero() || time.Now().Before(r.retryAt)) {
		return
	}

	if err == nil {
		err = r.load()
	}

	if err != nil {
		if changed {
			r.cfg.Logger.Error("cannot use the new cluster certificate; the old one stays in use",
				"error", err)
		}
	} else {
		r.cfg.Logger.Info("the cluster certificate was renewed", "until", r.certificate.Leaf.NotAfter)
	}

	r.retryAt = time.Time{}
	if errors.Is(err, sm2sig.ErrUnavailable) {
		r.retryAt = time.Now().Add(time.Minute)
	}
}

// load loads the files if they are consistent. The caller holds mu or has exclusive access.
func (r *Reloader) load() error {
	chain, err := readCertificates(r.cfg.CertificateFile, nil)
	if err != nil {
		return err
	}

	caCerts, err := readCertificates(r.cfg.CAFile, r.cfg.FileVerifier)
	if err != nil {
		return err
	}

	key, err := keyfile.LoadECDSA(r.cfg.KeyFile, r.cfg.Protector)
	if err != nil {
		return err
	}

	leaf := chain[0]
	if publicKey, ok := leaf.PublicKey.(*ecdsa.PublicKey); !ok || !publicKey.Equal(key.Public()) {
		return fmt.Errorf("the certificate in %s does not match the key in %s", r.cfg.CertificateFile, r.cfg.KeyFile)
	}

	wantURI := transport.NodeURI(r.cfg.Province, r.cfg.NodeID)
	if len(leaf.URIs) != 1 || *leaf.URIs[0] != *wantURI {
		return fmt.Errorf("node mismatch: the certificate in %s is for %v, expected %s",
			r.cfg.CertificateFile, leaf.URIs, wantURI)
	}

	roots := x509.NewCertPool()
	for _, c := range caCerts {
		roots.AddCert(c)
	}

	now := time.Now()
	if err := checkChain(chain, roots, nearestValidTime(leaf, now)); err != nil {
		return fmt.Errorf("the certificate in %s does not chain to the CA in %s: %w",
			r.cfg.CertificateFile, r.cfg.CAFile, err)
	}

	if r.certificate != nil && r.checkValidityLocked() == nil && !nearestValidTime(leaf, now).Equal(now) {
		return fmt.Errorf("the certificate in %s is not currently valid: its validity period is %s to %s",
			r.cfg.CertificateFile, leaf.NotBefore, leaf.NotAfter)
	}

	tlsCertificate := &tls.Certificate{PrivateKey: key, Leaf: leaf}
	for _, c := range chain {
		tlsCertificate.Certificate = append(tlsCertificate.Certificate, c.Raw)
	}

	r.certificate = tlsCertificate
	r.caCerts = caCerts
	r.roots = roots
	return nil
}

func checkChain(chain []*x509.Certificate, roots *x509.CertPool, verifyAt time.Time) error {
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}

	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots:         roots,
		Intermediates: intermediates,
		CurrentTime:   verifyAt,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
	return err
}

func readCertificates(path string, fileVerifier *signedfile.Verifier) ([]*x509.Certificate, error) {
	data, err := userfile.Read(path, maxFileBytes)
	if err != nil {
		return nil, err
	}

	if err := fileVerifier.CheckCoveredFile(path, data); err != nil {
		return nil, err
	}

	certificates, err := ParseCertificates(charset.DecodeBOM(data))
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}

	return certificates, nil
}
