package pdf

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// sealed implements credential.Sealed. Its last signature is the issuer's, which covers the others.
type sealed []*sealcheck.Signature

func (x sealed) issuer() int { return len(x) - 1 }

// CheckSeals implements credential.Sealed.
func (x sealed) CheckSeals(t credential.SealTrust) []credential.SealFinding {
	by := sealcheck.TrustOf(t)
	found := x[x.issuer()].Verify(by, true).Findings(by)
	for i, s := range x[:x.issuer()] {
		if code := s.Verify(by, false).Other(); code != "" {
			found = append(found, credential.SealFinding{Code: code, Detail: fmt.Sprintf("signature %d", i+1)})
		}
	}
	return found
}

// Stamped implements credential.Sealed.
func (x sealed) Stamped(by func() credential.SealTrust) trust.Time {
	return x[x.issuer()].StampedBy(by)
}

// Parties implements credential.Sealed.
func (x sealed) Parties(known []*certs.Certificate) ([]credential.Party, bool) {
	all := make([]*sealcheck.Signature, len(x))
	for i, s := range x {
		all[i] = s.Verify(sealcheck.Untrusted(), false)
	}
	return sealcheck.Parties(all, x.issuer(), known)
}

// CacheSharedParts implements credential.Sealed. PDFs share nothing that is worth keeping.
func (sealed) CacheSharedParts() {}
