// Package tlcpcert issues, loads and reloads the certificates for TLCP (GB/T 38636). In TLCP each
// party has a pair of SM2 certificates, one for signing and one for encryption.
//
// An Authority is a private CA that issues pairs. Files loads a pair, its keys and the trusted CAs, and
// turns them into the configuration of package tlcp. Changed files take effect without a restart; if
// they are inconsistent, for example halfway through a renewal, the previous ones stay in use.
//
// Revocation uses no CRL. The file of trusted CAs lists the revoked keys instead; see TrustStore.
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

	// For peers that interpret the standard differently: see tlcp.Config.
	OneClientCertificate bool `yaml:"oneClientCertificate,omitempty"`
	SignMessages         bool `yaml:"signMessages,omitempty"`
}

// PathsFor returns the paths for the pair in x.pem, whose keys are x-sign-key.pem and
// x-encrypt-key.pem. Either argument may be empty.
func PathsFor(certFile, caFile string) Paths {
	if certFile == "" {
		return Paths{CA: caFile}
	}

	stem := strings.TrimSuffix(certFile, ".pem")
	return Paths{
		Certificate: certFile,
		SignKey:     stem + "-sign-key.pem",
		EncryptKey:  stem + "-encrypt-key.pem",
		CA:          caFile,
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
	TrustStore  TrustStore // used instead of a file if CA is empty
	SettingName string     // for messages, such as "tlcp-api"
	LoadKey     func(path string) (*sm2sig.PrivateKey, error)
	// CheckPair can refuse a pair, at the start and at each reload. It may be nil.
	CheckPair    func(*tlcp.Identity, *tlcp.CAPool) error
	FileVerifier *signedfile.Verifier // checks the CA file each time it is read; may be nil
	Logger       *slog.Logger         // nil discards
}

// Files provides the latest usable content of the files. It is safe for concurrent use.
type Files struct {
	cfg               Config
	keyQueue          *limit.FairQueue
	content           atomic.Pointer[fileContent]
	throttle          reload.Throttle
	watch             *reload.FileWatcher // used only by the refresh call that throttle lets through, as are the fields below
	awaitsCASignature bool
	retryAt           time.Time // when to read unchanged files again, because the key server was unavailable
}

type fileContent struct {
	TrustStore
	identity    *tlcp.Identity
	authorities *tlcp.CAPool
}

// Open loads the files. It only logs an expired pair, so that the node starts and can load the
// replacement.
func Open(cfg Config) (*Files, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)).With("setting", cfg.SettingName)
	var paths []string
	for _, path := range cfg.Files() {
		paths = append(paths, *path)
	}

	f := &Files{cfg: cfg, keyQueue: limit.NewFairQueue(maxConcurrentKeyUses), watch: reload.NewFileWatcher(paths...)}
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
func (f *Files) Identity() *tlcp.Identity { return f.currentContent().identity }

// Authorities returns the CAs, or nil without Paths.CA.
func (f *Files) Authorities() *tlcp.CAPool { return f.currentContent().authorities }

// CheckValidity returns an error if the pair in use or one of its intermediates has expired or is
// not yet valid.
func (f *Files) CheckValidity() error { return f.checkValidity(f.currentContent().identity) }

func (f *Files) checkValidity(id *tlcp.Identity) error {
	for _, c := range certificatesOf(id) {
		if !c.InForce(trust.TimeOf(time.Now())) {
			return fmt.Errorf("the certificate in %s is not currently valid: its validity period is %s to %s",
				f.cfg.Certificate, c.NotBefore, c.NotAfter)
		}
	}

	return nil
}

// Deadlines returns the expiry of the pair and then of the CA, omitting either if it is not
// configured.
func (f *Files) Deadlines(localProvince trust.Province) (deadlines []expiry.Deadline) {
	add := func(c *certs.Certificate, name, remedy string) {
		deadlines = append(deadlines, expiry.Deadline{
			Kind:      expiry.KindTLCPCertificate,
			Province:  localProvince,
			Name:      name,
			NotBefore: c.NotBefore,
			ExpiresAt: c.NotAfter,
			Remedy:    remedy,
		})
	}

	byExpiry := func(a, b *certs.Certificate) int { return cmp.Compare(a.NotAfter, b.NotAfter) }
	content := f.currentContent()
	if content.identity != nil {
		add(
			slices.MinFunc(certificatesOf(content.identity), byExpiry),
			"certificate pair of "+f.cfg.SettingName,
			"`hutong province key rotate certificates` issues new ones, which nodes load without a restart",
		)
	}

	if len(content.Roots) > 0 { // only the CA that expires last matters: the others are being replaced
		add(
			slices.MaxFunc(content.Roots, byExpiry),
			"trusted CA of "+f.cfg.SettingName,
			"docs/operate/assessment.md describes how to replace it",
		)
	}

	return deadlines
}

