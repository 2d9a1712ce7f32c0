package credential

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
)

// Sealed is a document whose format has rules of its own beyond one signature by the issuer: seals and their makers,
// digests of its parts, further signatures.
type Sealed interface {
	// CheckSeals judges all of that, the issuer's own signature and certificate aside: those are steps of every
	// verdict, and it is called only after that signature has verified. Nothing found means that all is well.
	CheckSeals(SealTrust) []SealFinding

	// Stamped returns when the issuer's signature is proved to have existed, by a time stamp that counts; 0: nothing
	// proves it. What it is judged by is asked for only where there is a stamp.
	Stamped(func() SealTrust) trust.Time

	// Remember is called when the document was found valid. Others that have parts in common with it may then be read faster, and
	// not otherwise.
	CacheSharedParts()
}

// SealTrust is what such a document is judged by.
type SealTrust struct {
	Now  trust.Time
	Skew trust.Time // seconds that a signing time may lie ahead of Now

	Issuers, Makers, Intermediates []*certs.Certificate

	// MayMake says whether an authority is listed that speaks for the maker of a seal with this certificate: that a listed CA
	// issued it is not enough, as such a CA certifies companies too. MaySign is the same for other signers of the document.
	MayMake, MaySign func(*certs.Certificate) bool

	Checks *certs.SignatureCache // of signatures by CAs and makers of seals; nil: none are remembered

	// TimeStampers returns the certificates of those who were trusted to stamp at a moment.
	TimeStampers func(at trust.Time) []*certs.Certificate

	// Revoked says since when a certificate is revoked, 0 for never. An error: not known.
	Revoked func(*certs.Certificate) (trust.Time, error)
}

// A SealCode says in one of a closed set of words what CheckSeals found.
type SealCode string

// The findings. Each always weighs the same.
const (
	SealInvalid        SealCode = "seal-invalid"         // fails: the seal, or its maker's certificate
	SealNotInForce     SealCode = "seal-not-in-force"    // fails: the signing time lies outside the seal's validity
	SealEndedLater     SealCode = "seal-ended-later"     // passes with a note
	SealOfOthers       SealCode = "seal-of-others"       // fails: the seal does not list the signer
	SealFileDiffers    SealCode = "seal-file-differs"    // fails
	ContentAltered     SealCode = "content-altered"      // fails: a referenced part is another one, or missing
	ContentAppended    SealCode = "content-appended"     // not decided: a later signature changed what this one covers
	ContentNotCovered  SealCode = "content-not-covered"  // not decided: a part that is shown, or the metadata
	ContentUndecided   SealCode = "content-undecided"    // not decided: digests that cannot be computed, unsupported parts
	SealUndecided      SealCode = "seal-undecided"       // not decided: nothing to judge the seal's maker by
	TimeStamped        SealCode = "time-stamped"         // passes with a note: the time stamp's moment counts as the signing time
	TimeStampIgnored   SealCode = "time-stamp-ignored"   // passes with a note: it cannot be read, or nobody who is trusted made it
	TimeStampInvalid   SealCode = "time-stamp-invalid"   // fails: over something else, or not signed
	OtherSignatureBad  SealCode = "other-signature-bad"  // fails: another signature of the document
	OtherSignatureOpen SealCode = "other-signature-open" // not decided: another signature of the document
)

// A SealFinding is one finding.
type SealFinding struct {
	Code   SealCode
	Detail string // one English clause without personal data
}
