package verdict

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// statusFacts holds the issuing authority's events about the credential.
type statusFacts struct {
	log         registry.Log
	incomplete  error           // why log is not open
	subjects    []trust.Subject // one per available subject key for an identifier, and that of the handle
	missingKeys int             // number of the province's subject keys that are unavailable
	keyless     bool            // the credential has an identifier, and the province names no subject key
	strayHandle bool            // the handle does not belong to the identifier, so an event by one name misses the other
	entries     []statuslog.Entry
	err         error
	buf         [1]trust.Subject // backs subjects, to avoid an allocation
}

// readStatus reads the events about the credential. Only those of the anchor's authority count.
func (j *judgement) readStatus(s *signer) *statusFacts {
	f := new(statusFacts)
	j.deriveSubjects(s.province, f)
	if id := j.cred.Identifier; id != "" && !strings.Contains(id, ".") { // a province's own number in place of an identifier
		local, _ := s.province.Subjects(j.in.SubjectKeys, identifier.LocalName(j.cred.Type, s.anchor.Authority, id))
		f.subjects = append(f.subjects, local...)
	}
	if f.log, f.incomplete = j.log(s.anchor.Province); f.incomplete == nil && !j.cred.IsBareFile() { // judgeFileStatus reads its own events
		f.entries, f.err = f.log.Events(s.anchor.Authority, statuslog.KindCredential, f.subjects...)
	}
	return f
}

// deriveSubjects finds the subjects of the credential's identifier and handle.
func (j *judgement) deriveSubjects(p *registry.Province, f *statusFacts) {
	f.subjects = f.buf[:0]
	if j.cred.IsBareFile() {
		f.subjects, f.missingKeys = p.FileSubjects(j.in.SubjectKeys, j.cred.File.Own)
	}
	if j.cred.Identifier != "" {
		f.subjects, f.missingKeys = p.Subjects(j.in.SubjectKeys, j.cred.Identifier)
		f.keyless = len(f.subjects)+f.missingKeys == 0
	}
	if len(j.cred.Handle) != statuslog.HandleSize {
		return
	}
	if subject := statuslog.HandleSubject(j.cred.Handle); !slices.Contains(f.subjects, subject) {
		f.strayHandle = len(f.subjects) > 0 && f.missingKeys == 0
		f.subjects = append(f.subjects, subject)
	}
}

// log opens the status log of a province for this request.
func (j *judgement) log(code trust.Province) (registry.Log, error) {
	if j.status == nil {
		return registry.Log{}, errNoStatusLogs
	}
	return j.view.Log(j.status, code, j.in.Now, j.in.Budget)
}

var errNoStatusLogs = errors.New("no status logs are configured")

// judgeStatus is step 8: the status of the credential and of each certificate in its path at the requested time.
func (j *judgement) judgeStatus(v *Verdict, s *signer, f *statusFacts) {
	v.pass(StepStatus)
	if j.status == nil {
		v.report(StatusNotConfigured, "")
		return
	}
	if f.incomplete != nil {
		v.report(StatusUnavailable, f.incomplete.Error())
		return
	}
	j.judgeSigningMeans(v, s, f)
	j.judgeLife(v, &f.log, f.log.Life(s.anchor.Authority))
	if f.err != nil {
		v.report(statusErrorCode(f.err), "")
		return
	}
	// A dispute must not change the result, even if its events are unreadable.
	v.DisputedSince, _ = f.log.DisputedSince(f.subjects, j.validAt)
	state := statuslog.Fold(f.entries, j.validAt)
	if state.Entry != nil && v.Evidence.Log != nil {
		position := state.Entry.Ref.Position
		v.Evidence.Log.Position = &position
	}
	if j.validAt > max(j.in.Now, j.view.Newest)+j.skew {
		v.report(ValidAtInFuture, fmt.Sprintf("requested time %s, now %s", j.validAt, j.in.Now))
	}
	if j.validAt < s.province.Log.HistoryFrom {
		v.report(HistoryNotHeld, fmt.Sprintf("requested time %s, history starts at %s", j.validAt, s.province.Log.HistoryFrom))
	}
	if f.missingKeys > 0 && j.in.Offline {
		v.report(NotKnownOffline, "the status is found with a subject key, and those stay on the nodes")
	} else if f.missingKeys > 0 { // whatever the coverage, the log may have a revocation under that key
		v.report(SubjectKeyMissing, fmt.Sprintf("%d subject keys of %s are not available here", f.missingKeys, s.anchor.Province))
	}
	if j.cred.IsBareFile() {
		j.judgeFileStatus(v, s, f)
		return
	}
	if f.strayHandle {
		v.report(HandleMismatch, "")
	}
	if state.Status != 0 {
		j.judgeState(v, s, f, state)
	} else {
		j.judgeCoverage(v, s.anchor, f)
	}
}

