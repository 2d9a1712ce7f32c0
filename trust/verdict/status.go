package verdict

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// statusFacts is what the issuer's own authority has said about the credential.
type statusFacts struct {
	subjects []trust.Subject // of the credential: one, or one under each subject key of the province; none: it has none
	lacking  int             // subject keys of the province that are not held here
	keyless  bool            // the credential has an identifier only, and the province names no subject key
	entries  []statuslog.Entry
	err      error
	room     [1]trust.Subject // of subjects, where there is one
}

// readStatus reads what the log says about the credential. Only the anchor's own authority can speak about it.
func (j *judgement) readStatus(s *signer) *statusFacts {
	f := new(statusFacts)
	switch {
	case len(j.c.Handle) == statuslog.HandleSize:
		f.subjects = append(f.room[:0], statuslog.HandleSubject(j.c.Handle))
	case j.c.Identifier != "":
		j.readIdentifier(s, f)
	}
	if j.s != nil {
		f.entries, f.err = CredentialEvents(j.s, s.anchor.Province, s.anchor.Authority, f.subjects)
	}
	return f
}

// readIdentifier finds the subjects of a credential that has an identifier only: one under each of the subject keys that
// the province's list names.
func (j *judgement) readIdentifier(s *signer, f *statusFacts) {
	digests := s.province.List.SubjectKeys()
	f.keyless = len(digests) == 0
	for _, digest := range digests {
		var key *statuslog.SubjectKey
		if j.q.SubjectKeys != nil {
			key = j.q.SubjectKeys.SubjectKey(digest)
		}
		if key == nil {
			f.lacking++
			continue
		}
		f.subjects = append(f.subjects, key.Subject(j.c.Identifier))
	}
}

// CredentialEvents returns the events about all subjects of one credential, in log order. An empty authority selects all authorities.
// After an error it returns the events read so far. The result may be shared with r and must not be modified.
func CredentialEvents(r registry.StatusReader, p trust.Province, authority string, subjects []trust.Subject) (all []statuslog.Entry, _ error) {
	for _, subject := range subjects {
		entries, err := r.Events(p, authority, statuslog.KindCredential, subject)
		switch {
		case err != nil:
			return all, err
		case len(all) == 0:
			all = entries
		case len(entries) > 0:
			all = slices.Concat(all, entries)
			slices.SortStableFunc(all, func(a, b statuslog.Entry) int {
				return cmp.Or(cmp.Compare(a.Ref.Position, b.Ref.Position), cmp.Compare(a.Ref.Index, b.Ref.Index))
			})
		}
	}
	return all, nil
}

// judgeStatus is step 8: the status, at the moment asked about, of the credential and of each certificate that the
// signature rests on.
func (j *judgement) judgeStatus(v *Verdict, s *signer, f *statusFacts) {
	v.pass(StepStatus)
	if j.s == nil {
		v.find(StatusNotConfigured, "")
		return
	}
	j.judgeCertificates(v, s, f)
	if f.err != nil {
		v.find(StatusUnavailable, "")
		return
	}
	state := statuslog.Fold(f.entries, j.validAt)
	if state.Entry != nil && v.Evidence.Log != nil {
		position := state.Entry.Ref.Position
		v.Evidence.Log.Position = &position
	}
	if j.validAt > max(j.q.Now, j.v.Newest)+j.skew {
		v.find(ValidAtInFuture, fmt.Sprintf("asked about %s, now %s", j.validAt, j.q.Now))
	}
	if j.validAt < s.province.Log.HistoryFrom {
		v.find(HistoryNotHeld, fmt.Sprintf("asked about %s, held from %s", j.validAt, s.province.Log.HistoryFrom))
	}
	if f.lacking > 0 && s.anchor.StatusCoverage.Kind != list.CoverageNone {
		v.find(SubjectKeyMissing, fmt.Sprintf("%d of the %d subject keys of %s are not held here", f.lacking, f.lacking+len(f.subjects), s.anchor.Province))
	}
	logged := s.anchor.StatusCoverage.Kind == list.CoverageLog
	named := j.c.StatusNamed && !logged || j.inListed(s)
	if named {
		j.judgeNamed(v, s)
	}
	switch {
	case state.Status != 0:
		j.judgeState(v, s, f, state)
	case !named || logged:
		j.judgeCoverage(v, s.anchor, f)
	}
}

// judgeCoverage says what it means that the log holds nothing about the credential. A province states a coverage since
// a day only when the log then also holds what had been revoked before, so from that day on absence says something.
func (j *judgement) judgeCoverage(v *Verdict, a *list.Anchored, f *statusFacts) {
	switch coverage := a.StatusCoverage; {
	case coverage.Kind == list.CoverageNone:
		v.find(CoverageNone, "")
	case coverage.Kind != list.CoverageLog || j.validAt < coverage.Since:
		v.find(StatusNotCovered, fmt.Sprintf("covered since %s, asked about %s", coverage.Since, j.validAt))
	case f.keyless:
		v.find(SubjectKeyMissing, fmt.Sprintf("the trust list of %s names none", a.Province))
	case len(f.subjects)+f.lacking == 0:
		v.find(StatusSubjectMissing, "")
	}
}

// judgeState judges a status that the authority has stated.
func (j *judgement) judgeState(v *Verdict, s *signer, f *statusFacts, state statuslog.State) {
	detail := ""
	if state.Status != statuslog.StatusValid {
		detail = fmt.Sprintf("%s since %s", state.Status, state.Since)
	}
	switch state.Status {
	case statuslog.StatusValid:
	case statuslog.StatusSuspended:
		code := CredentialSuspended
		if j.pastGrace(s) {
			code = CredentialSuspendedPastGrace
		}
		v.find(code, detail)
	case statuslog.StatusRescinded:
		v.find(CredentialRescinded, detail)
	case statuslog.StatusCancelled:
		v.find(CredentialCancelled, detail)
	case statuslog.StatusLapsed:
		v.find(CredentialLapsed, detail)
	case statuslog.StatusRevoked:
		v.find(CredentialRevoked, detail)
	case statuslog.StatusSuperseded:
		v.find(CredentialSuperseded, detail)
		v.Successor = successor(state.Successor)
	case statuslog.StatusTransferred:
		if !j.transferStands(s, f, state.Successor) {
			v.find(TransferPending, detail)
			return
		}
		v.find(CredentialTransferred, detail)
		v.Successor = successor(state.Successor)
	case statuslog.StatusNotActive:
		v.find(CredentialNotActive, detail)
	default:
		v.find(CredentialStatusOther, detail)
	}
}

// transferStands reports whether the other side of a transfer has said that it took this credential over: an authority
// there has, at the moment asked about, a word standing about the successor that names this one its predecessor.
func (j *judgement) transferStands(s *signer, f *statusFacts, to *statuslog.Link) bool {
	if to == nil {
		return false
	}
	all, err := j.s.Events(to.Province, "", statuslog.KindCredential, to.Subject)
	if err != nil {
		return false
	}
	byAuthority := map[string][]statuslog.Entry{}
	for _, e := range all {
		byAuthority[e.Authority] = append(byAuthority[e.Authority], e)
	}
	for _, entries := range byAuthority {
		state := statuslog.Fold(entries, j.validAt)
		if from := state.Predecessor; from != nil && from.Province == s.anchor.Province && slices.Contains(f.subjects, from.Subject) {
			return true
		}
	}
	return false
}

// pastGrace reports whether the evidence is so old that what can be lifted may have been lifted since.
func (j *judgement) pastGrace(s *signer) bool {
	return j.v.Age(s.anchor.Province, j.q.Now).Freshness >= registry.Expired
}
