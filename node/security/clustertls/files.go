package clustertls

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/base/reload"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const maxBytes = 64 << 10

// Config identifies a node and its files. All fields but Signed are required.
type Config struct {
	Province    trust.Province
	Node        string // id in the cluster
	Certificate string // PEM file: the node's certificate and any intermediates
	Key         string // encrypted PEM file, mode 0600
	CA          string // PEM file: one certificate, or several while the CA is being replaced
	Protector   keyfile.Protector
	Signed      *signedfile.Verifier // checks CA at each reading
	Logger      *slog.Logger
}

// Files provides a node's credentials and reloads them when the files change. While the new files
// are inconsistent, the old credentials stay in use and the error is logged. It is safe for
// concurrent use.
type Files struct {
	cfg Config

	mu          sync.Mutex
	watch       *reload.Watch
	retry       time.Time // when to read unchanged files again, because the key server was unavailable
	certificate *tls.Certificate
	authorities []*x509.Certificate
	roots       *x509.CertPool
}

var _ transport.Credentials = (*Files)(nil)

// Open loads the files. An expired certificate is only logged: other nodes reject it, but its
// replacement is used without a restart.
func Open(cfg Config) (*Files, error) {
	f := &Files{cfg: cfg, watch: reload.NewWatch(cfg.Certificate, cfg.Key, cfg.CA)}
	_, err := f.watch.Changed()
	if err == nil {
		err = f.read()
	}

	if err != nil {
		return nil, fmt.Errorf("opening the certificate of node %s: %w", cfg.Node, err)
	}

	if ended := f.checkValidity(); ended != nil {
		cfg.Logger.Error("the other nodes reject this node's certificate; a new one is loaded without a restart",
			"error", ended)
	}

	return f, nil
}

// CheckValidity returns an error if the certificate in use has expired or is not yet valid.
func (f *Files) CheckValidity() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.checkValidity()
}

func (f *Files) checkValidity() error {
	leaf := f.certificate.Leaf
	now := time.Now()
	if nearestValidTime(leaf, now).Equal(now) {
		return nil
	}

	return fmt.Errorf(
		"the certificate in %s is valid from %s to %s, and now it is %s; `hutong province key rotate certificates` issues a new one",
		f.cfg.Certificate,
		leaf.NotBefore.UTC().Format(time.RFC3339),
		leaf.NotAfter.UTC().Format(time.RFC3339),
		now.UTC().Format(time.RFC3339),
	)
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
func (f *Files) Current() (*tls.Certificate, *x509.CertPool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.refresh()
	return f.certificate, f.roots, nil
}

// Expires returns when the certificate in use expires.
func (f *Files) Expires() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.refresh()
	return f.certificate.Leaf.NotAfter
}

// Deadlines returns the expiry of the certificate in use and of the CA.
func (f *Files) Deadlines() []expiry.Deadline {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.refresh()
	all := []expiry.Deadline{
		f.deadline(expiry.ClusterCertificate, f.certificate.Leaf, "certificate of "+f.cfg.Node+" in its cluster",
			"`hutong province key rotate certificates` issues new ones, which nodes load without a restart"),
	}

	// Only the CA that expires last matters: the others are being replaced.
	last := slices.MaxFunc(f.authorities, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	return append(
		all,
		f.deadline(expiry.ClusterCA, last, "CA of the cluster", "docs/operate/nodes.md describes how to replace it"),
	)
}

func (f *Files) deadline(kind expiry.Kind, c *x509.Certificate, name, remedy string) expiry.Deadline {
	return expiry.Deadline{
		Kind:      kind,
		Province:  f.cfg.Province,
		Name:      name,
		NotBefore: trust.TimeOf(c.NotBefore),
		ExpiresAt: trust.TimeOf(c.NotAfter),
		Remedy:    remedy,
	}
}

// refresh reloads the files once per change. The caller holds mu.
func (f *Files) refresh() {
	changed, err := f.watch.Changed()
	if !changed && (f.retry.IsZero() || time.Now().Before(f.retry)) {
		return
	}

	if err == nil {
		err = f.read()
	}

	if err != nil {
		if changed {
			f.cfg.Logger.Error("the new certificate of the cluster cannot be used; the old one stays in use",
				"error", err)
		}
	} else {
		f.cfg.Logger.Info("the certificate of the cluster was renewed", "until", f.certificate.Leaf.NotAfter)
	}

	f.retry = time.Time{}
	if errors.Is(err, sm2sig.ErrUnavailable) {
		f.retry = time.Now().Add(time.Minute)
	}
}

// read loads the files if they are consistent. The caller holds mu or has exclusive access.
func (f *Files) read() error {
	chain, err := readCertificates(f.cfg.Certificate, nil)
	if err != nil {
		return err
	}

	authorities, err := readCertificates(f.cfg.CA, f.cfg.Signed)
	if err != nil {
		return err
	}

	key, err := keyfile.LoadECDSA(f.cfg.Key, f.cfg.Protector)
	if err != nil {
		return err
	}

	leaf := chain[0]
	if public, ok := leaf.PublicKey.(*ecdsa.PublicKey); !ok || !public.Equal(key.Public()) {
		return fmt.Errorf("the certificate in %s is for another key than the one in %s", f.cfg.Certificate, f.cfg.Key)
	}

	want := transport.NodeURI(f.cfg.Province, f.cfg.Node)
	if len(leaf.URIs) != 1 || *leaf.URIs[0] != *want {
		return fmt.Errorf("the certificate in %s is for %v, want %s", f.cfg.Certificate, leaf.URIs, want)
	}

	roots := x509.NewCertPool()
	for _, c := range authorities {
		roots.AddCert(c)
	}

	now := time.Now()
	if err := checkChain(chain, roots, nearestValidTime(leaf, now)); err != nil {
		return fmt.Errorf("the certificate in %s does not chain to the CA in %s: %w", f.cfg.Certificate, f.cfg.CA, err)
	}

	if f.certificate != nil && f.checkValidity() == nil && !nearestValidTime(leaf, now).Equal(now) {
		return fmt.Errorf("the certificate in %s is valid from %s to %s only",
			f.cfg.Certificate, leaf.NotBefore, leaf.NotAfter)
	}

	served := &tls.Certificate{PrivateKey: key, Leaf: leaf}
	for _, c := range chain {
		served.Certificate = append(served.Certificate, c.Raw)
	}

	f.certificate = served
	f.authorities = authorities
	f.roots = roots
	return nil
}

func checkChain(chain []*x509.Certificate, roots *x509.CertPool, at time.Time) error {
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}

	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots:         roots,
		Intermediates: between,
		CurrentTime:   at,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
	return err
}

func readCertificates(path string, signed *signedfile.Verifier) ([]*x509.Certificate, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	data, err := io.ReadAll(io.LimitReader(file, maxBytes+1))
	if err != nil {
		return nil, err
	}

	if len(data) > maxBytes {
		return nil, fmt.Errorf("reading %s: over %d bytes", path, maxBytes)
	}

	if err := signed.CheckCovered(path, data); err != nil {
		return nil, err
	}

	all, err := Parse(data)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}

	return all, nil
}
