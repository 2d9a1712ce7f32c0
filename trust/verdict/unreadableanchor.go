package verdict

import (
	"fmt"
	"iter"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A different release may have accepted an anchor whose certificates this build cannot parse. The
// steps never see such an anchor, so their verdict on a credential that depends on it may be wrong
// in either direction, and is replaced here. See decision 0012.

// An unreadableAnchor is a result of list.Selection.UnreadableAnchors.
type unreadableAnchor struct {
	*list.Anchor
	province trust.Province
}

func (a unreadableAnchor) detail() string {
	return fmt.Sprintf("this release cannot read a certificate of anchor %s of %s", a.ID, a.province)
}

// collectUnreadableCandidates records the unreadable anchors that may cover the signer. The
// candidates of search must have been loaded.
func (s *signerSearch) collectUnreadableCandidates(
	p *registry.Province,
	search registry.AnchorSearch,
	chain *carriedChain,
) {
	if !p.List.HasUnreadableAnchors() {
		return
	}

	if len(chain.certificates) > 0 {
		search.SignerCert = chain.certificates[0]
	}

	for anchor := range p.UnreadableCandidates(search) {
		s.unreadableCandidates = append(s.unreadableCandidates, unreadableAnchor{anchor.Entry, p.Code})
	}
}

// findUnreadableTimestamper returns an unreadable anchor that may have made a timestamp which the
// steps have ignored.
func (j *judgement) findUnreadableTimestamper(issuer *signer) (_ unreadableAnchor, found bool) {
	trustList := issuer.province.List
	if !trustList.HasUnreadableAnchors() || j.cred.SealedDocument == nil {
		return unreadableAnchor{}, false
	}

	if j.cred.SealedDocument.UnverifiedTimestamp() == 0 || j.withTimestamp(issuer).isTimestamped {
		return unreadableAnchor{}, false
	}

	for anchor := range trustList.SelectByFlags(list.RoleTimestamp.Flag()).UnreadableAnchors() {
		return unreadableAnchor{anchor.Entry, issuer.province.Code}, true
	}

	return unreadableAnchor{}, false
}

// judgeWithUnreadableTimestamper replaces v, the verdict that ignores the timestamp. It keeps the
// failures that the timestamp could not remove, because anybody can add one to a document.
func (j *judgement) judgeWithUnreadableTimestamper(v *Verdict, signers []signer, anchor unreadableAnchor) *Verdict {
	stamped := *j
	stamped.issuedAt = j.cred.SealedDocument.UnverifiedTimestamp()
	stamped.isTimestamped = true
	stamped.isIssueTimeAssumed = false
	stampedVerdicts := judgeUnderEachSigner(signers, stamped.judgeUnderSigner)

	unlisted := &unlistedJudgement{judgement: j, verdict: j.verdictWithoutSigner(AnchorUnreadable, anchor.detail())}
	unlisted.judgeContent() // replaces StepFormat, which ignores the timestamp in stampedVerdicts too
	unlisted.copyFindings(v, func(r Reason) bool {
		lacksFinding := func(other *Verdict) bool { return !other.HasFinding(r.Finding) }
		return r.Outcome == Failed && r.Step != StepFormat && !slices.ContainsFunc(stampedVerdicts, lacksFinding)
	})

	return unlisted.verdict.conclude()
}

// judgeUnderUnreadableAnchors returns the verdict on a credential that an unreadable anchor may have
// issued. The credential is indeterminate, unless there is evidence against it that holds under any
// of its possible anchors.
func (j *judgement) judgeUnderUnreadableAnchors(search *signerSearch, readableSigners []signer) *Verdict {
	candidates := search.unreadableCandidates
	unlisted := &unlistedJudgement{
		judgement:     j,
		claimedOrigin: j.readClaimedOrigin(),
		verdict:       j.verdictWithoutSigner(AnchorUnreadable, candidates[0].detail()),
	}
	if unlisted.signatureErr == errWrongSignature {
		return j.verdictWithoutSigner(SignatureInvalid, "under the certificate that the credential carries")
	}

	unlisted.judgeContent()
	unlisted.judgeRevocations()
	for i := range readableSigners {
		unlisted.copyFindings(j.judgeUnderSigner(&readableSigners[i]), func(r Reason) bool {
			return r.Finding == KeyCompromised || r.Finding == KeyCompromisedUnproven
		})
	}

	// The signature cannot be verified. But if the credential names its key, then it is either from
	// one of these anchors or forged.
	if len(readableSigners) == 0 && search.namesSigningKey() {
		unlisted.judgeUnreadableCandidates(candidates)
	}

	return unlisted.verdict.conclude()
}

// judgeUnreadableCandidates reports the withdrawals and thefts of the signer's possible anchors,
// unless one of them could issue the credential.
func (j *unlistedJudgement) judgeUnreadableCandidates(candidates []unreadableAnchor) {
	couldIssue := func(a unreadableAnchor) bool {
		status, _, _ := a.StatusAt(j.issuedAt)
		return status != list.Withdrawn && a.CompromisedSince.IsZero()
	}
	if slices.ContainsFunc(candidates, couldIssue) {
		return
	}

	for _, anchor := range candidates {
		j.judgeUnusedAnchor(anchor.province, anchor.Anchor)
	}
}

// newUnreadableJudgement starts the judgement of a key other than the issuer's. anchor may cover
// that key, and belongs to the issuer's province.
func (j *judgement) newUnreadableJudgement(anchor unreadableAnchor) *unlistedJudgement {
	v := newVerdict(j.input)
	v.report(AnchorUnreadable, anchor.detail())
	origin := claimedOrigin{homeProvinces: []trust.Province{anchor.province}}
	return &unlistedJudgement{judgement: j, claimedOrigin: origin, verdict: v}
}

// judgePartyUnderUnreadableAnchors yields the findings about a maker or a co-signer under each
// unreadable anchor that may cover it. The caller must have tried coveringAnchors, which loads them.
func (j *judgement) judgePartyUnderUnreadableAnchors(
	cert *certs.Certificate,
	role list.Role,
	signingCtx signingContext,
) iter.Seq[*Verdict] {
	return func(yield func(*Verdict) bool) {
		p := signingCtx.province
		if !p.List.HasUnreadableAnchors() {
			return
		}

		for anchor := range p.CoveringAnchors(cert, role).UnreadableAnchors() {
			unlisted := j.newUnreadableJudgement(unreadableAnchor{anchor.Entry, p.Code})
			if len(anchor.Entry.Subjects) == 0 { // otherwise it is a CA, which may not have issued cert
				use := &keyUse{signingContext: signingCtx, anchor: anchor.Entry, grantRequiredAt: j.issuedAt}
				unlisted.judgeUnlistedKeyUse(use, true)
			}

			if !yield(unlisted.verdict) {
				return
			}
		}
	}
}
