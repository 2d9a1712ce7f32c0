package verdict

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Certificates and seals share one rule. Their end spares earlier signatures, but the signer states the signing time. That time is trusted
// only if the status rules out a theft, or if a time stamp or an earlier issuance in the log confirms it.

// A signing is one use of a certificate or a seal.
type signing struct {
	detail func(status string) string // names the certificate or seal
	codes  *signingCodes

	at      trust.Time // from a time stamp, or else as stated; 0 if unknown
	stamped trust.Time // a trusted time stamp proves that the signature existed then; 0 if none does
}

// signingCodes are the findings about one kind of subject. Before and later say when the status began, relative to the signing.
type signingCodes struct {
	stolenBefore, stolenLaterProven, stolenLaterUnproven          Code
	suspendedBefore, suspendedLaterProven, suspendedLaterUnproven Code
	endedBefore, endedLater                                       Code
	suspendedPastGrace, other                                     Code
}

// judgeSigningMeans checks the status of all that made the credential: its signer's certificates and its seals.
func (j *judgement) judgeSigningMeans(v *Verdict, s *signer, f *statusFacts) {
	j.judgeCertificates(v, s, f)
	j.judgeSealStatuses(v, s, f)
}

// issuersSigning returns the issuer's own signing.
func (j *judgement) issuersSigning(codes *signingCodes, detail func(string) string) signing {
	use := signing{detail: detail, codes: codes, at: j.cred.Issued}
	if j.proved {
		use.at, use.stamped = j.issued, j.issued
	}
	return use
}

// signingState folds one authority's events about a certificate or a seal at the requested time. A thief can backdate signatures, so a
// theft and a doubt apply to any requested time.
func (j *judgement) signingState(entries []statuslog.Entry, now trust.Time) statuslog.State {
	state, latest := statuslog.Fold(entries, j.validAt), statuslog.Fold(entries, now)
	inForce := state.Status == 0 || state.Status == statuslog.StatusValid
	if latest.Status == statuslog.StatusRevoked && (inForce || state.Final) || latest.Status == statuslog.StatusInDoubt && inForce {
		return latest
	}
	return state
}

// judgeSigning judges a signing by a state of the entries.
func (j *judgement) judgeSigning(v *Verdict, s *signer, f *statusFacts, use signing, entries []statuslog.Entry, state statuslog.State) {
	if state.Status == 0 || state.Status == statuslog.StatusValid {
		return
	}
	detail := use.detail(fmt.Sprintf("%s since %s", state.Status, state.Since))
	byProof := func(proven, unproven Code) {
		switch {
		case proven == unproven:
			v.report(unproven, detail)
		case use.stamped != 0 && use.stamped < state.Since:
			v.report(proven, detail+"; a time stamp proves that the signature is older")
		case j.registered(s.anchor, f, func(e statuslog.Entry) bool { return e.Recorded < state.Since }):
			v.report(proven, detail+"; the log has an earlier issuance of this content")
		default:
			v.report(unproven, detail)
		}
	}
	c, later := use.codes, !use.at.IsZero() && use.at < state.Since
	switch suspended, stolen := state.Status == statuslog.StatusSuspended, state.Status == statuslog.StatusRevoked; {
	case state.Status == statuslog.StatusInDoubt:
		v.report(StatusInDoubt, detail)
	case suspended && j.pastGrace(s.province):
		v.report(c.suspendedPastGrace, detail)
	case !suspended && !state.Status.Final():
		v.report(c.other, detail)
	case !later && suspended:
		v.report(c.suspendedBefore, detail)
	case !later && stolen:
		v.report(c.stolenBefore, detail)
	case !later:
		v.report(c.endedBefore, detail)
	case statuslog.HistoryLength(entries) > statuslog.MaxHistory: // the unread events may have an earlier theft
		v.report(c.other, detail)
	case hidesDoubt(entries, use.at):
		v.report(StatusInDoubt, detail)
	case suspended:
		byProof(c.suspendedLaterProven, c.suspendedLaterUnproven)
	case stolen:
		byProof(c.stolenLaterProven, c.stolenLaterUnproven)
	default:
		v.report(c.endedLater, detail)
	}
}

// hidesDoubt reports whether a void entry would affect a signing at the given time, and the authority has neither denied nor repeated it.
// A fold shows no doubt beside an adverse status, but that status may spare the signing.
func hidesDoubt(entries []statuslog.Entry, at trust.Time) bool {
	return slices.ContainsFunc(entries, func(void statuslog.Entry) bool {
		settles := func(e statuslog.Entry) bool {
			return !e.Void && (e.Status == statuslog.StatusValid && e.Settles(&void) || e.Status == void.Status && e.Effective <= void.Effective)
		}
		return void.Void && (void.Status == statuslog.StatusRevoked || void.Effective <= at) && !slices.ContainsFunc(entries, settles)
	})
}

type statusFacts struct {
	log        registry.Log
	incomplete error // why log is not open
}

func (j *judgement) readStatus(s *signer) *statusFacts {
	f := new(statusFacts)
	f.log, f.incomplete = j.log(s.anchor.Province)
	return f
}
