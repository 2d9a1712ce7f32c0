package pdf

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// sealed implements credential.Sealed.
type sealed struct {
	file       []byte
	signatures []*sealcheck.Signature // in the order of signing
	ranges     []credential.Range     // one for each signature
	issuer     int                    // index of the issuer's signature
}

// under returns a copy of c in which the signature with this index is the issuer's.
func (x sealed) under(c *credential.Credential, issuer int) *credential.Credential {
	x.issuer = issuer
	s := x.signatures[issuer]
	own := x.ranges[issuer]
	file := *c.File
	file.IssuerRangeDigest = own.Digest
	file.SealedSize = own.End
	file.Revision = x.file[:own.End]
	file.IsPartiallySigned = own.End < len(x.file)
	c = s.AsIssuers(c, "pdf")
	c.SealedDocument = x
	c.Seals = sealcheck.Seals(s)
	c.File = &file
	return c
}

// WithLater implements credential.Sealed.
func (x sealed) WithLaterSignature(c *credential.Credential, i int) *credential.Credential {
	if x.signatures[i+1].Unusable() != nil {
		return nil
	}

	return x.under(c, i+1)
}

// CheckSeals implements credential.Sealed.
func (x sealed) CheckSeals(t credential.SealTrust) []credential.SealFinding {
	by := sealcheck.TrustOf(t)
	return x.signatures[x.issuer].Verify(by, true).Findings()
}

// Stamped implements credential.Sealed.
func (x sealed) StampedAt(by func() credential.SealTrust) trust.Time {
	return x.signatures[x.issuer].StampedBy(by)
}

// Parties implements credential.Sealed.
func (x sealed) Parties(known []*certs.Certificate) ([]credential.Party, bool) {
	all := make([]*sealcheck.Signature, len(x.signatures))
	for i, s := range x.signatures {
		all[i] = s.Verify(sealcheck.Untrusted(), false)
	}

	return sealcheck.Parties(all, x.issuer, known)
}

// CacheSharedParts implements credential.Sealed. PDFs share nothing that is worth keeping.
func (sealed) CacheSharedParts() {}
