package tlcp

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/emmansun/gmsm/smx509"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// maxCertificates bounds a Certificate message, and with it the signature checks that an
// unauthenticated peer can cause.
const maxCertificates = 1 + certs.MaxPathLength

// Extended key usages of RFC 5280, 4.2.1.12.
const (
	oidServerAuth = "1.3.6.1.5.5.7.3.1"
	oidClientAuth = "1.3.6.1.5.5.7.3.2"
	oidAnyPurpose = "2.5.29.37.0"
)

// An Identity holds the certificates and keys of one side.
type Identity struct {
	SignCert, EncryptCert *certs.Certificate
	Chain                 []*certs.Certificate // intermediate CAs
	SignKey, EncryptKey   *sm2sig.PrivateKey
}

// Validate returns an error unless the certificates form a pair and the keys match them.
func (id *Identity) Validate() error {
	if err := checkCertificatePair(id.SignCert, id.EncryptCert); err != nil {
		return err
	}

	if id.SignKey == nil || !id.SignKey.Public().Equal(id.SignCert.SM2Key()) ||
		id.EncryptKey == nil || !id.EncryptKey.Public().Equal(id.EncryptCert.SM2Key()) {
		return errors.New("the TLCP keys do not match the certificates")
	}

	return nil
}

// A Peer holds the certificates that the other side sent.
type Peer struct {
	SignCert, EncryptCert *certs.Certificate   // with Config.OneClientCertificate, a client's EncryptCert may be nil
	Chain                 []*certs.Certificate // as sent; they need not be part of the verified path
}

// Leaves returns SignCert and, if it is present, EncryptCert.
func (p *Peer) Leaves() []*certs.Certificate {
	if p.EncryptCert == nil {
		return []*certs.Certificate{p.SignCert}
	}

	return []*certs.Certificate{p.SignCert, p.EncryptCert}
}

// VerifyHostname returns an error unless an alternative name of the signing certificate matches
// host, a DNS name or an IP address.
func (p *Peer) VerifyHostname(host string) error {
	cert, err := smx509.ParseCertificate(p.SignCert.Raw)
	if err != nil {
		return err
	}

	return cert.VerifyHostname(host)
}

var errIncompletePair = errors.New("TLCP requires both a signing certificate and an encryption certificate")

func checkCertificatePair(signCert, encryptCert *certs.Certificate) error {
	switch {
	case signCert == nil || encryptCert == nil || signCert.IsCA || encryptCert.IsCA:
		return errIncompletePair
	case signCert.SM2Key() == nil || encryptCert.SM2Key() == nil:
		return errors.New("a TLCP certificate has no SM2 key")
	case signCert.KeyUsage&certs.DigitalSignature == 0:
		return errors.New("the first TLCP certificate is not for signing; the two may be swapped")
	case encryptCert.KeyUsage&(certs.KeyEncipherment|certs.DataEncipherment|certs.KeyAgreement) == 0:
		return errors.New("the second TLCP certificate is not for encryption")
	case signCert.SM2Key().Equal(encryptCert.SM2Key()):
		return errors.New("the two TLCP certificates must not have the same key")
	case !haveSameOwner(signCert, encryptCert):
		return ErrOwnerMismatch
	}

	return nil
}

// A CAPool is a set of trusted CAs and of revoked keys. It caches the valid signatures of
// certificates and is safe for concurrent use.
type CAPool struct {
	roots          []*certs.Certificate
	revokedKeys    map[trust.KeyID]bool
	signatureCache certs.SignatureCache
}

// NewCAPool returns a set that trusts roots. The set refuses any certificate pair that has a
// revoked key, no matter who certified that key or how many times.
func NewCAPool(roots []*certs.Certificate, revokedKeys ...trust.KeyID) *CAPool {
	pool := &CAPool{roots: slices.Clone(roots), revokedKeys: make(map[trust.KeyID]bool, len(revokedKeys))}
	for _, key := range revokedKeys {
		pool.revokedKeys[key] = true
	}

	return pool
}

