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

// couldSignUnder is couldSign for a key that anchor covers. It sets use.entry, and replaces the
// anchor's part of use.path by the best path for this use.
func (j *judgement) couldSignUnder(v *Verdict, anchor *list.AcceptedAnchor, use *keyUse) {
	use.entry = &anchor.Anchor
	best := anchor.BestPath(use.isCA(use.carried), func(ca *certs.Certificate) list.Rank { return j.rankCA(use, ca) })
	if !slices.Equal(best, use.path[use.carried:]) {
		use.path = slices.Concat(use.path[:use.carried], best)
	}

	j.couldSign(v, use)
}

// rankCA ranks a CA certificate by the worst finding that it would cause in the path of use.
func (j *judgement) rankCA(use *keyUse, ca *certs.Certificate) list.Rank {
	const position = 1 // the rules are the same at every position above the signer

	trial := newVerdict(j.in)
	if !use.isListedMaker() {
		j.judgeValidity(trial, use, ca, position)
		if certs.CheckPath([]*certs.Certificate{ca}, certs.PathOptions{Use: use.purpose()}) != nil {
			trial.report(CertificateMayNotSign, "")
		}
	}

	isRoot := slices.ContainsFunc(j.view.National.Roots, func(root *certs.Certificate) bool {
		return root.Digest() == ca.Digest()
	})
	if !isRoot {
		j.judgeCertificate(trial, use, ca, position)
	}

	worst := list.RankInForce
	for _, reason := range trial.Reasons {
		worst = max(worst, rankReason(reason))
	}

	return worst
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
	judgeOther := func(c *certs.Certificate) {
		if c.Digest() == use.path[i].Digest() {
			return
		}

		for entries, state := range j.statements(v, use, c) {
			if revocation.MayBeCompromised(entries, state) {
				what := fmt.Sprintf("the key of certificate %d of the path", i+1)
				j.judgeSigning(v, &use.signing, &certificateCodes, what, entries, state)
			}
		}
	}

	for _, listed := range key.Certificates {
		judgeOther(listed.Certificate)
	}

	for _, c := range key.RejectedCertificates {
		judgeOther(c)
	}
}
