package verdict

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Certificates and seals share one rule. Their retirement or revocation does not affect earlier
// signatures, but the signing time is stated by the signer. That time is trusted only if the status
// rules out a compromise, or if a timestamp or an earlier issuance in the log confirms it. Rule V13
// states this for certificates.

// A signingContext describes one use of a certificate or a seal, with the data by which it is
// judged.
type signingContext struct {
	province  *registry.Province
	log       registry.Log // the province's status log
	isLogOpen bool

	// signedAt comes from a timestamp, or else is the time that the signer states.
	signedAt trust.Time
	// isUndated is true if the signer states no time, so that signedAt is assumed.
	isUndated bool
	// provenAt is a time at which the signature is proven to have existed, by a trusted timestamp
	// or by the issuer's signature over it. It is 0 if there is no proof.
	provenAt trust.Time
	// issuingAuthority is the authority whose issuance of the credential in the log covers the
	// signature, or "" if there is none.
	issuingAuthority string
}

func (s *signingContext) existedBefore(t trust.Time) bool { return s.provenAt != 0 && s.provenAt < t }

// signingFindings are the findings about one kind of subject. In the field names, Before and Later
// say when the status began, relative to the signing.
type signingFindings struct {
	revokedBefore, revokedLaterProven, revokedLaterUnproven       Finding
	suspendedBefore, suspendedLaterProven, suspendedLaterUnproven Finding
	retiredBefore, retiredLater                                   Finding
	suspendedPastGrace, otherStatus                               Finding
}

// newSigningContext returns the context of a signature made at the time of issue, as province p
// sees it. The context has no proof of the signature's age.
func (j *judgement) newSigningContext(p *registry.Province) signingContext {
	log, err := j.openLog(p.Code)
	return signingContext{
		province:  p,
		log:       log,
		isLogOpen: err == nil,
		signedAt:  j.issuedAt,
		isUndated: j.cred.IssuedAt.IsZero() && !j.isTimestamped,
	}
}

// issuerContext returns the context of the issuer's own signature.
func (j *judgement) issuerContext(s *signer) signingContext {
	signingCtx := j.newSigningContext(s.province)
	signingCtx.issuingAuthority = s.anchor.Authority
	if j.isTimestamped {
		signingCtx.provenAt = j.issuedAt
	}

	return signingCtx
}

// foldSignerState folds one authority's events about a certificate or a seal at the requested time.
// An attacker can backdate signatures, so a compromise and a doubt apply to any requested time.
func (j *judgement) foldSignerState(entries []statuslog.Entry, now trust.Time) statuslog.State {
	state := statuslog.Fold(entries, j.validAt)
	currentState := statuslog.Fold(entries, now)
	isInForce := state.Status == 0 || state.Status == statuslog.StatusValid
	compromiseApplies := currentState.Status == statuslog.StatusRevoked && (isInForce || state.IsFinal)
	doubtApplies := currentState.Status == statuslog.StatusInDoubt && isInForce
	if compromiseApplies || doubtApplies {
		return currentState
	}

	return state
}

