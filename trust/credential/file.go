package credential

import "github.com/hutong-project/hutong/trust"

// A File describes a sealed document by its signed ranges. The range of a PDF signature is the
// bytes that its /ByteRange names. The range of an OFD signature is its Signature.xml, which has
// the digests of the covered files.
//
// The signature values lie outside the ranges, so anybody can replace them. Revocations must
// therefore be looked up under all Ranges, regardless of who signed, and even if SignatureErr is
// set. A statement in the file's favour counts only under IssuerRangeDigest.
type File struct {
	Ranges            []Range      // all that the file declares and contains, earliest first
	IssuerRangeDigest trust.Digest // zero if SignatureErr is set
	IsPartiallySigned bool         // the file has content that the issuer's signature does not cover

	// The remaining fields are zero for an OFD.

	// Size is the size of the file in bytes.
	Size int
	// SealedSize is the length of the revision that the issuer's signature covers. It is less than
	// Size if the file was changed afterwards.
	SealedSize int
	// Revision is the first SealedSize bytes of the file. It shares memory with the input.
	Revision []byte

	// SignatureErr explains why the file has no signature to judge, or nil. If it is set, the
	// credential has only Format, Digest and File.
	SignatureErr error
}

// A Range identifies the bytes that one signature of a File signs.
type Range struct {
	Digest trust.Digest // the SM3 of the signed bytes
	End    int          // the length of the PDF's revision, in bytes
}

// IsFileWithoutIdentifier reports whether c is a sealed file without an identifier, so that its
// status can be looked up only by its ranges.
func (c *Credential) IsFileWithoutIdentifier() bool { return c.File != nil && c.Identifier == "" }
