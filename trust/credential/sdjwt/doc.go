// Package sdjwt parses, issues and presents selectively disclosable credentials. It implements SD-JWT (RFC 9901), SD-JWT VC
// (draft-ietf-oauth-sd-jwt-vc) and the private SM2/SM3 profile in docs/formats/sdjwt.md.
//
// Parse is strict. Base64url must be canonical, each disclosure must be used exactly once, and digests and field names must be unique.
// A Token contains only claims that the issuer wrote and the holder disclosed. It is untrusted until package verdict has verified the
// issuer's signature with the anchor's algorithm. CheckBinding verifies the holder's proof, whose key is in the token.
//
// Only the compact serialization is supported. Nested SD-JWTs are not parsed.
package sdjwt

// Input limits, in bytes unless noted. They are checked before decoding.
const (
	MaxSize        = 256 << 10 // a whole token with disclosures and key binding
	MaxJWT         = 128 << 10 // one JWT
	MaxDisclosure  = 64 << 10  // one encoded disclosure
	MaxDisclosures = 512       // count
	MaxDigests     = 4096      // count, over all levels, decoys included
	MaxChain       = 3         // certificates carried in x5c
	MaxCertificate = 8 << 10   // one of them, DER
)
