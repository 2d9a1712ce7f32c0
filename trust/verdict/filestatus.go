package verdict

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A sealed PDF has no identifier, so its status is found by its signed ranges. See "Files" in docs/formats/status-batch.md.

// judgeFileStatus judges the statements of the file's own authority. A status counts under any range, and an affirmation only under
// the issuer's. The anchor's coverage does not matter: an authority seals letters too, and they are in no table.
func (j *judgement) judgeFileStatus(v *Verdict, s *signer, f *statusFacts) {
	authority, seen := s.anchor.Authority, map[statuslog.Status]bool{0: true, statuslog.StatusValid: true}
	for _, r := range slices.Backward(j.cred.File.Ranges) {
		subjects, _ := s.province.FileSubjects(j.in.SubjectKeys, r.Digest)
		entries, err := f.log.Events(authority, statuslog.KindFile, subjects...)
		if err != nil {
			v.report(statusErrorCode(err), "")
			return
		}
		if state := statuslog.Fold(entries, j.validAt); !seen[state.Status] {
			seen[state.Status] = true
			j.judgeState(v, s, f, state)
			v.citeEvent(state.Entry)
		}
	}
	entries, err := f.log.Events(authority, statuslog.KindAffirmation, f.subjects...)
	affirmed := statuslog.Fold(entries, j.validAt)
	switch v.citeEvent(affirmed.Entry); {
	case err != nil:
		v.report(statusErrorCode(err), "")
	case affirmed.Status == 0:
		v.report(FileStatusNotStated, "")
	case affirmed.Status != statuslog.StatusValid: // a statuslog.Overflow
		j.judgeState(v, s, f, affirmed)
	case !affirmed.Expires.IsZero():
		if v.Credential.Expires = affirmed.Expires; j.validAt > affirmed.Expires && !j.clockInDoubt {
			v.report(Expired, fmt.Sprintf("affirmed until %s, requested time %s", affirmed.Expires, j.validAt))
		}
	}
}

// citeEvent records the position of the deciding event, unless the verdict has one. e may be nil.
func (v *Verdict) citeEvent(e *statuslog.Entry) {
	if e != nil && v.Evidence.Log != nil && v.Evidence.Log.Position == nil {
		v.Evidence.Log.Position = new(e.Ref.Position)
	}
}

// concludeFile completes any verdict on a file, also one that found no signer.
//
// Anybody can replace a signature, so other authorities' statements about the ranges matter. But anybody can also sign a range and call
// it revoked. Such a statement therefore never makes a file invalid, and is ignored if the signer affirmed the file first.
func (j *judgement) concludeFile(v *Verdict) {
	if j.view == nil || j.view.National == nil {
		return
	}
	if detail := j.statedByOther(v.Issuer); detail != "" {
		v.report(FileRevokedByOther, detail)
	}
	if slices.ContainsFunc(v.Reasons, func(r Reason) bool { return r.Outcome != Passed && r.Code != FileStatusNotStated }) {
		v.withdraw(FileStatusNotStated) // it calls the file genuine
	}
	v.conclude()
}

// withdraw removes an undecided finding. Its step counts as skipped unless another finding decides it.
func (v *Verdict) withdraw(code Code) {
	v.Reasons = slices.DeleteFunc(v.Reasons, func(r Reason) bool { return r.Code == code })
	if c := &v.Checks[reasons[code].Step-1]; c.Code == code {
		c.Outcome, c.Code, c.Detail = Skipped, "", ""
		if i := slices.IndexFunc(v.Reasons, func(r Reason) bool { return r.Step == c.Step && r.Outcome == Unknown }); i >= 0 {
			c.Outcome, c.Code, c.Detail = Unknown, v.Reasons[i].Code, v.Reasons[i].Detail
		}
	}
}

// A fileStatement is an event about a file, with the province in whose log it is.
type fileStatement struct {
	province trust.Province
	*statuslog.Entry
}

// before reports whether a is certain to be older than b.
func (a fileStatement) before(b fileStatement) bool {
	return a.Recorded < b.Recorded || a.Recorded == b.Recorded && a.province == b.province && a.Ref.Before(b.Ref)
}

// statedByOther describes a status against one of the file's ranges from an authority other than issuer, which may be nil. It returns ""
// if there is none. It skips a log that is incomplete here and a subject key that is missing, or one province could stop every file.
func (j *judgement) statedByOther(issuer *Issuer) string {
	for i := range j.view.National.Provinces {
		log, err := j.log(j.view.National.Provinces[i].Code)
		if err != nil || log.Province.List == nil {
			continue
		}
		for _, r := range j.cred.File.Ranges {
			subjects, _ := log.Province.FileSubjects(j.in.SubjectKeys, r.Digest)
			all, err := log.Events("", statuslog.KindFile, subjects...)
			if err != nil {
				break
			}
			if detail := j.adverseAmong(&log, subjects, all, issuer); detail != "" {
				return detail
			}
		}
	}
	return ""
}

// adverseAmong is statedByOther for all events of one log about one range.
func (j *judgement) adverseAmong(log *registry.Log, subjects []trust.Subject, all []statuslog.Entry, issuer *Issuer) string {
	code, byAuthority := log.Province.Code, map[string][]statuslog.Entry{}
	for _, e := range all {
		byAuthority[e.Authority] = append(byAuthority[e.Authority], e)
	}
	for _, e := range all {
		entries := byAuthority[e.Authority]
		delete(byAuthority, e.Authority)
		state := statuslog.Fold(entries, j.validAt)
		if cmp.Or(state.Status, statuslog.StatusValid) == statuslog.StatusValid || issuer != nil && issuer.Province == code && issuer.Authority == e.Authority {
			continue
		}
		first := fileStatement{code, &entries[0]}
		affirmed, _ := log.Events(e.Authority, statuslog.KindAffirmation, subjects...)
		for _, other := range slices.Concat(entries, affirmed) { // a void entry may have any position, and a mirror's upstream can invent one
			if s := (fileStatement{code, &other}); s.before(first) {
				first = s
			}
		}
		if !j.affirmedBefore(issuer, first) {
			return fmt.Sprintf("%s since %s, stated by %s of %s", state.Status, state.Since, e.Authority, code)
		}
	}
	return ""
}

// affirmedBefore reports whether issuer, which may be nil, affirmed the file before another statement.
func (j *judgement) affirmedBefore(issuer *Issuer, other fileStatement) bool {
	if issuer == nil {
		return false
	}
	log, err := j.log(issuer.Province)
	if err != nil {
		return false
	}
	subjects, _ := log.Province.FileSubjects(j.in.SubjectKeys, j.cred.File.Own)
	entries, _ := log.Events(issuer.Authority, statuslog.KindAffirmation, subjects...) // none after an error
	return len(entries) > 0 && fileStatement{issuer.Province, &entries[0]}.before(other)
}
