// Package tlcpcert issues, loads and reloads the certificates for TLCP (GB/T 38636). In TLCP each
// party has a pair of SM2 certificates, one for signing and one for encryption.
//
// An Authority is a private CA that issues pairs. Files loads a pair, its keys and the trusted CAs, and
// turns them into the configuration of package tlcp. Changed files take effect without a restart; if
// they are inconsistent, for example halfway through a renewal, the previous ones stay in use.
//
// Revocation uses no CRL. The file of trusted CAs lists the revoked keys instead; see Trusted.
package tlcpcert

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/base/reload"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Paths names the files of one side. Either the pair with its keys or the CA may be empty.
type Paths struct {
	// PEM: the signing certificate, the encryption certificate, any intermediates
	Certificate string `yaml:"certificate,omitempty"`
	SignKey     string `yaml:"signKey,omitempty"`
	EncryptKey  string `yaml:"encryptKey,omitempty"`
	CA          string `yaml:"ca,omitempty"` // PEM: the CAs of the other side, and revoked keys

	// For peers that read the standard differently: see tlcp.Config.
	OneClientCertificate bool `yaml:"oneClientCertificate,omitempty"`
	SignMessages         bool `yaml:"signMessages,omitempty"`
}

// Beside returns the paths for the pair in x.pem, whose keys are x-sign-key.pem and
// x-encrypt-key.pem. Either argument may be empty.
func Beside(certificate, ca string) Paths {
	if certificate == "" {
		return Paths{CA: ca}
	}

	stem := strings.TrimSuffix(certificate, ".pem")
	return Paths{
		Certificate: certificate,
		SignKey:     stem + "-sign-key.pem",
		EncryptKey:  stem + "-encrypt-key.pem",
		CA:          ca,
	}
}

// Files returns the fields that name a file. p may be nil.
func (p *Paths) Files() []*string {
	if p == nil {
		return nil
	}

	return slices.DeleteFunc([]*string{&p.Certificate, &p.SignKey, &p.EncryptKey, &p.CA}, func(path *string) bool {
		return *path == ""
	})
}

// Config configures Files.
type Config struct {
	Paths
	Trusted Trusted // in place of the file, if CA is empty
	Setting string  // for messages, such as "tlcp-api"
	LoadKey func(path string) (*sm2sig.PrivateKey, error)
	// Check can refuse a pair, at the start and at each reload. It may be nil.
	Check  func(*tlcp.Identity, *tlcp.Authorities) error
	Signed *signedfile.Verifier // checks CA at each reading; may be nil
	Logger *slog.Logger         // nil discards
}

// Files provides the latest usable content of the files. It is safe for concurrent use.
type Files struct {
	cfg      Config
	turns    *limit.Queue
	content  atomic.Pointer[content]
	throttle reload.Throttle
	watch    *reload.Watch // owned by the check that throttle admits
	waiting  bool          // for the signature of the CA file; likewise
	retry    time.Time     // when to read unchanged files again, because the key server was unavailable; likewise
}

type content struct {
	Trusted
	identity    *tlcp.Identity
	authorities *tlcp.Authorities
}

// Open loads the files. It only logs an expired pair, so that the node starts and can load the
// replacement.
func Open(cfg Config) (*Files, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)).With("setting", cfg.Setting)
	var paths []string
	for _, path := range cfg.Files() {
		paths = append(paths, *path)
	}

	f := &Files{cfg: cfg, turns: limit.NewQueue(maxKeyUses), watch: reload.NewWatch(paths...)}
	_, _ = f.watch.Changed() // load reports a missing file
	if err := f.load(); err != nil {
		return nil, err
	}

	if err := f.CheckValidity(); err != nil {
		cfg.Logger.Error("peers reject the TLCP certificates; new ones are loaded without a restart", "error", err)
	}

	f.throttle.Start()
	return f, nil
}

// Identity returns the pair and its keys, or nil without Paths.Certificate.
func (f *Files) Identity() *tlcp.Identity { return f.current().identity }

// Authorities returns the CAs, or nil without Paths.CA.
func (f *Files) Authorities() *tlcp.Authorities { return f.current().authorities }

// CheckValidity returns an error if the pair in use or one of its intermediates has expired or is
// not yet valid.
func (f *Files) CheckValidity() error { return f.checkValidity(f.current().identity) }

func (f *Files) checkValidity(id *tlcp.Identity) error {
	for _, c := range certificatesOf(id) {
		if !c.InForce(trust.TimeOf(time.Now())) {
			return fmt.Errorf("the certificate in %s is valid from %s to %s only",
				f.cfg.Certificate, c.NotBefore, c.NotAfter)
		}
	}

	return nil
}

