package pdf

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// sealedDocument implements credential.SealedDocument.
type sealedDocument struct {
	file        []byte
	signatures  []*sealcheck.Signature // in the order of signing
	ranges      []credential.Range     // one for each signature
	issuerIndex int                    // index of the issuer's signature
}

// withIssuerSignature returns a copy of cred in which the signature with this index is the
// issuer's.
func (d sealedDocument) withIssuerSignature(cred *credential.Credential, index int) *credential.Credential {
	d.issuerIndex = index
	sig := d.signatures[index]
	issuerRange := d.ranges[index]
	file := *cred.File
	file.IssuerRangeDigest = issuerRange.Digest
	file.SealedSize = issuerRange.End
	file.Revision = d.file[:issuerRange.End]
	file.IsPartiallySigned = issuerRange.End < len(d.file)
	cred = sig.UseAsIssuerSignature(cred, "pdf")
	cred.SealedDocument = d
	cred.Seals = sealcheck.Seals(sig)
	cred.File = &file
	return cred
}

// WithLaterSignature implements credential.SealedDocument.
func (d sealedDocument) WithLaterSignature(c *credential.Credential, i int) *credential.Credential {
	if d.signatures[i+1].CheckUsable() != nil {
		return nil
	}

	return d.withIssuerSignature(c, i+1)
}

// CheckSeals implements credential.SealedDocument.
func (d sealedDocument) CheckSeals(sealTrust credential.SealTrust) []credential.SealFinding {
	trustOpts := sealcheck.NewTrustOptions(sealTrust)
	return d.signatures[d.issuerIndex].Verify(trustOpts, true).Findings()
}

// StampedAt implements credential.SealedDocument.
func (d sealedDocument) StampedAt(getTrust func() credential.SealTrust) trust.Time {
	return d.signatures[d.issuerIndex].TrustedTimestamp(getTrust)
}

// UnverifiedTimestamp implements credential.SealedDocument.
func (d sealedDocument) UnverifiedTimestamp() trust.Time {
	return d.signatures[d.issuerIndex].UnverifiedTimestamp()
}

// Parties implements credential.SealedDocument.
func (d sealedDocument) Parties(knownCerts []*certs.Certificate) ([]credential.Party, bool) {
	signatures := make([]*sealcheck.Signature, len(d.signatures))
	for i, s := range d.signatures {
		signatures[i] = s.Verify(sealcheck.EmptyTrustOptions(), false)
	}

	return sealcheck.Parties(signatures, d.issuerIndex, knownCerts)
}

// CoversClaims implements credential.SealedDocument. A PDF has no metadata that counts.
func (sealedDocument) CoversClaims() bool { return true }

// CacheSharedParts implements credential.SealedDocument. PDFs share nothing that is worth keeping.
func (sealedDocument) CacheSharedParts() {}
