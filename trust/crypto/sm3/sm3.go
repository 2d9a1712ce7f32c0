// Package sm3 provides SM3 (GB/T 32905-2016, GM/T 0004), the 256-bit hash of all Hutong's formats,
// and HMAC-SM3 (GM/T 0042).
//
// It wraps the library, so that callers get a trust.Digest and need not import the library
// themselves. It adds no domain separation: a caller that hashes several kinds of data must add its
// own prefixes.
package sm3

import (
	"crypto/hmac"
	"hash"

	"github.com/emmansun/gmsm/sm3"

	"github.com/hutong-project/hutong/trust"
)

// Sum returns the SM3 of the concatenated parts. Callers must add separators or lengths to
// variable-length parts, or different inputs can share a digest. Sum is safe for concurrent use.
func Sum(parts ...[]byte) trust.Digest {
	if len(parts) == 1 {
		return sm3.Sum(parts[0])
	}

	h := sm3.New()
	for _, part := range parts {
		h.Write(part)
	}

	var d trust.Digest
	h.Sum(d[:0])
	return d
}

// New returns a streaming SM3 hash. The hash is not safe for concurrent use.
func New() hash.Hash { return sm3.New() }

// NewHMAC returns a streaming HMAC; see HMAC. After Reset, it is faster than a new one.
func NewHMAC(key []byte) hash.Hash { return hmac.New(sm3.New, key) }

// HMAC returns the HMAC-SM3 of the concatenated parts. It accepts a key of any length and hashes
// keys above 64 bytes first. The caller must ensure that the key is long enough.
func HMAC(key []byte, parts ...[]byte) [32]byte {
	h := NewHMAC(key)
	for _, part := range parts {
		h.Write(part)
	}

	var mac [32]byte
	h.Sum(mac[:0])
	return mac
}