// judgeCoverage judges a credential without events. A province declares coverage from a date only if the log includes all earlier
// revocations, so from that date the absence of events means valid.
func (j *judgement) judgeCoverage(v *Verdict, a *list.Anchored, f *statusFacts) {
	switch coverage := a.StatusCoverage; {
	case coverage.Kind == list.CoverageNone:
		v.report(CoverageNone, "")
	case coverage.Kind != list.CoverageLog || j.validAt < coverage.Since:
		v.report(StatusNotCovered, fmt.Sprintf("covered since %s, requested time %s", coverage.Since, j.validAt))
	case f.keyless:
		v.report(SubjectKeyMissing, fmt.Sprintf("the trust list of %s names none", a.Province))
	case len(f.subjects)+f.missingKeys == 0:
		v.report(StatusSubjectMissing, "")
	}
}

// judgeState judges a status that the authority has stated.
func (j *judgement) judgeState(v *Verdict, s *signer, f *statusFacts, state statuslog.State) {
	if state.Status == statuslog.StatusInDoubt {
		v.report(StatusInDoubt, fmt.Sprintf("%s since %s", state.Entry.Status, state.Since))
		return
	}
	detail := ""
	if state.Status != statuslog.StatusValid {
		detail = fmt.Sprintf("%s since %s", state.Status, state.Since)
		v.StatusSince = state.Since
	}
	switch state.Status {
	case statuslog.StatusValid:
	case statuslog.StatusSuspended:
		code := CredentialSuspended
		if j.pastGrace(s) || j.silentPastGrace(s, f.log.Life(s.anchor.Authority)) {
			code = CredentialSuspendedPastGrace
		}
		v.report(code, detail)
	case statuslog.StatusRescinded:
		v.report(CredentialRescinded, detail)
	case statuslog.StatusCancelled:
		v.report(CredentialCancelled, detail)
	case statuslog.StatusLapsed:
		v.report(CredentialLapsed, detail)
	case statuslog.StatusRevoked:
		v.report(CredentialRevoked, detail)
	case statuslog.StatusSuperseded:
		v.report(CredentialSuperseded, detail)
		v.Successor = successor(state.Successor)
	case statuslog.StatusTransferred:
		if !j.transferConfirmed(s, f, state.Successor) {
			v.report(TransferPending, detail)
			return
		}
		v.report(CredentialTransferred, detail)
		v.Successor = successor(state.Successor)
	case statuslog.StatusNotActive:
		v.report(CredentialNotActive, detail)
	default:
		v.report(CredentialStatusOther, detail)
	}
}

// transferConfirmed reports whether, at the requested time, an authority of the receiving province names this credential as the
// predecessor of its successor.
func (j *judgement) transferConfirmed(s *signer, f *statusFacts, to *statuslog.Link) bool {
	if to == nil {
		return false
	}
	log, err := j.log(to.Province)
	if err != nil {
		return false
	}
	all, err := log.Events("", statuslog.KindCredential, to.Subject)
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

// pastGrace reports whether the evidence is so old that a suspension may have been lifted since.
func (j *judgement) pastGrace(s *signer) bool {
	return j.view.Age(s.anchor.Province, j.in.Now).Freshness >= registry.Expired
}
