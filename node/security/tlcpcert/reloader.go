// Package tlcpcert issues, loads and reloads the certificates for TLCP (GB/T 38636). In TLCP each
// party has a pair of SM2 certificates, one for signing and one for encryption.
//
// A CA is a private certificate authority that issues pairs. A Reloader loads a pair, its keys and
// the trusted CAs, and turns them into the configuration of package tlcp. Changed files take effect
// without a restart; if they are inconsistent, for example halfway through a renewal, the previous
// ones stay in use.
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

// FilePathFields returns the fields that name a file. p may be nil.
func (p *Paths) FilePathFields() []*string {
	if p == nil {
		return nil
	}

	return slices.DeleteFunc([]*string{&p.Certificate, &p.SignKey, &p.EncryptKey, &p.CA}, func(path *string) bool {
		return *path == ""
	})
}

// Config configures a Reloader.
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

// A Reloader provides the latest usable content of the TLCP files. It is safe for concurrent use.
type Reloader struct {
	cfg             Config
	keyUseQueue     *limit.FairQueue
	content         atomic.Pointer[fileContent]
	refreshThrottle reload.Throttle
	// watch and the fields below are used only by the refresh call that refreshThrottle lets
	// through.
	watch             *reload.FileWatcher
	awaitsCASignature bool
	retryAt           time.Time // when to read unchanged files again, because the key server was unavailable
}

type fileContent struct {
	TrustStore
	identity *tlcp.Identity
	caPool   *tlcp.CAPool
}

// Open loads the files. It only logs an expired pair, so that the node starts and can load the
// replacement.
func Open(cfg Config) (*Reloader, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)).With("setting", cfg.SettingName)
	var paths []string
	for _, path := range cfg.FilePathFields() {
		paths = append(paths, *path)
	}

	r := &Reloader{
		cfg:         cfg,
		keyUseQueue: limit.NewFairQueue(maxConcurrentKeyUses),
		watch:       reload.NewFileWatcher(paths...),
	}
	_, _ = r.watch.Changed() // load reports a missing file
	if err := r.load(); err != nil {
		return nil, err
	}

	if err := r.CheckValidity(); err != nil {
		cfg.Logger.Error("peers reject the TLCP certificates; new ones are loaded without a restart", "error", err)
	}

	r.refreshThrottle.Start()
	return r, nil
}

// Identity returns the pair and its keys, or nil without Paths.Certificate.
func (r *Reloader) Identity() *tlcp.Identity { return r.currentContent().identity }

// CAPool returns the CAs, or nil without Paths.CA.
func (r *Reloader) CAPool() *tlcp.CAPool { return r.currentContent().caPool }

// CheckValidity returns an error if the pair in use or one of its intermediates has expired or is
// not yet valid.
func (r *Reloader) CheckValidity() error { return r.checkValidity(r.currentContent().identity) }

func (r *Reloader) checkValidity(id *tlcp.Identity) error {
	for _, c := range certificatesOf(id) {
		if !c.InForce(trust.TimeOf(time.Now())) {
			return fmt.Errorf("the certificate in %s is not currently valid: its validity period is %s to %s",
				r.cfg.Certificate, c.NotBefore, c.NotAfter)
		}
	}

	return nil
}

