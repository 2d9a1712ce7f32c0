package verdict

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Certificates and seals share one rule. Their end spares earlier signatures, but the signer states
// the signing time. That time is trusted only if the status rules out a theft, or if a time stamp
// or an earlier issuance in the log confirms it. Rule V13 states this for certificates.

// A signing is one use of a certificate or a seal, with the data by which it is judged.
type signing struct {
	province *registry.Province
	log      registry.Log // of province
	logOpen  bool

	// from a time stamp, or else as stated
	at trust.Time
	// the signer states no time, so at is assumed
	undated bool
	// a trusted time stamp, or the issuer's signature over it, proves that the signature existed
	// then; 0 if none does
	existed trust.Time
	// the authority whose issuance of the credential in the log covers the signature; "" if none does
	issuer string
}

func (s *signing) existedBefore(t trust.Time) bool { return s.existed != 0 && s.existed < t }

// signingCodes are the findings about one kind of subject. Before and later say when the status
// began, relative to the signing.
type signingCodes struct {
	stolenBefore, stolenLaterProven, stolenLaterUnproven          Finding
	suspendedBefore, suspendedLaterProven, suspendedLaterUnproven Finding
	endedBefore, endedLater                                       Finding
	suspendedPastGrace, other                                     Finding
}

// signingIn returns a signing at the time of issue, as a province sees it. Nothing proves its age.
func (j *judgement) signingIn(p *registry.Province) signing {
	log, err := j.log(p.Code)
	return signing{
		province: p,
		log:      log,
		logOpen:  err == nil,
		at:       j.issued,
		undated:  j.cred.IssuedAt.IsZero() && !j.proved,
	}
}

// issuersSigning returns the issuer's own signing.
func (j *judgement) issuersSigning(s *signer) signing {
	use := j.signingIn(s.province)
	use.issuer = s.anchor.Authority
	if j.proved {
		use.existed = j.issued
	}

	return use
}

// signingState folds one authority's events about a certificate or a seal at the requested time. A
// thief can backdate signatures, so a theft and a doubt apply to any requested time.
func (j *judgement) signingState(entries []statuslog.Entry, now trust.Time) statuslog.State {
	state := statuslog.Fold(entries, j.validAt)
	latest := statuslog.Fold(entries, now)
	inForce := state.Status == 0 || state.Status == statuslog.StatusValid
	theftApplies := latest.Status == statuslog.StatusRevoked && (inForce || state.Final)
	doubtApplies := latest.Status == statuslog.StatusInDoubt && inForce
	if theftApplies || doubtApplies {
		return latest
	}

	return state
}

// judgeSigning judges a signing by a state of the entries. what names the certificate or seal.
func (j *judgement) judgeSigning(
	v *Verdict,
	use *signing,
	c *signingCodes,
	what string,
	entries []statuslog.Entry,
	state statuslog.State,
) {
	if state.Status == 0 || state.Status == statuslog.StatusValid {
		return
	}

	detail := fmt.Sprintf("%s: %s since %s", what, state.Status, state.Since)
	byProof := func(proven, unproven Finding) {
		switch {
		case proven == unproven: // no proof would change the finding
			v.report(unproven, detail)
		case use.existedBefore(state.Since):
			v.report(proven, detail+"; a time stamp proves that the signature is older")
		case j.registered(use, func(e statuslog.Entry) bool { return e.Recorded < state.Since }):
			v.report(proven, detail+"; the log has an earlier issuance of this content")
		case revocation.IsRevokedWithoutReason(entries) && j.registered(use, func(statuslog.Entry) bool { return true }):
			// CAs list replaced certificates so, and the authority learns of it only afterwards.
			v.report(proven, detail+"; the CA gives no reason, and the authority has affirmed this content")
		default:
			v.report(unproven, detail)
		}
	}

	beganAfterSigning := !use.undated && !use.at.IsZero() && use.at < state.Since
	suspended := state.Status == statuslog.StatusSuspended
	stolen := state.Status == statuslog.StatusRevoked
	switch {
	case state.Status == statuslog.StatusInDoubt:
		v.report(StatusInDoubt, detail)
	case suspended && use.logOpen && j.pastGrace(use.province):
		v.report(c.suspendedPastGrace, detail)
	case !suspended && !state.Status.IsFinal():
		v.report(c.other, detail)
	case !beganAfterSigning && suspended:
		v.report(c.suspendedBefore, detail)
	case !beganAfterSigning && stolen:
		v.report(c.stolenBefore, detail)
	case !beganAfterSigning:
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

// registered reports whether the issuer's authority has logged the signed content in an entry that
// satisfies early: an issuance, or the affirmation of a bare file. Events about a handle or an
// identifier prove nothing, because a thief can sign other content under them. Nor does an
// unreadable log.
func (j *judgement) registered(use *signing, early func(statuslog.Entry) bool) bool {
	if !use.logOpen || use.issuer == "" {
		return false
	}

	proves := func(n name) bool {
		entries, err := use.log.Events(use.issuer, n.kind, n.subjects...)
		return err == nil && slices.ContainsFunc(entries, func(e statuslog.Entry) bool {
			// The entry of a statuslog.Overflow has made-up dates, and another status.
			return !e.Void && e.Status == statuslog.StatusValid && early(e)
		})
	}

	if j.cred.IsBareFile() && !j.ofOriginal {
		subjects, _ := use.province.FileSubjects(j.in.SubjectKeys, j.cred.File.IssuerRangeDigest)
		if proves(name{kind: statuslog.KindAffirmation, subjects: subjects}) {
			return true
		}
	}

	return proves(j.issuanceName())
}

// issuanceName returns the name under which an authority logs that it has issued the signed content.
func (j *judgement) issuanceName() name {
	subject := statuslog.IssuanceSubject(j.cred.Message, j.cred.Signature)
	if j.ofOriginal {
		subject = j.cred.Original.Issuance
	}

	return name{kind: statuslog.KindIssuance, subjects: []trust.Subject{subject}}
}

// hidesDoubt reports whether a void entry would affect a signing at the given time, and the
// authority has neither denied nor repeated it. A fold shows no doubt beside an adverse status, but
// that status may spare the signing.
func hidesDoubt(entries []statuslog.Entry, at trust.Time) bool {
	return slices.ContainsFunc(entries, func(void statuslog.Entry) bool {
		affectsSigning := void.Status == statuslog.StatusRevoked || void.Effective <= at
		if !void.Void || !affectsSigning {
			return false
		}

		deniesOrRepeats := func(e statuslog.Entry) bool {
			if e.Void {
				return false
			}

			denies := e.Status == statuslog.StatusValid && e.Settles(&void)
			repeats := e.Status == void.Status && e.Effective <= void.Effective
			return denies || repeats
		}

		return !slices.ContainsFunc(entries, deniesOrRepeats)
	})
}
