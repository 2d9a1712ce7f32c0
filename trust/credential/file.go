package credential

import "github.com/hutong-project/hutong/trust"

// A File describes a document whose signatures cover ranges of its bytes: a sealed PDF. Unless it is an annotated copy, it states
// no type, identifier or dates.
//
// The signature values lie outside the ranges, so anybody can replace them. A revocation must therefore be sought under all Ranges,
// whoever signed, and also if there is a Flaw. A statement in the file's favour counts only under Own.
type File struct {
	Ranges []Range      // all that the file declares and contains, shortest revision first
	Own    trust.Digest // of the range of the issuer's signature; zero if there is a Flaw

	Size   int // of the file, in bytes
	Sealed int // the length of the revision that the issuer's signature covers; less than Size if the file was changed afterwards
	// Revision is those Sealed bytes. It shares memory with the input.
	Revision []byte

	// Flaw is why the file has no signature to judge, or nil. If it is set, the credential has only Format, Digest and File.
	Flaw error
}

// A Range is the signed part of one revision of a File.
type Range struct {
	Digest trust.Digest // SM3 of the bytes before and after the signature value
	End    int          // the length of the revision, in bytes
}

// IsBareFile reports whether c is a sealed PDF that states nothing, so that only its ranges lead to a status.
func (c *Credential) IsBareFile() bool { return c.File != nil && !c.IsCopy() }
