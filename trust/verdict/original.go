package verdict

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// maxCopyLifetime is in seconds: the 90 days of a copy plus the rest of the last day. It limits how
// long a withdrawn key can be used for backdated copies.
const maxCopyLifetime trust.Time = 91 * 24 * 3600

// originalFormat is the only format of which copies are made.
const originalFormat = "OFD"

// hasRequiredRole reports whether the anchor's role lets it sign the credential. A copy maker's
// copy must expire, and must lead to the status and the issuer of its original.
func (j *judgement) hasRequiredRole(anchor *list.AcceptedAnchor) bool {
	cred := j.cred
	if !anchor.HasRole(list.RoleCopyMaker) {
		return anchor.HasRole(list.RoleIssuer)
	}

	leadsToOriginal := cred.Original != nil && cred.Identifier != ""
	expiresInTime := !cred.CopyExpiresAt.IsZero() && cred.CopyExpiresAt <= j.issuedAt+maxCopyLifetime
	return !j.isJudgingOriginal && leadsToOriginal && expiresInTime
}

// requiredFormat returns the format that the signer's anchor must be granted. A copy requires the
// format of its original, whatever its own format: a PDF grant is for files that state nothing, and
// an HT1 grant says nothing about sealing.
func (j *judgement) requiredFormat() string {
	if j.cred.Original != nil {
		return originalFormat
	}

	return j.cred.Format
}

// judgeOriginal judges the signature that a copy replaces: its signer, its seal and the seal's
// maker. Otherwise a new seal would validate a document that was sealed during a suspension or with
// a stolen key. It can only worsen v. The copy's maker cannot tell whether the original's timestamp
// is trusted, so that time must pass too, and proves nothing.
//
// If the sealer is a copy maker, the original must come from the same authority, and its anchor
// decides step 8.
func (j *judgement) judgeOriginal(v *Verdict, sealer *signer) {
	original := j.cred.Original
	if original == nil {
		return
	}

	originalCred := *j.cred
	keyID := original.Signer.KeyID()
	originalCred.Province = sealer.anchor.Province
	originalCred.IssuedAt = original.IssuedAt
	originalCred.Seals = original.Seals
	originalCred.Signer = original.Signer
	originalCred.Chain = [][]byte{original.Signer.Raw}
	originalCred.KID = keyID[:]

	originalJudgement := *j
	originalJudgement.cred = &originalCred
	originalJudgement.isTimestamped = false
	originalJudgement.isJudgingOriginal = true

	search := originalJudgement.newSignerSearch(&originalCred)
	search.assumeSignatureValid = true
	signers, finding, detail := search.findSigners()
	if candidates := search.unreadableCandidates; len(candidates) > 0 {
		originalJudgement.issuedAt = max(original.IssuedAt, original.StampedAt)
		unlisted := originalJudgement.newUnreadableJudgement(candidates[0])
		if len(signers) == 0 {
			unlisted.judgeUnreadableCandidates(candidates)
		}

		v.mergeProblems(unlisted.verdict.Reasons, "the original's signature: %s")
		return
	}

	// Each filter sets the finding that is reported if it leaves no signer.
	if len(signers) > 0 {
		signers = slices.DeleteFunc(signers, originalJudgement.isListedForOtherAuthority)
		finding = IssuerNotEnrolled
		detail = listedForOthersDetail
	}

	isCopyMaker := sealer.anchor.HasRole(list.RoleCopyMaker)
	if isCopyMaker && len(signers) > 0 {
		signers = slices.DeleteFunc(signers, func(s signer) bool { return !s.sameAuthority(*sealer) })
		finding = AuthorityMismatch
		detail = "the issuer is not the copy maker's authority"
	}

	if len(signers) == 0 {
		v.reportOnce(finding, "the original's signature: "+detail)
		return
	}

	signers = originalJudgement.preferGranted(signers)
	issueTimes := slices.Compact([]trust.Time{original.IssuedAt, cmp.Or(original.StampedAt, original.IssuedAt)})
	for _, issuedAt := range issueTimes {
		originalJudgement.issuedAt = issuedAt
		for _, originalVerdict := range judgeUnderEachSigner(signers, originalJudgement.judgeOriginalSigner) {
			v.mergeProblems(originalVerdict.Reasons, "the original's signature: %s")
			v.copyCRLNote(originalVerdict)
		}
	}

	if isCopyMaker {
		j.judgeLicence(v, signers[0].province, licenceOf(j.cred, &signers[0].anchor.Anchor))
	}
}

func (j *judgement) judgeOriginalSigner(s *signer) *Verdict {
	v := newVerdict(j.input)
	j.judgeSigner(v, s)
	j.judgeNamedSealMakers(v, s)
	return v
}
