package credential

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// Sealed is a document that needs checks beyond the issuer's signature: seals and their makers,
// file digests, and the signatures that the issuer's first one covers.
type Sealed interface {
	// WithLater returns a copy of c in which the signature of c.Later[i] is the issuer's. c is the
	// credential that has this Sealed. The result is nil if that signature is unreadable, or leaves
	// content uncovered while the issuer's covers everything.
	WithLater(c *Credential, i int) *Credential

	// CheckSeals performs those checks. The caller checks the issuer's signature and certificate,
	// and must verify that signature first. An empty result means that everything passed.
	CheckSeals(SealTrust) []SealFinding

	// Stamped returns the time of a trusted time stamp on the issuer's signature, or 0. It calls
	// its argument only if there is a stamp.
	Stamped(func() SealTrust) trust.Time

	// Parties returns the other certificates whose signatures in the document verify. It consults
	// no trust list. A time stamp may lack its certificate, which is then sought in known. intact
	// is false if the issuer's signature or seal does not verify, if content was altered, or if the
	// signature does not cover the claims.
	Parties(known []*certs.Certificate) (parties []Party, intact bool)

	// CacheSharedParts is called after a valid verdict. It may speed up documents that share parts
	// with this one, and has no other effect.
	CacheSharedParts()
}

// Extend returns c as covered by the last signature of its issuer. A parser knows no trust list, so
// it takes the first signature for the issuer's. Extend offers the later ones in order, each as a
// credential, and issuers reports whether that one is the issuer's too.
func (c *Credential) Extend(issuers func(next *Credential) bool) *Credential {
	for i := range c.Later {
		if next := c.Sealed.WithLater(c, i); next != nil && issuers(next) {
			c = next
		}
	}

	return c
}

// A Party is a certificate that took part in a sealed document beside the issuer's.
type Party struct {
	Part        Part
	Certificate *certs.Certificate
	Covered     bool // the issuer's signature covers this part; anybody can add the others to a file
	Late        bool // it made the seal after its certificate had expired
}

// A Part is what a Party did.
type Part int

// The parts.
const (
	SignedToo Part = iota
	MadeSeal
	StampedTime
)

// A Seal is one use of an electronic seal (电子印章). The verdict looks up its status. CheckSeals
// verifies it.
type Seal struct {
	Subject  trust.Subject      // see statuslog.SealSubject
	ID, Name string             // the esID and the seal's name
	Signers  [][]byte           // the DER certificates that may use it; nil if it lists digests
	Maker    *certs.Certificate // nil if unreadable
	Made     trust.Time         // as Maker states it
	Time     trust.Time         // of the sealing, as its signer states it; 0 if absent

	Additional *AdditionalSeal // nil for the seal of the issuer's signature
}

// An AdditionalSeal describes a sealing that the issuer's signature covers, and that is therefore
// older.
type AdditionalSeal struct {
	Signer *certs.Certificate // nil if unreadable
	// Stamped is Sealed.Stamped for this signature.
	Stamped func(func() SealTrust) trust.Time
}

// ZoneError is the error of a China time that is labelled as UTC, in seconds. Real seal systems
// write such times.
const ZoneError trust.Time = 8 * 3600

// WithinZoneError reports whether at would lie in a period if it, or an end of the period, were
// wrong by ZoneError.
func WithinZoneError(at, from, until trust.Time) bool {
	return from-ZoneError <= at && at <= until+ZoneError
}

// A KeyUse is a signature in a document beside the issuer's.
type KeyUse struct {
	Part        Part // MadeSeal or SignedToo
	Certificate *certs.Certificate
	At          trust.Time // of making the seal or of signing
	Stamped     trust.Time // of a trusted time stamp on the document's signature; 0 if it has none
}

// A KeyStatus says whether the key of a KeyUse could sign. Package verdict decides it.
type KeyStatus int

// The standings, from best to worst.
const (
	Good      KeyStatus = iota
	Unusual             // the certificate had expired or is for another use, but the list names that very certificate
	Undecided           // no anchor covers it, or its status is unknown
	Lapsed              // the certificate was not in force, or is for another use
	Barred              // the certificate or a CA above it was revoked, the key stolen, or the anchor withdrawn
)

// OfMaker returns the finding for a seal's maker with this standing, or "".
func (s KeyStatus) OfMaker() SealCode {
	return [...]SealCode{
		Unusual:   SealMakerUnusual,
		Undecided: SealUndecided,
		Lapsed:    SealMakerLapse,
		Barred:    SealMakerRevoked,
	}[s]
}

// SealTrust is the trusted input for checking a sealed document.
type SealTrust struct {
	Now  trust.Time
	Skew trust.Time // how many seconds a signing time may be ahead of Now

	// KeyStatus judges the key of a seal's maker or of a further signer, and gives a detail. If it
	// is nil, every key is Undecided.
	KeyStatus func(KeyUse) (_ KeyStatus, detail string)

	Checks *certs.SignatureCache // optional
	RSA    bool                  // the national list grants the province certs.RS256

	// TimeStamper returns a time-stamping authority that satisfies named and could sign at the
	// given time, or nil. If it is nil, no time stamp is trusted.
	TimeStamper func(at trust.Time, named func(*certs.Certificate) bool) *certs.Certificate
}

// A SealCode identifies a finding of CheckSeals.
type SealCode string

// Seal findings. Each has a fixed effect on the verdict.
const (
	// fails: the maker's signature on the seal
	SealInvalid SealCode = "seal-invalid"
	// undecided: the maker's certificate was not in force, or is for another use
	SealMakerLapse SealCode = "seal-maker-lapse"
	// passes with a note: the same, but the list names that very certificate
	SealMakerUnusual SealCode = "seal-maker-unusual"
	// fails: the maker is Barred
	SealMakerRevoked SealCode = "seal-maker-revoked"
	// fails: the seal was not in force at the signing time
	SealNotInForce SealCode = "seal-not-in-force"
	// undecided: the same, by at most ZoneError
	TimeZoneUnclear SealCode = "time-zone-unclear"
	// passes with a note
	SealEndedLater SealCode = "seal-ended-later"
	// fails: the seal does not list the signer
	SealOfOthers SealCode = "seal-of-others"
	// fails
	SealFileDiffers SealCode = "seal-file-differs"
	// fails: a referenced file is changed or missing
	ContentAltered SealCode = "content-altered"
	// undecided: a later signature changed a covered file
	ContentAppended SealCode = "content-appended"
	// undecided: a displayed file or the metadata is unsigned
	ContentNotCovered SealCode = "content-not-covered"
	// undecided: unsupported digests or features
	ContentUndecided SealCode = "content-undecided"
	// undecided: the seal maker cannot be checked
	SealUndecided SealCode = "seal-undecided"
	// passes with a note: the time stamp sets the signing time
	TimeStamped SealCode = "time-stamped"
	// passes with a note: the time stamp is malformed or untrusted
	TimeStampIgnored SealCode = "time-stamp-ignored"
	// fails: wrong imprint or invalid signature
	TimeStampInvalid SealCode = "time-stamp-invalid"
	// fails: another signature of the document
	OtherSignatureBad SealCode = "other-signature-bad"
	// fails: a Barred key is its only fault
	OtherSignatureRevoked SealCode = "other-signature-revoked"
	// undecided: another signature of the document
	OtherSignatureOpen SealCode = "other-signature-open"
)

// A SealFinding is a result of CheckSeals.
type SealFinding struct {
	Code   SealCode
	Detail string // one English clause without personal data
}
