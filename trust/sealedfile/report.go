package sealedfile

import (
	"cmp"
	"slices"
	"unicode"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Integrity says whether the content of a file is what its first signer signed. It ignores the
// seal, the dates and the roots, so decide by the [Outcome] instead.
type Integrity string

// The values of Integrity.
const (
	// ContentUnchanged means that the first signer's signature verifies and covers the whole content.
	ContentUnchanged Integrity = "intact"
	// ContentSignedAgain means that the first signature matches, and that a later signature with a
	// different key covers the whole content. The later signer may have changed the content.
	ContentSignedAgain Integrity = "signed-again"
	// ContentWeaklySigned means that the first signer's signature matches the whole content, but is too weak to
	// rule out a forgery. ContentSignedAgain takes precedence.
	ContentWeaklySigned Integrity = "weak"
	// ContentAltered means that the file contradicts its signature.
	ContentAltered Integrity = "altered"
	// ContentUnconfirmed means that the signature could not be checked, or does not cover everything.
	ContentUnconfirmed Integrity = "unconfirmed"
)

// A Report holds the details behind an [Outcome]. The signers chose the names in it, which may be
// personal data. Each name has at most 64 characters, all printable.
type Report struct {
	Integrity Integrity `json:"integrity"`
	// Signer is the name in the first signer's certificate, or empty if no signature is readable.
	Signer string `json:"signer,omitzero"`
	// SignedAt is the signing time that the signer states, or zero.
	SignedAt trust.Time `json:"signedAt,omitzero"`
	// LaterSigners names the signers whose keys differ from the first signer's, in order, if
	// one of them covers the file. Integrity is then ContentSignedAgain.
	LaterSigners []string `json:"laterSigners,omitzero"`
	// WeakSignature reports that the first signature matches, but is too weak to rule out a forgery.
	// Integrity is then ContentWeaklySigned or ContentSignedAgain.
	WeakSignature bool `json:"weakSignature,omitzero"`

	// Expired and NotYetValid compare the file's own dates with the present time. Both are false
	// unless IsCoveredByAnySigner is true, because otherwise anybody may have written those dates.
	Expired     bool `json:"expired,omitzero"`
	NotYetValid bool `json:"notYetValid,omitzero"`

	// CertificateNotInForce reports that SignedAt is outside the certificate's validity period.
	CertificateNotInForce bool `json:"certificateNotInForce,omitzero"`
	// Chain is present if roots were given, IsCoveredByAnySigner is true and the signature is not
	// weak. It concerns only the first signer.
	Chain *Chain `json:"chain,omitzero"`

	laterCerts []*certs.Certificate // of LaterSigners
}

// IsCoveredByAnySigner reports whether somebody's signature matches the whole content. That signature
// may be weak, or come from someone who edited the file and signed it again.
func (r *Report) IsCoveredByAnySigner() bool {
	return r.Integrity == ContentUnchanged || r.Integrity == ContentSignedAgain || r.Integrity == ContentWeaklySigned
}

// inspect returns the verdict of verdict.JudgeStandalone and a report. parsed and readErr are the
// results of formats.ReadAs, and roots may be nil. The report is nil unless the input is a sealed
// file with a readable signature.
func inspect(
	parsed *credential.Credential,
	readErr error,
	input verdict.Input,
	roots *Roots,
) (*verdict.Verdict, *Report) {
	v := verdict.JudgeStandalone(parsed, readErr, input)
	if v.Credential == nil || parsed.SealedDocument == nil {
		return v, nil
	}

	signer := parsed.Signer
	report := &Report{
		Integrity: ContentUnconfirmed,
		Signer:    certificateName(signer),
		SignedAt:  v.Credential.Issued,
		CertificateNotInForce: !parsed.IssuedAt.IsZero() &&
			!credential.WithinTimeZoneSkew(parsed.IssuedAt, signer.NotBefore, signer.NotAfter),
	}

	isWeak := v.HasFinding(verdict.AlgorithmWeak)
	switch {
	case isAltered(v):
		report.Integrity = ContentAltered
	case signatureMatches(v):
		if laterCerts, lastCred := laterSigners(parsed, input, isWeak); len(laterCerts) > 0 {
			report.Integrity = ContentSignedAgain
			report.LaterSigners = distinctNames(laterCerts)
			report.laterCerts = laterCerts

			// JudgeStandalone reads only the dates that the first signer signed. The later signer may
			// shorten that period, but not extend it.
			narrowValidityPeriod(v.Credential, lastCred)
		} else if coversAllContent(v) {
			report.Integrity = ContentUnchanged
		}
	}

	if !report.IsCoveredByAnySigner() {
		return v, report
	}

	report.Expired = !v.Credential.Expires.IsZero() && input.Now > v.Credential.Expires
	report.NotYetValid = input.Now < v.Credential.NotBefore
	report.WeakSignature = isWeak
	if isWeak && report.Integrity == ContentUnchanged {
		report.Integrity = ContentWeaklySigned
	}

	if !isWeak && roots != nil {
		report.Chain = roots.findChain(parsed, input)
		v.Claimed.ChainsToRoot = report.Chain.Confirmed // the user's roots take the place of the national ones
	}

	return v, report
}

// narrowValidityPeriod limits the dates of summary to the period that c states.
func narrowValidityPeriod(summary *verdict.Credential, c *credential.Credential) {
	start, expires := c.Period()
	summary.NotBefore = max(summary.NotBefore, start)
	if !expires.IsZero() {
		summary.Expires = min(expires, cmp.Or(summary.Expires, expires))
	}
}

// Problems returns the reasons of v that tell the user more than the report does. v must be the
// verdict of the same [Result].
func (r *Report) Problems(v *verdict.Verdict) []verdict.Reason {
	return slices.DeleteFunc(slices.Clone(v.Reasons), func(reason verdict.Reason) bool {
		isAboutLaterSigner := isAboutCoverage(reason) || reason.Finding == verdict.LaterSignature
		return reason.Finding == verdict.NoListAsked || (len(r.LaterSigners) > 0 && isAboutLaterSigner)
	})
}

// isAboutCoverage reports whether a reason only says that a signature leaves content uncovered.
func isAboutCoverage(reason verdict.Reason) bool {
	return reason.Finding == verdict.ChangedAfterSealing ||
		reason.Finding == verdict.ContentAppended ||
		reason.Finding == verdict.ContentNotCovered
}

func coversAllContent(v *verdict.Verdict) bool {
	return !slices.ContainsFunc(v.Reasons, isAboutCoverage)
}

// isAltered reports whether the file contradicts one of its signatures.
func isAltered(v *verdict.Verdict) bool { return v.HasCode(verdict.SignatureInvalid.Reason().Code) }

// signatureMatches reports whether the signature that v judges matches the content that it covers,
// even if the signature is weak.
func signatureMatches(v *verdict.Verdict) bool {
	relevant := *v
	relevant.Reasons = slices.DeleteFunc(slices.Clone(v.Reasons), func(reason verdict.Reason) bool {
		return isAboutCoverage(reason) || reason.Finding == verdict.AlgorithmWeak
	})

	return !isAltered(v) && !v.HasFinding(verdict.SignatureNotChecked) && relevant.SignedPartMatchesSignature()
}

// laterSigners returns the certificates of those who signed after the first signer's last signature,
// provided that one of their signatures covers the whole file. Anybody can put a name into a file,
// so the name in a signature that does not verify is ignored. So is a weak signature, unless
// allowWeak is set. lastCred is the credential under the signature that covers the file.
func laterSigners(
	firstCred *credential.Credential,
	input verdict.Input,
	allowWeak bool,
) (signers []*certs.Certificate, lastCred *credential.Credential) {
	isCovered := false
	lastCred = firstCred.WithLastIssuerSignature(func(next *credential.Credential) bool {
		singleSignature := *next
		singleSignature.LaterSigners = nil
		v := verdict.JudgeStandalone(&singleSignature, nil, input)
		if !signatureMatches(v) || (v.HasFinding(verdict.AlgorithmWeak) && !allowWeak) {
			return false
		}

		isCovered = coversAllContent(v)
		if next.Signer.KeyID() == firstCred.Signer.KeyID() {
			signers = nil
		} else {
			signers = append(signers, next.Signer)
		}

		return true
	})
	if !isCovered {
		return nil, nil
	}

	return signers, lastCred
}

func distinctNames(certificates []*certs.Certificate) (names []string) {
	for _, c := range certificates {
		if name := certificateName(c); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}

	return names
}

func certificateName(c *certs.Certificate) string { return printableName(c.DisplayName()) }

func printableName(name string) string {
	const maxRunes = 64
	runes := []rune(name)
	for i, r := range runes {
		if !unicode.IsGraphic(r) {
			runes[i] = unicode.ReplacementChar
		}
	}

	if len(runes) > maxRunes {
		return string(runes[:maxRunes-1]) + "…"
	}

	return string(runes)
}
