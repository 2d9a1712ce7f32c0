package eseal

import (
	"crypto/sha1" //nolint:gosec // only to tell altered content from an algorithm that is not accepted
	"crypto/sha256"
	"crypto/sha512"
	"hash"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// OIDs of digest algorithms.
const (
	oidSM3    = "1.2.156.10197.1.401"
	oidSHA1   = "1.3.14.3.2.26"
	oidSHA256 = "2.16.840.1.101.3.4.2.1"
	oidSHA384 = "2.16.840.1.101.3.4.2.2"
	oidSHA512 = "2.16.840.1.101.3.4.2.3"
)

// digests are those that can be computed. Fewer are accepted.
var digests = map[string]func() hash.Hash{
	oidSM3: sm3.New, oidSHA1: sha1.New, oidSHA256: sha256.New, oidSHA384: sha512.New384, oidSHA512: sha512.New,
}

func isSM3(oid string) bool { return oid == oidSM3 || oid == oidSM3+".1" }
