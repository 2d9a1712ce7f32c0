package verdict

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A CA keeps its key for many years, during which a root may certify that key several times and
// revoke the earlier certificates. A verdict uses the best of those certificates, but a compromise
// that is reported under any of them applies to all (rules V5 and V13).

// judgeKeyUseUnder is like judgeKeyUse, for a key that anchor covers. It sets use.anchor, and
// replaces the anchor's part of use.path with the best path for this use.
func (j *judgement) judgeKeyUseUnder(v *Verdict, anchor *list.AcceptedAnchor, use *keyUse) {
	use.anchor = &anchor.Anchor
	bestPath := anchor.BestPath(
		use.isCA(use.carriedCertCount),
		func(ca *certs.Certificate) list.Rank { return j.rankCA(use, ca) },
	)
	if !slices.Equal(bestPath, use.path[use.carriedCertCount:]) {
		use.path = slices.Concat(use.path[:use.carriedCertCount], bestPath)
	}

	j.judgeKeyUse(v, use)
}

// rankCA ranks a CA certificate by the worst finding that it would cause in the path of use.
func (j *judgement) rankCA(use *keyUse, ca *certs.Certificate) list.Rank {
	const pathIndex = 1 // the rules are the same at every position above the signer

	trialVerdict := newVerdict(j.input)
	if !use.isListedSealMaker() {
		j.judgeValidityPeriod(trialVerdict, use, ca, pathIndex)
		if certs.CheckPath([]*certs.Certificate{ca}, certs.PathOptions{Use: use.requiredUsage()}) != nil {
			trialVerdict.report(CertificateMayNotSign, "")
		}
	}

	isRoot := slices.ContainsFunc(j.view.National.Roots, func(root *certs.Certificate) bool {
		return root.Digest() == ca.Digest()
	})
	if !isRoot {
		j.judgeCertificate(trialVerdict, use, ca, pathIndex)
	}

	worstRank := list.RankInForce
	for _, reason := range trialVerdict.Reasons {
		worstRank = max(worstRank, rankReason(reason))
	}

	return worstRank
}

func rankReason(r Reason) list.Rank {
	switch {
	case r.Finding == CACertifiedLater:
		return list.RankCertifiedLater
	case r.Finding == CertificateNotInForce:
		return list.RankExpired
	case r.Outcome == Passed:
		return list.RankRevokedLater
	case r.Outcome == Unknown:
		return list.RankUndecided
	}

	return list.RankRevoked
}

// mayBeReplaced reports whether a certificate is superseded, or revoked by a CRL without a reason.
// Roots list a CA's old certificate in either way when they certify its key again.
func mayBeReplaced(entries []statuslog.Entry, state statuslog.State) bool {
	return state.Status == statuslog.StatusSuperseded ||
		(state.Status == statuslog.StatusRevoked && revocation.IsRevokedWithoutReason(entries))
}

// judgeCAKey applies a compromise of the key of CA i that was reported under a certificate outside
// the path. The certificates of rejected anchors count too, so that removing a root hides nothing.
func (j *judgement) judgeCAKey(v *Verdict, use *keyUse, key registry.ListedKey, i int) {
	judgeOtherCert := func(c *certs.Certificate) {
		if c.Digest() == use.path[i].Digest() {
			return
		}

		for entries, state := range j.certificateStates(v, use, c) {
			if revocation.MayBeCompromised(entries, state) {
				label := fmt.Sprintf("the key of certificate %d of the path", i+1)
				j.judgeStatusAtSigning(v, &use.signingContext, &certificateFindings, label, entries, state)
			}
		}
	}

	for _, listedCert := range key.Certificates {
		judgeOtherCert(listedCert.Certificate)
	}

	for _, c := range key.RefusedCertificates {
		judgeOtherCert(c)
	}
}
