package sealedfile

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Roots are the certificates against which a user wants signers checked. They are immutable.
type Roots struct {
	roots, intermediates []*certs.Certificate
}

// ErrNoRoot is returned when none of the certificates for [Roots] is self-signed.
var ErrNoRoot = errors.New("none of the certificates is a self-signed root")

// ParseRoots is like [NewRoots] for the content of a certificate file, such as a PEM bundle. It also
// returns the errors of [certs.ParseFile].
func ParseRoots(file []byte) (*Roots, error) {
	certificates, err := certs.ParseFile(file)
	if err != nil {
		return new(Roots), err
	}

	return NewRoots(certificates)
}

// NewRoots trusts the self-signed certificates, and uses the others only as intermediates. It returns
// [ErrNoRoot] if none is self-signed. With an error, the roots are not nil and confirm nobody, so
// ignoring the error does not switch the check off.
func NewRoots(certificates []*certs.Certificate) (*Roots, error) {
	r := new(Roots)
	for _, c := range certificates {
		if isSelfSigned(c) {
			r.roots = append(r.roots, c)
		} else {
			r.intermediates = append(r.intermediates, c)
		}
	}

	if len(r.roots) == 0 {
		return r, ErrNoRoot
	}

	return r, nil
}

// isSelfSigned also accepts an algorithm that cannot be checked. Old roots signed themselves with
// SHA-1, and the trust in a root does not come from that signature.
func isSelfSigned(c *certs.Certificate) bool {
	return c.Subject() == c.Issuer() && (c.VerifiesUnder(c) || errors.Is(c.SignatureError(), certs.ErrAlgorithm))
}

// A Chain is the result of the search for a path from a signer's certificate to one of the Roots.
type Chain struct {
	// Confirmed reports that there is a path, and that it was in force at the signing time.
	Confirmed bool `json:"confirmed"`
	// Root and RootDigest are the name and the SM3 fingerprint of the root that was reached. If
	// they are present but Confirmed is false, a certificate on the path was not in force.
	Root       string       `json:"root,omitzero"`
	RootDigest trust.Digest `json:"rootDigest,omitzero"`
	// MissingIssuer names the CA at which the path ends, if no trusted root certifies that CA.
	MissingIssuer string `json:"missingIssuer,omitzero"`
	// Problem says in English why there is no path although no CA is missing, for example because
	// the signer's certificate is forged or its CA may not sign certificates.
	Problem string `json:"problem,omitzero"`
}

// findChain looks for a path from the signer of cred. The certificates that cred carries serve only
// as intermediates, even if they are self-signed.
func (r *Roots) findChain(cred *credential.Credential, input verdict.Input) *Chain {
	intermediates := slices.Clone(r.intermediates)
	for _, der := range cred.Chain[1:] {
		if embeddedCert, err := certs.Parse(der); err == nil {
			intermediates = append(intermediates, embeddedCert)
		}
	}

	pool := certs.NewPool(r.roots, intermediates)
	path, err := pool.FindPath(cred.Signer, certs.PathOptions{}, input.Budget)
	if err != nil {
		if topCert := pool.UntrustedChainTop(cred.Signer); topCert != nil {
			return &Chain{MissingIssuer: printableName(topCert.IssuerText)}
		}

		return &Chain{Problem: strings.TrimPrefix(err.Error(), certs.ErrNoPath.Error()+": ")}
	}

	// As in rule V5, a root may have certified the CA only after the signing time.
	signedAt := cmp.Or(cred.IssuedAt, input.Now)
	hadExpired := func(certificate *certs.Certificate) bool { return certificate.NotAfter < signedAt }
	pathInForce, err := pool.FindPath(cred.Signer, certs.PathOptions{Exclude: hadExpired}, input.Budget)
	if err == nil {
		path = pathInForce
	}

	root := path[len(path)-1]
	return &Chain{
		Confirmed:  err == nil && cred.Signer.InForce(signedAt),
		Root:       certificateName(root),
		RootDigest: root.Digest(),
	}
}
