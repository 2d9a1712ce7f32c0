// Package digests maps the names of digest algorithms to the algorithms.
//
// Signers name the same algorithm in many ways: by its OID, by the OID of a signature algorithm
// that uses it, by a word or by a URI. Signed messages, seals, timestamps, OFD references,
// certificates and CRLs all consult this one table, so that they agree on what a name means.
//
// The table also has algorithms that are never accepted, so that a verdict can say which one a
// document uses, and whether the document was altered. See docs/formats/signed-values.md.
package digests

import (
	"crypto"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"hash"
	"strings"

	_ "crypto/sha512" // for SHA2Hash

	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// An Algorithm is the usual name of a digest algorithm, or "" for an unknown one.
type Algorithm string

// The algorithms. The last three are never accepted.
const (
	SM3    Algorithm = "SM3"
	SHA256 Algorithm = "SHA-256"
	SHA384 Algorithm = "SHA-384"
	SHA512 Algorithm = "SHA-512"

	SHA224 Algorithm = "SHA-224"
	SHA1   Algorithm = "SHA-1"
	MD5    Algorithm = "MD5"
)

// A KeyType is the kind of key that a signature algorithm needs.
type KeyType int

// The kinds of key. RSA means PKCS #1 v1.5.
const (
	NoKey KeyType = iota
	SM2
	ECDSA
	RSA
)

// An Info describes what an algorithm name stands for. A digest algorithm has no KeyType, and an
// OID that names only a key type has no Digest.
type Info struct {
	KeyType KeyType
	Digest  Algorithm
}

// infoByName is keyed by OIDs, and by words in the form to which LookupName normalizes them.
var infoByName = map[string]Info{
	"1.2.156.10197.1.401":   {NoKey, SM3}, // GM/T 0006
	"1.2.156.10197.1.401.1": {NoKey, SM3},
	"1.2.156.10197.1.401.2": {NoKey, SM3}, // "SM3 with a key"; signers write it for plain SM3
	"1.0.10118.3.0.65":      {NoKey, SM3}, // ISO/IEC 10118-3
	"sm3":                   {NoKey, SM3},
	"sgdsm3":                {NoKey, SM3}, // GM/T 0006
	"1.2.156.10197.1.501":   {SM2, SM3},
	"sm3withsm2":            {SM2, SM3},
	"sm2sm3":                {SM2, SM3},
	"1.2.156.10197.1.301":   {SM2, ""},
	"1.2.156.10197.1.301.1": {SM2, ""},

	"2.16.840.1.101.3.4.2.1": {NoKey, SHA256},
	"sha256":                 {NoKey, SHA256},
	"2.16.840.1.101.3.4.2.2": {NoKey, SHA384},
	"sha384":                 {NoKey, SHA384},
	"2.16.840.1.101.3.4.2.3": {NoKey, SHA512},
	"sha512":                 {NoKey, SHA512},
	"2.16.840.1.101.3.4.2.4": {NoKey, SHA224},
	"sha224":                 {NoKey, SHA224},
	"1.3.14.3.2.26":          {NoKey, SHA1},
	"sha1":                   {NoKey, SHA1},
	"1.2.840.113549.2.5":     {NoKey, MD5},
	"md5":                    {NoKey, MD5},

	"1.2.840.113549.1.1.1":  {RSA, ""},
	"1.2.840.113549.1.1.4":  {RSA, MD5},
	"1.2.840.113549.1.1.5":  {RSA, SHA1},
	"1.2.840.113549.1.1.11": {RSA, SHA256},
	"1.2.840.113549.1.1.12": {RSA, SHA384},
	"1.2.840.113549.1.1.13": {RSA, SHA512},
	"1.2.840.113549.1.1.14": {RSA, SHA224},

	"1.2.840.10045.2.1":   {ECDSA, ""},
	"1.2.840.10045.4.3.2": {ECDSA, SHA256},
	"1.2.840.10045.4.3.3": {ECDSA, SHA384},
	"1.2.840.10045.4.3.4": {ECDSA, SHA512},
}

// LookupOID returns the meaning of an OID in dotted form. It is zero for an unknown OID.
func LookupOID(oid string) Info { return infoByName[oid] }

var separatorRemover = strings.NewReplacer("-", "", "_", "", " ", "")

// LookupName returns the algorithm that a text names: an OID, bare or as a URN, a word in any
// letter case, or a URI of XML Signature. Some signers name a signature algorithm where they mean
// its digest.
func LookupName(text string) Algorithm {
	if info, ok := infoByName[text]; ok {
		return info.Digest
	}

	text = strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text)), "urn:oid:")
	if strings.HasPrefix(text, "http://www.w3.org/") {
		_, text, _ = strings.Cut(text, "#")
	}

	return infoByName[separatorRemover.Replace(text)].Digest
}

// SHA2Hash returns the crypto.Hash of an accepted SHA-2 algorithm, and 0 for any other algorithm.
func (a Algorithm) SHA2Hash() crypto.Hash {
	switch a {
	case SHA256:
		return crypto.SHA256
	case SHA384:
		return crypto.SHA384
	case SHA512:
		return crypto.SHA512
	}

	return 0
}

// Size returns the length of a digest in bytes, or 0 if the algorithm is not accepted.
func (a Algorithm) Size() int {
	switch {
	case a == SM3:
		return 32
	case a.SHA2Hash() != 0:
		return a.SHA2Hash().Size()
	}

	return 0
}

// IsAccepted reports whether digests of this algorithm are accepted.
func (a Algorithm) IsAccepted() bool { return a.Size() != 0 }

// Sum returns the digest of the concatenated parts, or nil if the algorithm is not accepted.
func (a Algorithm) Sum(parts ...[]byte) []byte {
	var h hash.Hash
	switch {
	case a == SM3:
		h = sm3.New()
	case a.SHA2Hash() != 0:
		h = a.SHA2Hash().New()
	default:
		return nil
	}

	for _, part := range parts {
		h.Write(part)
	}

	return h.Sum(nil)
}

// New returns a hash for any algorithm of this package, or nil for an unknown algorithm. Unless
// IsAccepted is true, a digest can show that data was altered, but not that the data is genuine.
func (a Algorithm) New() hash.Hash {
	switch a {
	case SM3:
		return sm3.New()
	case SHA256, SHA384, SHA512:
		return a.SHA2Hash().New()
	case SHA224:
		return sha256.New224()
	case SHA1:
		return sha1.New()
	case MD5:
		return md5.New()
	}

	return nil
}
