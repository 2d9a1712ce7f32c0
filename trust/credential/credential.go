// Package credential defines the form that all credentials have after parsing.
//
// A credential arrives as a QR code, or as an OFD or PDF file with an electronic seal (电子印章).
// The subpackages qrcode, ofd and pdf each parse one format into a Credential, and package formats
// chooses among them. Package verdict sees only the Credential, so the rules about issuers, dates
// and revocation are written once for all formats.
//
// The fields of a Credential come from signed bytes unless their comment says otherwise. They are
// still untrusted, because parsing does not authenticate them: package verdict verifies the
// signature, checks the dates and looks up the issuer.
package credential

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A Claim is a field that a credential displays. It is personal data and must not appear in logs,
// metrics or errors.
type Claim struct{ Name, Value string }

// A Defect is a tolerated deviation from the format. It is reported but does not affect the verdict.
type Defect struct {
	Code   string // a short lower-case name from the format's bounded set
	Detail string // one English sentence without personal data
}

// A Credential is a parsed credential or presentation code of any format.
type Credential struct {
	Format         string         // as in an anchor's formats[]: "HT1", "OFD" …
	IsPresentation bool           // a short-lived presentation code, not the credential itself
	Province       trust.Province // the signed issuing province; "" when the format leaves it out
	Anchor         string         // signed anchor id; "" when the format has none
	Type           string         // credential type code (证照类型代码)
	Authority      string         // the issuing authority code (颁发机构代码) that the credential names; "" if none
	Handle         []byte         // 16-byte status handle; nil when none

	// Identifier is the unmodified identifier that the credential states, or "". The status lookup
	// derives the handle from it with the province's subject key. It may contain a citizen number
	// and must not appear in logs, metrics or errors.
	Identifier string

	// IssuedAt, NotBefore and ExpiresAt are zero if absent. A code without ExpiresAt never expires
	// (长期). A sealed file without it may have a date elsewhere; see Period.
	IssuedAt, NotBefore, ExpiresAt trust.Time

	// CopyExpiresAt is the expiry of an annotated copy (加注件), which the credential itself may
	// outlive. It is zero for originals.
	CopyExpiresAt trust.Time
	// CopyCauses lists the distinct causes (加注件制作事由) of an annotated copy. A copy of a copy
	// may have several. They are personal data.
	CopyCauses []string
	// Original is a copy's statement about the signature that it replaces, or nil.
	Original *Original
	// IsPrintout reports that this is the code on a copy's page, which covers only some of the
	// copy's fields.
	IsPrintout bool

	// KID is the key hint, or nil: a prefix, of at least 8 bytes, of the SM3 of the signer's
	// SubjectPublicKeyInfo. It only narrows the search for an anchor. The signature decides.
	KID []byte

	// Algorithm is the algorithm that the credential claims: a certs.Algorithm, or the name of an
	// algorithm that is not accepted. The anchor's key determines the actual algorithm.
	Algorithm string
	// Chain holds up to 3 embedded DER certificates, leaf first. In some formats it is unsigned.
	Chain [][]byte

	// HasUnacceptedAlgorithm reports that the issuer's signature, its seal or its references use an
	// algorithm that is never accepted. Such a document is never valid and cannot be affirmed.
	HasUnacceptedAlgorithm bool
	// Examination is what the format's parser found out about a signature whose Algorithm is never
	// accepted. It is NotExamined for any other signature.
	Examination Examination

	// Signer is Chain[0] if the format's parser has already parsed it, and nil otherwise.
	Signer *certs.Certificate

	// Message is the exact signed bytes (the Sig_structure for COSE). Signature is raw r ‖ s for
	// SM2, and as in PKCS #1 for RSA. Use VerifiesUnder to verify them.
	Message, Signature []byte
	// HashedMessage replaces Message if the signature is made directly over the range of a PDF.
	HashedMessage *HashedMessage

	// SealedDocument performs the additional checks of a sealed document. It is nil for other
	// formats.
	SealedDocument SealedDocument
	// Seals are the electronic seals of a sealed document, starting with that of the issuer's
	// signature if it has one.
	Seals []Seal
	// LaterSigners holds the signer of each signature that the issuer's first signature does not
	// cover, in the order of signing. An entry is nil if its certificate is unreadable. Such a
	// signature has no effect unless WithLastIssuerSignature accepts it.
	LaterSigners []*certs.Certificate
	// File describes the signed ranges of a PDF, or of an OFD without an identifier. It is nil
	// otherwise.
	File *File
	// Tags are the custom tags that the issuer's signature on an OFD file covers, or nil.
	Tags Tags

	// Container describes the input that encloses the credential, such as "an image", if that input
	// can display content that no signature covers. Otherwise it is "".
	Container string

	Fields  []Claim  // displayed claims, in the issuer's order
	Defects []Defect // tolerated deviations from the format

	// Digest identifies the token in caches and records. It is an SM3 over the COSE_Sign1, the
	// files of the OFD package, or the range, value and later bytes of a PDF.
	Digest trust.Digest
}

// A HashedMessage stands for signed bytes that are too long to copy for each signature of a file.
type HashedMessage struct {
	SM3 trust.Digest
	// SignedDigest is the input of certs.Certificate.VerifyDigest for the credential's Signer and
	// Algorithm. It is nil if that algorithm is not accepted.
	SignedDigest []byte
}

// VerifiesUnder reports whether the signature is valid under the key of cert, with an accepted
// algorithm.
func (c *Credential) VerifiesUnder(cert *certs.Certificate) bool {
	algorithm := certs.Algorithm(c.Algorithm)
	if c.HashedMessage == nil {
		return cert.Verify(algorithm, c.Message, c.Signature)
	}

	// An SM2 digest depends on the key.
	return cert.CanonicalKeyID() == c.Signer.CanonicalKeyID() &&
		cert.VerifyDigest(algorithm, c.HashedMessage.SignedDigest, c.Signature)
}

// An Examination says how a signature that can never be valid compares with the signed content,
// under the certificate that the document carries. No value counts in the document's favour.
type Examination int

// The results of an examination.
const (
	NotExamined Examination = iota // the form, algorithm or key is not supported, so nothing is known
	Mismatch                       // the content or the signature was altered
	WeakMatch                      // they match, but the algorithm, key or form is obsolete
	StrongMatch                    // they match under RSA-PSS or ECDSA, which no list can grant
)

// IsMatch reports whether the signature matches the content.
func (e Examination) IsMatch() bool { return e == WeakMatch || e == StrongMatch }

// An Original names the signer, signing time and content of the document from which a copy was made.
type Original struct {
	Signer    *certs.Certificate
	IssuedAt  trust.Time
	StampedAt trust.Time    // the time in its unverified timestamp; 0 if it has none
	Issuance  trust.Subject // see statuslog.IssuanceSubject
	Seals     []Seal        // the signature's seal, if any, with Subject, SealedAt, Maker and CreatedAt set
}

// IsCopy reports whether c is an annotated copy (加注件).
func (c *Credential) IsCopy() bool { return !c.CopyExpiresAt.IsZero() || len(c.CopyCauses) > 0 }
