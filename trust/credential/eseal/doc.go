// Package eseal parses the ASN.1 structures in sealed documents: electronic seals (电子印章), the
// signatures made with them (电子签章), signed messages and timestamps. A seal is a picture with a
// period of validity and the certificates that may use it, all signed by the seal's maker.
//
// The package verifies a signature value against a single certificate. It trusts no certificate:
// package sealcheck checks the rest. Every structure keeps the signed bytes exactly as received,
// because genuine signatures often would not verify over a re-encoding. Lengths must be definite and
// minimal, except in the unsigned parts of a signed message. Memory use is proportional to the input.
//
// It implements GM/T 0031-2014 ("v1"), GB/T 38540-2020 ("v4"), GM/T 0031-2025 ("v5", as one library
// writes it), GB/T 35275-2017, CMS (RFC 5652) and the bare SM2Signature of GB/T 35276.
// docs/formats/signed-values.md lists the accepted variants.
package eseal

// Input limits.
const (
	MaxSealSize     = 8 << 20  // bytes of a seal; real seals have 4 to 200 KiB, mostly the image
	MaxValueSize    = 16 << 20 // bytes of a signed value
	MaxSealSigners  = 10_000   // entries in a seal's list of signers
	maxExtensions   = 256      // extensions of a seal or signature
	maxTextBytes    = 4096     // per string
	maxMessageCerts = 16       // certificates in a GB/T 35275 message
	maxAttributes   = 64       // attributes of a GB/T 35275 signer
)

// A Defect is a deviation from the standards that does not affect the signed content.
type Defect string

// The defects that are tolerated and reported.
const (
	// The signature is r ‖ s in 64 bytes instead of a SEQUENCE.
	RawSignature Defect = "raw-signature"
	// Either r or s is missing its sign byte or has leading zeros.
	SignatureIntegers Defect = "signature-integers"
	// A BIT STRING marks trailing zero bits as unused or drops zero bytes.
	BitsTrimmed Defect = "bits-trimmed"
	// A BIT STRING has its byte count in place of the number of unused bits.
	BitsCounted Defect = "bits-counted"
	// A signed message re-encodes the issuer name (order or string types).
	IssuerRewritten Defect = "issuer-rewritten"
	// The algorithm OID is 1.2.156.10197.501 instead of …1.501.
	AlgorithmTypo Defect = "algorithm-typo"
	// The header ID is not "ES", or the header version does not match the form.
	HeaderUnusual Defect = "header-unusual"
	// A time has no zone, and is read as UTC+8.
	TimeWithoutZone Defect = "time-without-zone"
	// The time of a v1 signature is text inside a BIT STRING.
	TimeAsText Defect = "time-as-text"
	// A timestamp proves nothing, because it is in a seal, is in toSign, or cannot be parsed.
	TimestampUnproved Defect = "time-stamp-unproved"
	// A time has the tag or digits of a UTCTime instead of a GeneralizedTime, or the reverse.
	TimeKindUnusual Defect = "time-kind-unusual"
	// The certListType does not match the contents of the seal's list of signers.
	ListTypeUnusual Defect = "list-type-unusual"
	// A signed message has indefinite or padded lengths, or a chunked string.
	NotDER Defect = "not-der"
	// The digestAlgorithms set names an algorithm that the signer did not use.
	StrayDigest Defect = "stray-digest"
	// The unsigned content type of a signed message is the OID 0.0.
	ContentTypeZero Defect = "content-type-zero"
)
