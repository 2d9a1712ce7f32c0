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

// maxCertificates bounds a Certificate message, and with it the signature checks that a stranger
// can cause.
const maxCertificates = 1 + certs.MaxPathLength

// Extended key usages of RFC 5280, 4.2.1.12.
const (
	serverAuth = "1.3.6.1.5.5.7.3.1"
	clientAuth = "1.3.6.1.5.5.7.3.2"
	anyPurpose = "2.5.29.37.0"
)

// An Identity is the certificates and keys of one side.
type Identity struct {
	Sign, Encrypt       *certs.Certificate
	Chain               []*certs.Certificate // intermediate CAs
	SignKey, EncryptKey *sm2sig.PrivateKey
}

// Check returns an error unless the certificates form a pair and the keys match them.
func (id *Identity) Check() error {
	if err := checkPair(id.Sign, id.Encrypt); err != nil {
		return err
	}

	if id.SignKey == nil || !id.SignKey.Public().Equal(id.Sign.SM2Key()) ||
		id.EncryptKey == nil || !id.EncryptKey.Public().Equal(id.Encrypt.SM2Key()) {
		return errors.New("the TLCP keys do not match the certificates")
	}

	return nil
}

// A Peer is the certificates that the other side sent.
type Peer struct {
	Sign, Encrypt *certs.Certificate   // with Config.OneClientCertificate, a client's Encrypt may be nil
	Chain         []*certs.Certificate // as sent; they need not be part of the verified path
}

// Leaves returns Sign and, if there is one, Encrypt.
func (p *Peer) Leaves() []*certs.Certificate {
	if p.Encrypt == nil {
		return []*certs.Certificate{p.Sign}
	}

	return []*certs.Certificate{p.Sign, p.Encrypt}
}

// VerifyHostname returns an error unless an alternative name of the signing certificate matches
// host, a DNS name or an IP address.
func (p *Peer) VerifyHostname(host string) error {
	parsed, err := smx509.ParseCertificate(p.Sign.Raw)
	if err != nil {
		return err
	}

	return parsed.VerifyHostname(host)
}

var errOneCertificate = errors.New("TLCP needs a signing and an encryption certificate")

func checkPair(sign, encrypt *certs.Certificate) error {
	switch {
	case sign == nil || encrypt == nil || sign.IsCA || encrypt.IsCA:
		return errOneCertificate
	case sign.SM2Key() == nil || encrypt.SM2Key() == nil:
		return errors.New("a TLCP certificate has no SM2 key")
	case sign.KeyUsage&certs.DigitalSignature == 0:
		return errors.New("the first TLCP certificate is not for signing; the two may be swapped")
	case encrypt.KeyUsage&(certs.KeyEncipherment|certs.DataEncipherment|certs.KeyAgreement) == 0:
		return errors.New("the second TLCP certificate is not for encryption")
	case sign.SM2Key().Equal(encrypt.SM2Key()):
		return errors.New("the two TLCP certificates have the same key")
	case !oneOwner(sign, encrypt):
		return ErrTwoOwners
	}

	return nil
}

// Authorities is a set of trusted CAs and of revoked keys. It caches the valid signatures of
// certificates and is safe for concurrent use.
type Authorities struct {
	roots   []*certs.Certificate
	revoked map[trust.KeyID]bool
	cache   certs.SignatureCache
}

// NewAuthorities returns the set of roots. It refuses a pair that has a revoked key, whoever
// certified that key and however often.
func NewAuthorities(roots []*certs.Certificate, revoked ...trust.KeyID) *Authorities {
	a := &Authorities{roots: slices.Clone(roots), revoked: make(map[trust.KeyID]bool, len(revoked))}
	for _, key := range revoked {
		a.revoked[key] = true
	}

	return a
}

// Revokes reports whether a key of p is revoked. a may be nil.
func (a *Authorities) Revokes(p *Peer) bool {
	return a != nil && (a.revoked[p.Sign.CanonicalKeyID()] || (p.Encrypt != nil && a.revoked[p.Encrypt.CanonicalKeyID()]))
}

var errNoAuthority = errors.New("no CA is configured for TLCP peers")

// Verify checks that both certificates of p lead to a root by SM2 keys alone. Each path must be in
// force at the given time, and its extended key usages must allow a server or a client. It returns
// ErrRevoked for a revoked key, and reads no CRL.
func (a *Authorities) Verify(p *Peer, server bool, at time.Time) error {
	if a == nil {
		return errNoAuthority
	}

	if a.Revokes(p) {
		return ErrRevoked
	}

	purpose := clientAuth
	if server {
		purpose = serverAuth
	}

	foreign := func(c *certs.Certificate) bool { return c.SM2Key() == nil }
	pool := a.cache.NewPool(a.roots, slices.DeleteFunc(slices.Clone(p.Chain), foreign))
	for _, leaf := range p.Leaves() {
		path, err := pool.FindPath(leaf, certs.PathOptions{InForceAt: trust.TimeOf(at)}, nil)
		if err != nil {
			return fmt.Errorf("verifying a TLCP certificate: %w", err)
		}

		for _, c := range path {
			if foreign(c) {
				return errors.New("a TLCP certificate has no SM2 key")
			}

			if c.ExtendedKeyUsagePresent &&
				!slices.Contains(c.ExtendedKeyUsage, purpose) &&
				!slices.Contains(c.ExtendedKeyUsage, anyPurpose) {
				return fmt.Errorf("verifying a TLCP certificate: %w", certs.ErrExtendedUsage)
			}
		}
	}

	return nil
}

// parsePeer parses the certificates of a Certificate message and checks that they form a pair.
// single also allows a signing certificate with nothing but CAs after it.
func parsePeer(list [][]byte, single bool) (*Peer, error) {
	if len(list) == 0 {
		return nil, errOneCertificate
	}

	all := make([]*certs.Certificate, len(list))
	var err error
	for i, der := range list {
		if all[i], err = certs.Parse(der); err != nil {
			return nil, err
		}
	}

	if !slices.ContainsFunc(all[1:], func(c *certs.Certificate) bool { return !c.IsCA }) {
		if sign := all[0]; !single || sign.IsCA || sign.SM2Key() == nil || sign.KeyUsage&certs.DigitalSignature == 0 {
			return nil, errOneCertificate
		}

		return &Peer{Sign: all[0], Chain: all[1:]}, nil
	}

	// Implementations of the older GM/T 0024 send the encryption certificate after the CAs.
	last := len(all) - 1
	if all[1].IsCA {
		all[1], all[last] = all[last], all[1]
	}

	return &Peer{Sign: all[0], Encrypt: all[1], Chain: all[2:]}, checkPair(all[0], all[1])
}

// verifyPeer parses and checks the certificates of a Certificate message.
func (h *handshake) verifyPeer(list [][]byte) (*Peer, error) {
	peer, err := parsePeer(list, !h.client && h.config.OneClientCertificate)
	if err == nil && (h.config.Authorities != nil || h.config.VerifyPeer == nil) {
		err = h.authorities.Verify(peer, h.client, h.config.now())
	}

	if err == nil && h.client && h.config.ServerName != "" {
		err = peer.VerifyHostname(h.config.ServerName)
	}

	if err == nil && h.config.VerifyPeer != nil {
		err = h.config.VerifyPeer(peer)
	}

	return peer, err
}
