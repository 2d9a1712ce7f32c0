// Package login authenticates an HTTP request by an SM2 signature from the key of an enrolled
// certificate. Unlike a bearer token, a signed request is useless to somebody who intercepts it.
// The format is a profile of HTTP Message Signatures (RFC 9421), specified in
// docs/formats/signed-request.md.
//
// To prevent replays, each signature has a nonce that starts with a random challenge from one node.
// Only that node may accept the nonce, and it keeps the nonce in memory; other nodes ask that node.
// A restart loses the nonces but also replaces the challenge. A cluster therefore accepts a
// signature at most once, without a Raft write and even without a leader.
//
// The package neither encrypts requests nor authenticates responses, and it does not decide what a
// signer may do.
package login

import (
	"net/http"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// ClaimedCertificate returns the digest of the certificate that r names, or "" if its headers are
// malformed. It verifies nothing.
func ClaimedCertificate(r *http.Request) string {
	s, err := parseSignature(r)
	if err != nil {
		return ""
	}

	return s.Certificate.String()
}

// A signature is an api.RequestSignature in which the fields that a node spends are grouped into a
// Nonce.
type signature struct {
	Nonce
	audience trust.Province
	value    []byte // r ‖ s
}

// parseSignature parses the signature of r. It returns the same errors as api.ParseSignature.
func parseSignature(r *http.Request) (*signature, error) {
	s, err := api.ParseSignature(r)
	if err != nil {
		return nil, err
	}

	return &signature{
		Nonce{Certificate: s.CertificateDigest, Created: s.CreatedAt, Challenge: s.Challenge, Random: s.Random},
		s.Audience,
		s.Value,
	}, nil
}