// Deadlines returns the expiry of the pair and then of the CA, as far as they are configured.
func (f *Files) Deadlines(own trust.Province) (all []expiry.Deadline) {
	add := func(c *certs.Certificate, name, remedy string) {
		all = append(all, expiry.Deadline{
			Kind:      expiry.TLCPCertificate,
			Province:  own,
			Name:      name,
			NotBefore: c.NotBefore,
			ExpiresAt: c.NotAfter,
			Remedy:    remedy,
		})
	}

	byEnd := func(a, b *certs.Certificate) int { return cmp.Compare(a.NotAfter, b.NotAfter) }
	c := f.current()
	if c.identity != nil {
		add(
			slices.MinFunc(certificatesOf(c.identity), byEnd),
			"certificate pair of "+f.cfg.Setting,
			"`hutong province key rotate certificates` issues new ones, which nodes load without a restart",
		)
	}

	if len(c.Roots) > 0 { // the other CAs are being replaced
		add(
			slices.MaxFunc(c.Roots, byEnd),
			"trusted CA of "+f.cfg.Setting,
			"docs/operate/assessment.md describes how to replace it",
		)
	}

	return all
}

func certificatesOf(id *tlcp.Identity) []*certs.Certificate {
	if id == nil {
		return nil
	}

	return append([]*certs.Certificate{id.SignCert, id.EncryptCert}, id.Chain...)
}

func (f *Files) current() *content {
	f.throttle.Do(f.refresh)
	return f.content.Load()
}

// refresh loads the files if they have changed, if the signature that the CA file lacked has
// arrived, or a minute after the key server failed.
func (f *Files) refresh() {
	changed, _ := f.watch.Changed() // a missing key must not keep load from reading revocations
	due := !f.retry.IsZero() && !time.Now().Before(f.retry)
	if !changed && !due && (!f.waiting || f.unsigned()) {
		return
	}

	f.waiting = f.unsigned()
	f.retry = time.Time{}
	if err := f.load(); err != nil {
		if errors.Is(err, sm2sig.ErrUnavailable) {
			f.retry = time.Now().Add(time.Minute)
		}

		f.cfg.Logger.Error("the new TLCP certificates cannot be used; the old ones stay in use", "error", err)
	} else {
		f.cfg.Logger.Info("loaded new TLCP certificates")
	}
}

func (f *Files) unsigned() bool {
	if f.cfg.CA == "" {
		return false
	}

	_, err := read(f.cfg.CA, f.cfg.Signed)
	return err != nil
}

func (f *Files) load() (err error) {
	old := f.content.Load()
	c := &content{Trusted: f.cfg.Trusted}
	if f.cfg.CA != "" {
		if c.Trusted, err = read(f.cfg.CA, f.cfg.Signed); err != nil {
			return err
		}
	}

	if f.cfg.CA != "" || len(c.Roots) > 0 {
		c.authorities = tlcp.NewAuthorities(c.Roots, c.Revoked...)
	}

	// a fault in the own pair or a slow key server must not keep a thief connected
	if old != nil && len(c.Revoked) > 0 {
		kept := Trusted{old.Roots, slices.Concat(old.Revoked, c.Revoked)}
		f.content.Store(&content{kept, old.identity, tlcp.NewAuthorities(kept.Roots, kept.Revoked...)})
	}

	if f.cfg.Certificate != "" {
		c.identity, err = f.loadIdentity(c.authorities)
	}

	if err == nil && old != nil && f.checkValidity(old.identity) == nil {
		err = f.checkValidity(c.identity)
	}

	if err == nil {
		f.content.Store(c)
	}

	return err
}

func (f *Files) loadIdentity(authorities *tlcp.Authorities) (*tlcp.Identity, error) {
	pair, err := ReadPair(f.cfg.Certificate)
	if err != nil {
		return nil, err
	}

	id := &tlcp.Identity{SignCert: pair.SignCert, EncryptCert: pair.EncryptCert, Chain: pair.Chain}
	if id.SignKey, err = f.cfg.LoadKey(f.cfg.SignKey); err != nil {
		return nil, err
	}

	if id.EncryptKey, err = f.cfg.LoadKey(f.cfg.EncryptKey); err != nil {
		return nil, err
	}

	if err = id.Validate(); err == nil && authorities.IsRevoked(pair) {
		err = tlcp.ErrRevoked
	}

	if err == nil && f.cfg.Check != nil {
		err = f.cfg.Check(id, authorities)
	}

	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", f.cfg.Certificate, err)
	}

	return id, nil
}

// ReadPair parses a file like Paths.Certificate. It verifies nothing.
func ReadPair(path string) (*tlcp.Peer, error) {
	all, err := Read(path)
	if err != nil {
		return nil, err
	}

	if len(all) < 2 {
		return nil, fmt.Errorf("reading %s: want the signing certificate and then the encryption certificate", path)
	}

	return &tlcp.Peer{SignCert: all[0], EncryptCert: all[1], Chain: all[2:]}, nil
}

// Read parses one or more certificates from a PEM file of at most 256 KiB.
func Read(path string) ([]*certs.Certificate, error) {
	t, err := ReadTrusted(path)
	return t.Roots, err
}
