package sealedfile

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A Signer identifies a signer's certificate. Anybody can create a certificate with any name, so
// compare the fingerprint with one that the authority has confirmed, or pass [Roots] and compare
// the name.
type Signer struct {
	Name string       `json:"signer"` // the name in the certificate, at most 64 printable characters
	SM3  trust.Digest `json:"sm3"`    // the fingerprint: the digest of the certificate's DER
}

// ClaimedSigners returns the certificates that a sealed file's signatures carry, in the order of
// signing and without duplicates. It verifies no signature, and returns nil for any other credential.
func ClaimedSigners(file *credential.Credential) []Signer {
	if file == nil || file.SealedDocument == nil {
		return nil
	}

	return distinctSigners(file.Signer, file.LaterSigners)
}

func distinctSigners(first *certs.Certificate, later []*certs.Certificate) (signers []Signer) {
	for _, c := range append([]*certs.Certificate{first}, later...) {
		if c == nil { // the certificate is unreadable
			continue
		}

		signer := Signer{Name: certificateName(c), SM3: c.Digest()}
		if !slices.Contains(signers, signer) {
			signers = append(signers, signer)
		}
	}

	return signers
}
