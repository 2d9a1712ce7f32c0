package verdict

import (
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// withoutRenewed drops the verdicts under anchors that yield to another certificate for the same key. verdicts[i] belongs to signers[i].
//
// A CA may renew a certificate and keep its key. A signature then verifies under both anchors, and would fail under the one whose
// certificate was not in force.
func withoutRenewed(signers []signer, verdicts []*Verdict) (kept []*Verdict) {
	for i, v := range verdicts {
		yields := false
		for k, other := range verdicts {
			yields = yields || yieldsTo(&signers[i], v, &signers[k], other)
		}
		if !yields {
			kept = append(kept, v)
		}
	}
	return kept
}

// yieldsTo reports whether the verdict under other replaces the verdict under s. The newest certificate that covers the time of issue
// decides. A thief of the key can state any time, so an anchor never yields if it is suspended or its key may be
// stolen, and a newer one does not yield if the status of its certificate is worse.
func yieldsTo(s *signer, v *Verdict, other *signer, others *Verdict) bool {
	a, b := s.anchor, other.anchor
	renewal := s.carried+other.carried == 0 && a.Province == b.Province && a.Authority == b.Authority &&
		a.Certificate.SigningKey() == b.Certificate.SigningKey() && a.Certificate.NotAfter != b.Certificate.NotAfter
	if !renewal || !a.CompromisedSince.IsZero() || v.keySuspect || a.Status == list.Suspended || !coversIssue(others) {
		return false
	}
	if a.Certificate.NotAfter < b.Certificate.NotAfter {
		return true
	}
	return !coversIssue(v) && !v.Outcome(StepStatus).worseThan(others.Outcome(StepStatus))
}

// coversIssue reports whether the anchor's certificates and its grant had begun and not expired at the time of issue.
func coversIssue(v *Verdict) bool {
	return !v.Has(CertificateNotInForce) && !v.Has(AnchorNotYetGranted)
}

// mayBeStolen reports whether a certificate has an adverse status other than an orderly end.
func mayBeStolen(s statuslog.Status) bool {
	return s == statuslog.StatusRevoked || s != 0 && s != statuslog.StatusValid && !s.Final()
}
