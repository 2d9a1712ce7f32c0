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

// digestAlgorithm reads the OID of a digest algorithm. An unknown algorithm has its OID as its name.
func (r *reader) digestAlgorithm(what string) digests.Algorithm {
	oid := r.oid(what)
	return cmp.Or(digests.OfOID(oid).Digest, digests.Algorithm(oid))
}

// typo501 is the OID of SM2-with-SM3 as older versions of one library write it.
const typo501 = "1.2.156.10197.501"

// oidRSAPSS is id-RSASSA-PSS (RFC 4055, section 3.1).
const oidRSAPSS = "1.2.840.113549.1.1.10"

// accepted returns the algorithm that the signature names, or "" if it is not accepted. Only a
// signed message may use RSA.
func (b *Signed) accepted() certs.Algorithm {
	named := digests.OfOID(b.algorithm)
	if b.algorithm == "" || b.algorithm == typo501 { // a bare signature names none
		named.Key = digests.SM2
	}

	switch {
	case named.Key == digests.SM2 && cmp.Or(b.digest, digests.SM3) == digests.SM3:
		return certs.SM2
	case named.Key == digests.RSA && cmp.Or(named.Digest, b.digest) == b.digest:
		return certs.RSAWith(b.digest)
	}

	return ""
}

// Algorithm returns the algorithm that the signature names, if it is accepted and the key of c can
// do it. Otherwise it returns ErrAlgorithm and a description for people, such as "RSA-1024/SHA-1",
// which no key verifies.
func (b *Signed) Algorithm(c *certs.Certificate) (certs.Algorithm, error) {
	if named := b.accepted(); c.Can(named) {
		return named, nil
	}

	return certs.Algorithm(b.describeRejected(c)), ErrAlgorithm
}

// describeRejected names the key and the digest of a signature that is not accepted. It adds the
// signature scheme where those two alone would read like an accepted algorithm.
func (b *Signed) describeRejected(c *certs.Certificate) string {
	digest := cmp.Or(b.digest, digests.OfOID(b.algorithm).Digest, digests.Algorithm(b.algorithm), digests.SM3)
	name := fmt.Sprintf("%s/%.32s", c.KeyName(), digest)
	if rest, isRSA := strings.CutPrefix(name, "RSA-"); isRSA && b.algorithm == oidRSAPSS {
		return "RSA-PSS-" + rest
	}

	looksAccepted := c.Can(certs.RSAWith(digest)) || (digest == digests.SM3 && c.Can(certs.SM2))
	if looksAccepted {
		return fmt.Sprintf("%s/%.32s", name, b.algorithm)
	}

	return name
}
