package verdict

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An AnchorState says what keeps the signatures of a granted anchor from passing, if they have no
// proof of their age. The zero value means that nothing does.
type AnchorState struct {
	// RejectsNew is true if a new signature does not pass, because of a revocation of any kind, a
	// hold or a compromise. That may concern a CA, or another certificate for the same key.
	RejectsNew bool
	// RejectsOld is true if even the oldest signature does not pass for such a cause. It is false
	// after an orderly end.
	RejectsOld bool
	// EndedAt is when the anchor's own certificate first got a final status, or zero.
	EndedAt trust.Time
	// IsCRLUnavailable is true if a CRL is missing or past its grace period.
	IsCRLUnavailable bool
}

// JudgeAnchor applies rules V8, V13 and V14 to a granted anchor from a trust list of view. It does
// not examine the usage or validity periods of certificates, or any certificate below the anchor. It
// fails if the province's status log is incomplete or cannot be read.
func JudgeAnchor(
	view *registry.View,
	statusReader registry.StatusReader,
	anchor *list.AcceptedAnchor,
	now trust.Time,
) (AnchorState, error) {
	log, err := view.OpenLog(statusReader, anchor.Province, now, nil)
	if err != nil {
		return AnchorState{}, err
	}

	j := &judgement{
		view:         view,
		statusReader: statusReader,
		cred:         new(credential.Credential),
		input:        Input{Now: now},
		validAt:      log.Now,
	}
	use := keyUse{
		signingContext:  signingContext{province: log.Province, log: log, isLogOpen: true},
		role:            list.RoleIssuer,
		path:            anchor.Path,
		startsAtCA:      anchor.Certificate.IsCA,
		authorities:     []string{anchor.Authority},
		grantRequiredAt: anchor.Since,
	}
	judgeSignatureAt := func(signedAt trust.Time) *Verdict {
		v := newVerdict(j.input)
		datedUse := use
		datedUse.signedAt = signedAt
		j.judgeKeyUseUnder(v, anchor, &datedUse)
		return v
	}

	const earliestTime trust.Time = 1
	onOld := judgeSignatureAt(earliestTime)
	onNew := judgeSignatureAt(log.Now)

	var endedAt trust.Time
	for _, state := range j.certificateStates(onNew, &use, anchor.Certificate) {
		if state.Status.IsFinal() {
			endedAt = min(cmp.Or(endedAt, state.Since), state.Since)
		}
	}

	if onOld.HasFinding(StatusUnavailable) || onNew.HasFinding(StatusUnavailable) {
		return AnchorState{}, trust.Refuse(trust.NotReady, "the status of anchor %s cannot be read", anchor.ID)
	}

	return AnchorState{
		RejectsNew:       slices.ContainsFunc(onNew.Reasons, isRevocationProblem),
		RejectsOld:       slices.ContainsFunc(onOld.Reasons, isRevocationProblem),
		EndedAt:          endedAt,
		IsCRLUnavailable: slices.ContainsFunc(onNew.Reasons, Reason.isCRLUnavailable),
	}, nil
}

// isRevocationProblem reports whether a finding of judgeKeyUse under a granted anchor follows from a
// revocation or a compromise.
func isRevocationProblem(r Reason) bool {
	if r.Outcome == Passed || r.isCRLUnavailable() {
		return false
	}

	return r.Step == StepStanding || r.Step == StepStatus
}