// judgeStatusAtSigning judges one use of a certificate or seal, given its entries and their state.
// label names the certificate or seal in the detail.
func (j *judgement) judgeStatusAtSigning(
	v *Verdict,
	signingCtx *signingContext,
	findings *signingFindings,
	label string,
	entries []statuslog.Entry,
	state statuslog.State,
) {
	if state.Status == 0 || state.Status == statuslog.StatusValid {
		return
	}

	detail := fmt.Sprintf("%s: %s since %s", label, state.Status, state.Since)
	reportByProof := func(proven, unproven Finding) {
		switch {
		case proven == unproven: // no proof would change the finding
			v.report(unproven, detail)
		case signingCtx.existedBefore(state.Since):
			v.report(proven, detail+"; a timestamp proves that the signature is older")
		case j.hasLoggedIssuance(signingCtx, func(e statuslog.Entry) bool { return e.Recorded < state.Since }):
			v.report(proven, detail+"; the log has an earlier issuance of this content")
		case revocation.IsRevokedWithoutReason(entries) &&
			j.hasLoggedIssuance(signingCtx, func(statuslog.Entry) bool { return true }):
			// CAs list replaced certificates without a reason, and the authority learns of it only
			// afterwards.
			v.report(proven, detail+"; the CA gives no reason, and the authority has affirmed this content")
		default:
			v.report(unproven, detail)
		}
	}

	beganAfterSigning := !signingCtx.isUndated && !signingCtx.signedAt.IsZero() && signingCtx.signedAt < state.Since
	isSuspended := state.Status == statuslog.StatusSuspended
	isRevoked := state.Status == statuslog.StatusRevoked
	switch {
	case state.Status == statuslog.StatusInDoubt:
		v.report(StatusInDoubt, detail)
	case isSuspended && signingCtx.isLogOpen && j.isPastGrace(signingCtx.province):
		v.report(findings.suspendedPastGrace, detail)
	case !isSuspended && !state.Status.IsFinal():
		v.report(findings.otherStatus, detail)
	case !beganAfterSigning && isSuspended:
		v.report(findings.suspendedBefore, detail)
	case !beganAfterSigning && isRevoked:
		v.report(findings.revokedBefore, detail)
	case !beganAfterSigning:
		v.report(findings.retiredBefore, detail)
	case statuslog.HistoryLength(entries) > statuslog.MaxHistory: // the unread events may include an earlier compromise
		v.report(findings.otherStatus, detail)
	case hasUnsettledVoidEntry(entries, signingCtx.signedAt):
		v.report(StatusInDoubt, detail)
	case isSuspended:
		reportByProof(findings.suspendedLaterProven, findings.suspendedLaterUnproven)
	case isRevoked:
		reportByProof(findings.revokedLaterProven, findings.revokedLaterUnproven)
	default:
		v.report(findings.retiredLater, detail)
	}
}

// hasLoggedIssuance reports whether the issuer's authority has logged the signed content in an
// entry that satisfies isEarlyEnough. The entry is an issuance, or the affirmation of a bare file.
// Events about a handle or an identifier prove nothing, because an attacker can sign other content
// under those names. An unreadable log proves nothing either.
func (j *judgement) hasLoggedIssuance(signingCtx *signingContext, isEarlyEnough func(statuslog.Entry) bool) bool {
	if !signingCtx.isLogOpen || signingCtx.issuingAuthority == "" {
		return false
	}

	hasProof := func(lookup statusLookup) bool {
		entries, err := signingCtx.log.Events(signingCtx.issuingAuthority, lookup.kind, lookup.subjects...)
		if err != nil {
			return false
		}

		return slices.ContainsFunc(entries, func(e statuslog.Entry) bool {
			// The marker from statuslog.OverflowEntries has made-up dates, but its status is not
			// valid.
			return !e.Void && e.Status == statuslog.StatusValid && isEarlyEnough(e)
		})
	}

	if j.cred.IsFileWithoutIdentifier() && !j.isJudgingOriginal {
		subjects, _ := signingCtx.province.FileSubjects(j.input.SubjectKeys, j.cred.File.IssuerRangeDigest)
		if hasProof(statusLookup{kind: statuslog.KindAffirmation, subjects: subjects}) {
			return true
		}
	}

	return hasProof(j.issuanceLookup())
}

// issuanceLookup returns the lookup for the name under which an authority logs that it has issued
// the signed content.
func (j *judgement) issuanceLookup() statusLookup {
	var subject trust.Subject
	switch {
	case j.isJudgingOriginal:
		subject = j.cred.Original.Issuance
	case j.cred.HashedMessage != nil:
		subject = statuslog.HashedIssuanceSubject(j.cred.HashedMessage.SM3, j.cred.Signature)
	default:
		subject = statuslog.IssuanceSubject(j.cred.Message, j.cred.Signature)
	}

	return statusLookup{kind: statuslog.KindIssuance, subjects: []trust.Subject{subject}}
}

// hasUnsettledVoidEntry reports whether a void entry would affect a signature made at signedAt, and
// the authority has neither denied nor repeated that entry. Fold reports no doubt when there is an
// adverse status, but that status may not affect the signature.
func hasUnsettledVoidEntry(entries []statuslog.Entry, signedAt trust.Time) bool {
	return slices.ContainsFunc(entries, func(entry statuslog.Entry) bool {
		affectsSigning := entry.Status == statuslog.StatusRevoked || entry.Effective <= signedAt
		if !entry.Void || !affectsSigning {
			return false
		}

		deniesOrRepeats := func(other statuslog.Entry) bool {
			if other.Void {
				return false
			}

			denies := other.Status == statuslog.StatusValid && other.Settles(&entry)
			repeats := other.Status == entry.Status && other.Effective <= entry.Effective
			return denies || repeats
		}

		return !slices.ContainsFunc(entries, deniesOrRepeats)
	})
}
