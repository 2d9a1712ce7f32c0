package inspection

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A Fingerprint identifies a signer's certificate. An operator asks the authority to confirm it before
// enrolling the signer.
type Fingerprint struct {
	Signer string       `json:"signer"` // the name in the certificate, at most 64 printable characters
	SM3    trust.Digest `json:"sm3"`    // of the certificate's DER
}

// Fingerprints returns those of a sealed file's signers, in the order of signing and without
// duplicates. It verifies no signature, and returns nil for any other credential.
func Fingerprints(file *credential.Credential) (fingerprints []Fingerprint) {
	if file.SealedDocument == nil {
		return nil
	}

	for _, signer := range append([]*certs.Certificate{file.Signer}, file.LaterSigners...) {
		if signer == nil { // the certificate is unreadable
			continue
		}

		fingerprint := Fingerprint{Signer: certificateName(signer), SM3: signer.Digest()}
		if !slices.Contains(fingerprints, fingerprint) {
			fingerprints = append(fingerprints, fingerprint)
		}
	}

	return fingerprints
}
