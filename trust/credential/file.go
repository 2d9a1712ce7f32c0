package credential

import "github.com/hutong-project/hutong/trust"

// A File describes a sealed document by its signed ranges. The range of a PDF signature is the
// bytes that its /ByteRange names. That of an OFD signature is its Signature.xml, which has the
// digests of the covered files.
//
// The signature values lie outside the ranges, so anybody can replace them. A revocation must
// therefore be sought under all Ranges, whoever signed, and also if there is a Flaw. A statement in
// the file's favour counts only under Own.
type File struct {
	Ranges  []Range      // all that the file declares and contains, earliest first
	Own     trust.Digest // of the range of the issuer's signature; zero if there is a Flaw
	Partial bool         // the file has content that the issuer's signature does not cover

	// The remaining fields are zero for an OFD.

	// of the file, in bytes
	Size int
	// the length of the revision that the issuer's signature covers; less than Size if the file was
	// changed afterwards
	Sealed int
	// Revision is those Sealed bytes. It shares memory with the input.
	Revision []byte

	// Flaw is why the file has no signature to judge, or nil. If it is set, the credential has only
	// Format, Digest and File.
	Flaw error
}

// A Range is the bytes that one signature of a File signs.
type Range struct {
	Digest trust.Digest // their SM3
	End    int          // the length of the PDF's revision, in bytes
}

// IsBareFile reports whether c is a sealed file without an identifier, so that only its ranges lead
// to a status.
func (c *Credential) IsBareFile() bool { return c.File != nil && c.Identifier == "" }
