// Package login authenticates HTTP requests by an SM2 signature. The format is a profile of RFC 9421; docs/formats/signed-request.md
// specifies it.
//
// A cluster accepts a signature at most once, also without a leader and across restarts. The package neither encrypts requests nor
// authenticates responses, and it does not decide what a signer may do.
package login

import (
	"net/http"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// Claimed returns the digest of the certificate that r names, or "" if its headers are malformed. It verifies nothing.
func Claimed(r *http.Request) string {
	s, err := parse(r)
	if err != nil {
		return ""
	}
	return s.Certificate.String()
}

// A signature is an api.Signature with the part that a node spends.
type signature struct {
	Nonce
	audience trust.Province
	value    []byte // r ‖ s
}

// parse fails like api.ParseSignature.
func parse(r *http.Request) (*signature, error) {
	s, err := api.ParseSignature(r)
	if err != nil {
		return nil, err
	}
	return &signature{Nonce{Certificate: s.Certificate, Created: s.Created, Challenge: s.Challenge, Random: s.Random}, s.Audience, s.Value}, nil
}
