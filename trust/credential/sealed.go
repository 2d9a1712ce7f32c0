package credential

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A SealedDocument is a document that needs checks beyond the issuer's signature: seals and their
// makers, file digests, and the signatures that the issuer's first signature covers.
type SealedDocument interface {
	// WithLaterSignature returns a copy of c that treats the signature of c.LaterSigners[i] as the
	// issuer's. c is the credential that this document belongs to. The result is nil if that
	// signature is unreadable, or if it leaves content uncovered while the issuer's signature
	// covers everything.
	WithLaterSignature(c *Credential, i int) *Credential

	// CheckSeals performs the additional checks. The caller checks the issuer's signature and
	// certificate, and must verify that signature first. An empty result means that everything
	// passed.
	CheckSeals(SealTrust) []SealFinding

	// CoversClaims reports whether the licence's identifier and other metadata are as the issuer's
	// signature states them. The caller verifies that signature.
	CoversClaims() bool

	// StampedAt returns the time of a trusted timestamp on the issuer's signature, or 0. It calls
	// its argument only if there is a timestamp.
	StampedAt(func() SealTrust) trust.Time

	// UnverifiedTimestamp returns the time that a timestamp on the issuer's signature states, or 0.
	// Anybody can add such a timestamp.
	UnverifiedTimestamp() trust.Time

	// Parties returns the other certificates whose signatures in the document verify. It consults
	// no trust list. If a timestamp does not include its certificate, the certificate is looked up
	// in knownCerts. intact is false if the issuer's signature or seal does not verify, if content
	// was altered, or if the signature does not cover the claims.
	Parties(knownCerts []*certs.Certificate) (parties []Party, intact bool)

	// CacheSharedParts is called once the document is known to be genuine. It may speed up documents that
	// share parts with this one, and has no other effect.
	CacheSharedParts()
}

// WithLastIssuerSignature returns c as covered by the last signature of its issuer. A parser has no
// trust list, so it assumes that the first signature is the issuer's. This method passes each later
// signature in order, as a credential, to isIssuer, which reports whether the issuer made that
// signature too.
func (c *Credential) WithLastIssuerSignature(isIssuer func(next *Credential) bool) *Credential {
	for i := range c.LaterSigners {
		if next := c.SealedDocument.WithLaterSignature(c, i); next != nil && isIssuer(next) {
			c = next
		}
	}

	return c
}

// A Party is a certificate, other than the issuer's, that took part in a sealed document.
type Party struct {
	Role        Role
	Certificate *certs.Certificate
	// IsCovered reports that the issuer's signature covers the party's contribution. Anybody can
	// add uncovered contributions to a file.
	IsCovered           bool
	MadeSealAfterExpiry bool // the party made the seal after its certificate had expired
}

// A Role is what a Party did.
type Role int

// The roles of a Party.
const (
	RoleCosigner Role = iota
	RoleSealMaker
	RoleTimestamper
)

// A Seal is one use of an electronic seal (电子印章). The verdict looks up its status. CheckSeals
// verifies it.
type Seal struct {
	Subject   trust.Subject      // see statuslog.SealSubject
	ID, Name  string             // the esID and the seal's name
	Signers   [][]byte           // the DER certificates that may use it; nil if it lists digests
	Maker     *certs.Certificate // nil if unreadable
	CreatedAt trust.Time         // as stated by Maker
	SealedAt  trust.Time         // as stated by the signer; 0 if absent

	NotBefore, NotAfter trust.Time // the seal's validity period; zero for a seal that a copy only names

	Additional *AdditionalSeal // nil for the seal of the issuer's signature
}

// An AdditionalSeal describes a sealing that the issuer's signature covers, and that is therefore
// older.
type AdditionalSeal struct {
	Signer *certs.Certificate // nil if unreadable
	// StampedAt is like SealedDocument.StampedAt, but for this signature.
	StampedAt func(func() SealTrust) trust.Time
}

// TimeZoneSkew is the number of seconds by which a China time is wrong if it is labelled as UTC.
// Real seal systems write such times.
const TimeZoneSkew trust.Time = 8 * 3600

// WithinTimeZoneSkew reports whether t would lie within the period if t, or either end of the
// period, were wrong by TimeZoneSkew.
func WithinTimeZoneSkew(t, notBefore, notAfter trust.Time) bool {
	return notBefore-TimeZoneSkew <= t && t <= notAfter+TimeZoneSkew
}

// A KeyUse is a signature in a document other than the issuer's.
type KeyUse struct {
	Role        Role // RoleSealMaker or RoleCosigner
	Certificate *certs.Certificate
	UsedAt      trust.Time // when the seal or the signature was made
	StampedAt   trust.Time // from a trusted timestamp on the document's signature; 0 if it has none
}

// A KeyStatus says whether the key of a KeyUse could sign. Package verdict decides it.
type KeyStatus int