// IsRevoked reports whether a key of p is revoked. The receiver may be nil.
func (a *CAPool) IsRevoked(p *Peer) bool {
	if a == nil {
		return false
	}

	return a.revokedKeys[p.SignCert.CanonicalKeyID()] ||
		(p.EncryptCert != nil && a.revokedKeys[p.EncryptCert.CanonicalKeyID()])
}

var errNoTrustedCA = errors.New("no CA is configured for TLCP peers")

// Verify checks that both certificates of peer chain to a root using only SM2 keys. Each path must
// be in force at verifyAt, and its extended key usages must allow the peer's role as a server or a
// client. Verify returns ErrRevoked for a revoked key. It does not read CRLs.
func (a *CAPool) Verify(peer *Peer, peerIsServer bool, verifyAt time.Time) error {
	if a == nil {
		return errNoTrustedCA
	}

	if a.IsRevoked(peer) {
		return ErrRevoked
	}

	purpose := oidClientAuth
	if peerIsServer {
		purpose = oidServerAuth
	}

	isNotSM2 := func(c *certs.Certificate) bool { return c.SM2Key() == nil }
	pathPool := a.signatureCache.NewPool(a.roots, slices.DeleteFunc(slices.Clone(peer.Chain), isNotSM2))
	for _, leaf := range peer.Leaves() {
		path, err := pathPool.FindPath(leaf, certs.PathOptions{InForceAt: trust.TimeOf(verifyAt)}, nil)
		if err != nil {
			return fmt.Errorf("verifying a TLCP certificate: %w", err)
		}

		for _, c := range path {
			if isNotSM2(c) {
				return errors.New("a TLCP certificate has no SM2 key")
			}

			if c.ExtendedKeyUsagePresent &&
				!slices.Contains(c.ExtendedKeyUsage, purpose) &&
				!slices.Contains(c.ExtendedKeyUsage, oidAnyPurpose) {
				return fmt.Errorf("verifying a TLCP certificate: %w", certs.ErrExtendedUsage)
			}
		}
	}

	return nil
}

// parsePeer parses the certificates of a Certificate message and checks that they form a pair. With
// allowSignCertOnly, it also accepts a signing certificate with nothing but CAs after it.
func parsePeer(rawCerts [][]byte, allowSignCertOnly bool) (*Peer, error) {
	if len(rawCerts) == 0 {
		return nil, errIncompletePair
	}

	certificates := make([]*certs.Certificate, len(rawCerts))
	var err error
	for i, der := range rawCerts {
		if certificates[i], err = certs.Parse(der); err != nil {
			return nil, err
		}
	}

	if !slices.ContainsFunc(certificates[1:], func(c *certs.Certificate) bool { return !c.IsCA }) {
		signCert := certificates[0]
		canSign := !signCert.IsCA && signCert.SM2Key() != nil && signCert.KeyUsage&certs.DigitalSignature != 0
		if !allowSignCertOnly || !canSign {
			return nil, errIncompletePair
		}

		return &Peer{SignCert: certificates[0], Chain: certificates[1:]}, nil
	}

	// Implementations of the older GM/T 0024 send the encryption certificate after the CAs.
	last := len(certificates) - 1
	if certificates[1].IsCA {
		certificates[1], certificates[last] = certificates[last], certificates[1]
	}

	peer := &Peer{SignCert: certificates[0], EncryptCert: certificates[1], Chain: certificates[2:]}
	return peer, checkCertificatePair(peer.SignCert, peer.EncryptCert)
}

// verifyPeer parses and checks the certificates of a Certificate message.
func (h *handshake) verifyPeer(rawCerts [][]byte) (*Peer, error) {
	peer, err := parsePeer(rawCerts, !h.isClient && h.config.OneClientCertificate)
	if err != nil {
		return peer, err
	}

	if h.config.Authorities != nil || h.config.VerifyPeer == nil {
		if err := h.caPool.Verify(peer, h.isClient, h.config.now()); err != nil {
			return peer, err
		}
	}

	if h.isClient && h.config.ServerName != "" {
		if err := peer.VerifyHostname(h.config.ServerName); err != nil {
			return peer, err
		}
	}

	if h.config.VerifyPeer != nil {
		if err := h.config.VerifyPeer(peer); err != nil {
			return peer, err
		}
	}

	return peer, nil
}