func certificatesOf(id *tlcp.Identity) []*certs.Certificate {
	if id == nil {
		return nil
	}

	return append([]*certs.Certificate{id.SignCert, id.EncryptCert}, id.Chain...)
}

func (f *Files) currentContent() *fileContent {
	f.throttle.Do(f.refresh)
	return f.content.Load()
}

// refresh loads the files if they have changed, if the CA file's missing signature has arrived, or
// a minute after the key server failed.
func (f *Files) refresh() {
	changed, _ := f.watch.Changed() // a missing key must not keep load from reading revocations
	isRetryDue := !f.retryAt.IsZero() && !time.Now().Before(f.retryAt)
	if !changed && !isRetryDue && (!f.awaitsCASignature || f.isCAFileUnusable()) {
		return
	}

	f.awaitsCASignature = f.isCAFileUnusable()
	f.retryAt = time.Time{}
	if err := f.load(); err != nil {
		if errors.Is(err, sm2sig.ErrUnavailable) {
			f.retryAt = time.Now().Add(time.Minute)
		}

		f.cfg.Logger.Error("cannot use the new TLCP certificates; the old ones stay in use", "error", err)
	} else {
		f.cfg.Logger.Info("loaded new TLCP certificates")
	}
}

func (f *Files) isCAFileUnusable() bool {
	if f.cfg.CA == "" {
		return false
	}

	_, err := readVerifiedTrustStore(f.cfg.CA, f.cfg.FileVerifier)
	return err != nil
}

func (f *Files) load() (err error) {
	oldContent := f.content.Load()
	newContent := &fileContent{TrustStore: f.cfg.TrustStore}
	if f.cfg.CA != "" {
		if newContent.TrustStore, err = readVerifiedTrustStore(f.cfg.CA, f.cfg.FileVerifier); err != nil {
			return err
		}
	}

	if f.cfg.CA != "" || len(newContent.Roots) > 0 {
		newContent.authorities = tlcp.NewCAPool(newContent.Roots, newContent.RevokedKeys...)
	}

	// Apply revocations first, so that a problem with the local pair or a slow key server cannot
	// keep an attacker connected.
	if oldContent != nil && len(newContent.RevokedKeys) > 0 {
		interimStore := TrustStore{oldContent.Roots, slices.Concat(oldContent.RevokedKeys, newContent.RevokedKeys)}
		f.content.Store(
			&fileContent{
				interimStore,
				oldContent.identity,
				tlcp.NewCAPool(interimStore.Roots, interimStore.RevokedKeys...),
			},
		)
	}

	if f.cfg.Certificate != "" {
		newContent.identity, err = f.loadIdentity(newContent.authorities)
	}

	if err == nil && oldContent != nil && f.checkValidity(oldContent.identity) == nil {
		err = f.checkValidity(newContent.identity)
	}

	if err == nil {
		f.content.Store(newContent)
	}

	return err
}

func (f *Files) loadIdentity(authorities *tlcp.CAPool) (*tlcp.Identity, error) {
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

	if err == nil && f.cfg.CheckPair != nil {
		err = f.cfg.CheckPair(id, authorities)
	}

	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", f.cfg.Certificate, err)
	}

	return id, nil
}

// ReadPair parses a file like Paths.Certificate. It verifies nothing.
func ReadPair(path string) (*tlcp.Peer, error) {
	certificates, err := ReadCertificates(path)
	if err != nil {
		return nil, err
	}

	if len(certificates) < 2 {
		return nil, fmt.Errorf(
			"reading %s: expected the signing certificate followed by the encryption certificate",
			path,
		)
	}

	return &tlcp.Peer{SignCert: certificates[0], EncryptCert: certificates[1], Chain: certificates[2:]}, nil
}

// ReadCertificates parses one or more certificates from a PEM file of at most 256 KiB.
func ReadCertificates(path string) ([]*certs.Certificate, error) {
	t, err := ReadTrustStore(path)
	return t.Roots, err
}
