package eseal

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"hash"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// OIDs of digest algorithms.
const (
	oidSM3    = "1.2.156.10197.1.401"
	oidSHA1   = "1.3.14.3.2.26"
	oidSHA256 = "2.16.840.1.101.3.4.2.1"
)

// sha1Size is the length of a SHA-1 digest in bytes.
const sha1Size = 20

// digests are the accepted digest algorithms.
var digests = map[string]func() hash.Hash{oidSM3: sm3.New, oidSHA256: sha256.New}

var digestNames = map[string]string{
	oidSM3: "SM3", oidSHA1: "SHA-1", oidSHA256: "SHA-256",
	"2.16.840.1.101.3.4.2.2": "SHA-384", "2.16.840.1.101.3.4.2.3": "SHA-512", "1.2.840.113549.2.5": "MD5",
}

// digestAlgorithm reads the OID of a digest algorithm. SM3 has two, and some signers name RSA with SHA-256 where they mean its digest.
func (r *reader) digestAlgorithm(what string) string {
	switch oid := r.oid(what); oid {
	case oidSM3 + ".1":
		return oidSM3
	case oidSHA256WithRSA:
		return oidSHA256
	default:
		return oid
	}
}

const (
	oidSHA256WithRSA = "1.2.840.113549.1.1.11"
	typo501          = "1.2.156.10197.501" // older versions of one library write it
)

// algorithms lists the OIDs in use for the accepted signatures. The key determines how to verify, and the OID must agree with it.
var algorithms = map[string]certs.Algorithm{
	"1.2.156.10197.1.501": certs.SM2, "1.2.156.10197.1.301.1": certs.SM2, "1.2.156.10197.1.301": certs.SM2, typo501: certs.SM2,
	"1.2.840.113549.1.1.1": certs.RS256, oidSHA256WithRSA: certs.RS256,
	"": certs.SM2, // a bare signature
}

// accepted returns the algorithm that the signature names, or "" if it is not accepted. Only a signed message may use RSA.
func (b *Signed) accepted() certs.Algorithm {
	switch named := algorithms[b.algorithm]; {
	case named == certs.SM2 && (b.digest == "" || b.digest == oidSM3), named == certs.RS256 && b.digest == oidSHA256:
		return named
	}
	return ""
}

// Algorithm returns certs.SM2 or certs.RS256 if that is what the signature names and the key of c can do. Otherwise it returns
// ErrAlgorithm and a description for people, such as "RSA-1024/SHA-1", which no key verifies.
func (b *Signed) Algorithm(c *certs.Certificate) (certs.Algorithm, error) {
	if named := b.accepted(); c.Can(named) {
		return named, nil
	}
	return certs.Algorithm(fmt.Sprintf("%s/%.32s", c.KeyName(), cmp.Or(digestNames[b.digest], b.digest, b.algorithm, "SM3"))), ErrAlgorithm
}
