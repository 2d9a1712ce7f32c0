package verdict

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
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
	couldIssue := func(a unreadableAnchor) bool {
		status, _, _ := a.StatusAt(j.issuedAt)
		return status != list.Withdrawn && a.CompromisedSince.IsZero()
	}
	if len(readableSigners) == 0 && search.namesSigningKey() && !slices.ContainsFunc(candidates, couldIssue) {
		for _, anchor := range candidates {
			unlisted.judgeUnusedAnchor(anchor.province, anchor.Anchor)
		}
	}

	return unlisted.verdict.conclude()
}
