package sdjwt

import (
	"crypto/sha256"
	"crypto/sha3"
	"crypto/sha512"
	"hash"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/jws"
)

// A HashName is a value of _sd_alg.
type HashName string

// Hash names from the IANA Named Information registry. SHA256 is the default in RFC 9901. SM3 is unregistered and private.
const (
	SHA256   HashName = "sha-256"
	SHA384   HashName = "sha-384"
	SHA512   HashName = "sha-512"
	SHA3_256 HashName = "sha3-256"
	SHA3_384 HashName = "sha3-384"
	SHA3_512 HashName = "sha3-512"
	SM3      HashName = "sm3"
)

var hashes = map[HashName]func() hash.Hash{
	SHA256: sha256.New, SHA384: sha512.New384, SHA512: sha512.New, SM3: sm3.New,
	SHA3_256: func() hash.Hash { return sha3.New256() }, SHA3_384: func() hash.Hash { return sha3.New384() }, SHA3_512: func() hash.Hash { return sha3.New512() },
}

// sum returns the base64url digest of data. h must be a supported hash.
func (h HashName) sum(data []byte) string {
	state := hashes[h]()
	state.Write(data)
	return jws.Base64.EncodeToString(state.Sum(nil))
}