// Deadlines returns the expiry of the pair and then of the CA, omitting either if it is not
// configured.
func (r *Reloader) Deadlines(localProvince trust.Province) (deadlines []expiry.Deadline) {
	addDeadline := func(c *certs.Certificate, name, remedy string) {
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
	content := r.currentContent()
	if content.identity != nil {
		addDeadline(slices.MinFunc(certificatesOf(content.identity), byExpiry),
			"certificate pair of "+r.cfg.SettingName,
			"`hutong province key rotate certificates` issues new ones, which nodes load without a restart")
	}

	if len(content.Roots) > 0 { // only the CA that expires last matters: the others are being replaced
		addDeadline(slices.MaxFunc(content.Roots, byExpiry), "trusted CA of "+r.cfg.SettingName,
			"docs/reference/assessment.md describes how to replace it")
	}

	return deadlines
}

func certificatesOf(id *tlcp.Identity) []*certs.Certificate {
	if id == nil {
		return nil
	}

	return append([]*certs.Certificate{id.SignCert, id.EncryptCert}, id.Chain...)
}

func (r *Reloader) currentContent() *fileContent {
	r.refreshThrottle.Do(r.refresh)
	return r.content.Load()
}

// refresh loads the files if they have changed, if the CA file's missing signature has arrived, or
// a minute after the key server failed.
func (r *Reloader) refresh() {
	changed, _ := r.watch.Changed() // a missing key must not keep load from reading revocations
	isRetryDue := !r.retryAt.IsZero() && !time.Now().Before(r.retryAt)
	isReloadDue := changed || isRetryDue
	if !isReloadDue && (!r.awaitsCASignature || r.isCAFileUnusable()) {
		return
	}

	r.awaitsCASignature = r.isCAFileUnusable()
	r.retryAt = time.Time{}
	if err := r.load(); err != nil {
		if errors.Is(err, sm2sig.ErrUnavailable) {
			r.retryAt = time.Now().Add(time.Minute)
		}

		r.cfg.Logger.Error("cannot use the new TLCP certificates; the old ones stay in use", "error", err)
	} else {
		r.cfg.Logger.Info("loaded new TLCP certificates")
	}
}

func (r *Reloader) isCAFileUnusable() bool {
	if r.cfg.CA == "" {
		return false
	}

	_, err := readVerifiedTrustStore(r.cfg.CA, r.cfg.FileVerifier)
	return err != nil
}

func (r *Reloader) load() (err error) {
	oldContent := r.content.Load()
	newContent := &fileContent{TrustStore: r.cfg.TrustStore}
	if r.cfg.CA != "" {
		if newContent.TrustStore, err = readVerifiedTrustStore(r.cfg.CA, r.cfg.FileVerifier); err != nil {
			return err
		}
	}

	if r.cfg.CA != "" || len(newContent.Roots) > 0 {
		newContent.caPool = tlcp.NewCAPool(newContent.Roots, newContent.RevokedKeys...)
	}

	// Apply revocations first, so that a problem with the local pair or a slow key server cannot
	// keep an attacker connected.
	if oldContent != nil && len(newContent.RevokedKeys) > 0 {
		interimStore := TrustStore{oldContent.Roots, slices.Concat(oldContent.RevokedKeys, newContent.RevokedKeys)}
		r.content.Store(
			&fileContent{
				interimStore,
				oldContent.identity,
				tlcp.NewCAPool(interimStore.Roots, interimStore.RevokedKeys...),
			},
		)
	}

	if r.cfg.Certificate != "" {
		newContent.identity, err = r.loadIdentity(newContent.caPool)
	}

	if err == nil && oldContent != nil && r.checkValidity(oldContent.identity) == nil {
		err = r.checkValidity(newContent.identity)
	}

	if err == nil {
		r.content.Store(newContent)
	}

	return err
}

func (r *Reloader) loadIdentity(caPool *tlcp.CAPool) (*tlcp.Identity, error) {
	pair, err := ReadPair(r.cfg.Certificate)
	if err != nil {
		return nil, err
	}

	id := &tlcp.Identity{SignCert: pair.SignCert, EncryptCert: pair.EncryptCert, Chain: pair.Chain}
	if id.SignKey, err = r.cfg.LoadKey(r.cfg.SignKey); err != nil {
		return nil, err
	}

	if id.EncryptKey, err = r.cfg.LoadKey(r.cfg.EncryptKey); err != nil {
		return nil, err
	}

	if err = id.Validate(); err == nil && caPool.IsRevoked(pair) {
		err = tlcp.ErrRevoked
	}

	if err == nil && r.cfg.CheckPair != nil {
		err = r.cfg.CheckPair(id, caPool)
	}

	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", r.cfg.Certificate, err)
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
		return nil, fmt.Errorf("reading %s: expected the signing certificate followed by the encryption certificate",
			path)
	}

	return &tlcp.Peer{SignCert: certificates[0], EncryptCert: certificates[1], Chain: certificates[2:]}, nil
}

// ReadCertificates parses one or more certificates from a PEM file of at most 256 KiB.
func ReadCertificates(path string) ([]*certs.Certificate, error) {
	store, err := ReadTrustStore(path)
	return store.Roots, err
}