// The key statuses, from best to worst.
const (
	KeyGood KeyStatus = iota
	// The certificate had expired or is for a different use, but the list names this exact
	// certificate.
	KeyUnusual
	KeyCRLUnavailable // the only problem is that a CRL is missing or past its grace period
	KeyUndecided      // no anchor covers it, or its status is unknown
	KeyLapsed         // the certificate was not in force, or is for a different use
	KeyBarred         // the certificate or a CA above it was revoked, the key stolen, or the anchor withdrawn
)

// MakerFinding returns the finding for a seal's maker with this key status, or "".
func (s KeyStatus) MakerFinding() SealCode {
	return [...]SealCode{
		KeyUnusual:        SealMakerUnusual,
		KeyCRLUnavailable: SealMakerCRLUnavailable,
		KeyUndecided:      SealUndecided,
		KeyLapsed:         SealMakerLapse,
		KeyBarred:         SealMakerRevoked,
	}[s]
}

// SealTrust is the trusted input for checking a sealed document.
type SealTrust struct {
	Now          trust.Time
	MaxClockSkew trust.Time // how many seconds a signing time may be ahead of Now

	// JudgeKey judges the key of a seal's maker or of an additional signer, and explains the result
	// in detail. If it is nil, every key is KeyUndecided.
	JudgeKey func(KeyUse) (_ KeyStatus, detail string)

	SignatureCache *certs.SignatureCache // optional
	AllowRSA       bool                  // the national list grants the province certs.RS256

	// FindTimestamper returns a timestamping authority that satisfies match and was allowed to sign
	// at stampedAt, or nil. If FindTimestamper is nil, no timestamp is trusted.
	FindTimestamper func(stampedAt trust.Time, match func(*certs.Certificate) bool) *certs.Certificate
}

// A SealCode identifies a finding of CheckSeals.
type SealCode string

// Seal findings. Each has a fixed effect on the verdict.
const (
	// Fails: the maker's signature on the seal is invalid.
	SealInvalid SealCode = "seal-invalid"
	// Undecided: the maker's certificate was not in force, or is for a different use.
	SealMakerLapse SealCode = "seal-maker-lapse"
	// Passes with a note: like SealMakerLapse, but the list names this exact certificate.
	SealMakerUnusual SealCode = "seal-maker-unusual"
	// Fails: the maker's key is KeyBarred.
	SealMakerRevoked SealCode = "seal-maker-revoked"
	// Fails: the seal was not in force at the signing time.
	SealNotInForce SealCode = "seal-not-in-force"
	// Undecided: like SealNotInForce, but by no more than TimeZoneSkew.
	TimeZoneUnclear SealCode = "time-zone-unclear"
	// Passes with a note: the seal expired after the signing time.
	SealEndedLater SealCode = "seal-ended-later"
	// Fails: the seal does not list the signer.
	SealOfOthers SealCode = "seal-of-others"
	// Fails: the seal file differs from the seal in the signature.
	SealFileDiffers SealCode = "seal-file-differs"
	// Fails: a referenced file is changed or missing.
	ContentAltered SealCode = "content-altered"
	// Undecided: a later signature changed a covered file.
	ContentAppended SealCode = "content-appended"
	// Undecided: a displayed file or the metadata is unsigned.
	ContentNotCovered SealCode = "content-not-covered"
	// Undecided: the document uses unsupported digests or features.
	ContentUndecided SealCode = "content-undecided"
	// Undecided: the references use an obsolete digest, such as SHA-1.
	AlgorithmWeak SealCode = "algorithm-weak"
	// Undecided: the seal maker cannot be checked.
	SealUndecided SealCode = "seal-undecided"
	// Undecided: the maker's key is KeyCRLUnavailable.
	SealMakerCRLUnavailable SealCode = "seal-maker-crl-unavailable"
	// Passes with a note: the timestamp sets the signing time.
	Timestamped SealCode = "time-stamped"
	// Passes with a note: the timestamp is malformed or untrusted.
	TimestampIgnored SealCode = "time-stamp-ignored"
	// Fails: the timestamp has the wrong imprint or an invalid signature.
	TimestampInvalid SealCode = "time-stamp-invalid"
	// Fails: another signature in the document fails its checks.
	OtherSignatureBad SealCode = "other-signature-bad"
	// Fails: the only problem with another signature is that its key is KeyBarred.
	OtherSignatureRevoked SealCode = "other-signature-revoked"
	// Undecided: another signature in the document is undecided.
	OtherSignatureOpen SealCode = "other-signature-open"
	// Undecided: the only problem with another signature is a key that is KeyCRLUnavailable.
	OtherSignatureCRLUnavailable SealCode = "other-signature-crl-unavailable"
)

// A SealFinding is a result of CheckSeals.
type SealFinding struct {
	Code   SealCode
	Detail string // one English clause without personal data
}
