package eseal

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/digests"
)

// sha1Size is the length of a SHA-1 digest in bytes.
const sha1Size = 20

// readDigestAlgorithm reads the OID of a digest algorithm. An unknown algorithm has its OID as its
// name.
func (r *reader) readDigestAlgorithm(field string) digests.Algorithm {
	oid := r.readOID(field)
	return cmp.Or(digests.LookupOID(oid).Digest, digests.Algorithm(oid))
}

// oidSM2WithSM3Typo is the OID of SM2-with-SM3 as older versions of one library write it.
const oidSM2WithSM3Typo = "1.2.156.10197.501"

// oidRSAPSS is id-RSASSA-PSS (RFC 4055, section 3.1).
const oidRSAPSS = "1.2.840.113549.1.1.10"

// bareRSAName takes the place of the OID in a bare RSA signature. The form is deprecated (ISO
// 32000-2, 12.8.3.2), so it is not accepted with any key or digest.
const bareRSAName = "adbe.x509.rsa_sha1"

// acceptedAlgorithm returns the algorithm that the signature names, or "" if it is not accepted.
// Only a signed message may use RSA.
func (d *SignedData) acceptedAlgorithm() certs.Algorithm {
	declared := digests.LookupOID(d.signatureOID)
	if d.signatureOID == "" || d.signatureOID == oidSM2WithSM3Typo { // a bare signature names no algorithm
		declared.KeyType = digests.SM2
	}

	switch {
	case declared.KeyType == digests.SM2 && cmp.Or(d.digestAlgorithm, digests.SM3) == digests.SM3:
		return certs.SM2
	case declared.KeyType == digests.RSA && cmp.Or(declared.Digest, d.digestAlgorithm) == d.digestAlgorithm:
		return certs.RSAWithDigest(d.digestAlgorithm)
	}

	return ""
}

// Algorithm returns the algorithm that the signature names, if it is accepted and the key of cert
// supports it. Otherwise it returns ErrAlgorithm and a description for people, such as
// "RSA-1024/SHA-1", which no key verifies.
func (d *SignedData) Algorithm(cert *certs.Certificate) (certs.Algorithm, error) {
	if algorithm := d.acceptedAlgorithm(); cert.CanVerify(algorithm) {
		return algorithm, nil
	}

	return certs.Algorithm(d.describeUnacceptedAlgorithm(cert)), ErrAlgorithm
}

// describeUnacceptedAlgorithm names the key and the digest of a signature that is not accepted. It
// adds the signature scheme where those two alone would read like an accepted algorithm.
func (d *SignedData) describeUnacceptedAlgorithm(cert *certs.Certificate) string {
	digest := cmp.Or(
		d.digestAlgorithm,
		digests.LookupOID(d.signatureOID).Digest,
		digests.Algorithm(d.signatureOID),
		digests.SM3,
	)
	name := fmt.Sprintf("%s/%.32s", cert.KeyType(), digest)
	if rest, isRSA := strings.CutPrefix(name, "RSA-"); isRSA && d.signatureOID == oidRSAPSS {
		return "RSA-PSS-" + rest
	}

	looksAccepted := cert.CanVerify(certs.RSAWithDigest(digest)) || (digest == digests.SM3 && cert.CanVerify(certs.SM2))
	if looksAccepted {
		return fmt.Sprintf("%s/%.32s", name, d.signatureOID)
	}

	return name
}
