package verdict

import (
	"cmp"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Record is what a province knows about one of its own licences, from a query and from its
// licence store.
type Record struct {
	Name   identifier.Name   // its 证照标识, or else its local name with the issuer
	Fields map[string]string // those that the store has returned, by name; may be nil
	// Unlinked reports that Name is a local name, and that the licence may have a 证照标识 which
	// the store does not report.
	Unlinked bool
}

// A RecordStatus is the status of a Record before its store's word is heard.
type RecordStatus struct {
	Status string  // as in query.Answer; empty if the dates allow it and a current log has no event
	Reason Finding // the finding that decided Status; may be empty
}

// statusOfFinding translates the findings that fail into the statuses of query.Answer.
var statusOfFinding = map[Finding]string{
	NotYetValid:         query.NotYetValid,
	CredentialNotActive: query.NotYetValid,
	CredentialSuspended: query.Suspended,
	Expired:             query.Expired,
	CredentialLapsed:    query.Expired,
}

// InForce reports whether a licence of province p is in force now, by the rule of a verdict's steps
// 7 and 8. p must have a trust list that counts. It uses in.Now, in.SubjectKeys and in.Budget. The
// error says why the log could not be read.
func InForce(
	view *registry.View,
	status registry.StatusReader,
	p *registry.Province,
	r Record,
	in Input,
) (RecordStatus, error) {
	log, err := view.Log(status, p.Code, in.Now, in.Budget)
	if err != nil {
		return RecordStatus{}, err
	}

	l := &licence{
		credentialType: r.Name.Type,
		authority:      r.Name.Issuer,
		unlisted:       !p.HasAuthority(r.Name.Issuer),
		identifier:     r.Name.Text(),
		coverage:       list.Coverage{Kind: list.CoverageLog}, // the store answers for what the log does not cover
	}
	if r.Name.LocalNumber() != "" { // the log has no status under a local name
		l.identifier = ""
		l.coverage = list.Coverage{Kind: list.CoverageNone}
	}

	for name, value := range r.Fields {
		l.face = append(l.face, credential.Claim{Name: name, Value: value})
	}

	issues := func(a *list.Anchored) bool { return a.IssuesType(l.credentialType) }

	// or nobody can log a status
	l.unlinked = r.Unlinked &&
		(!l.unlisted || list.First(p.List.Select(list.ByType(l.credentialType)).Anchors(), issues) != nil)

	j := &judgement{view: view, status: status, in: in, validAt: log.Now}
	v := newVerdict(in)
	v.Evidence.Log = new(LogVersion)
	j.inForce(v, p, l)
	if l.unlisted { // any issuer of the type may be the one
		for _, heartbeat := range view.Overdue(p) {
			issuer := list.First(
				p.List.Select(list.ByAuthority(heartbeat.Authority)).Anchors(),
				func(a *list.Anchored) bool {
					return a.Authority == heartbeat.Authority && issues(a)
				},
			)
			if issuer != nil {
				j.judgeHeartbeat(v, &log, heartbeat)
			}
		}
	}

	if v.Has(StatusUnavailable) {
		return RecordStatus{}, cmp.Or(in.Budget.Err(), errors.New("the status log cannot be read"))
	}

	var found RecordStatus
	if log.Standing != registry.StandingFresh {
		found.Status = query.Unknown
	} else if v.Evidence.Log.Position != nil {
		found.Status = query.Active
	}

	gravity := []string{
		"", query.Active, query.Unknown, query.NotYetValid, query.Suspended, query.Expired, query.Revoked,
	}
	for _, reason := range v.Reasons {
		word := map[Outcome]string{
			Unknown: query.Unknown,
			Failed:  cmp.Or(statusOfFinding[reason.Finding], query.Revoked),
		}[reason.Outcome]
		if slices.Index(gravity, word) > slices.Index(gravity, found.Status) {
			found = RecordStatus{word, reason.Finding}
		}
	}

	return found, nil
}

// With returns the status of the licence, given the one that its store reports. It is active only
// if neither contradicts that.
func (s RecordStatus) With(stored string) string {
	switch {
	case query.NotInForce(s.Status):
		return s.Status
	case s.Status == query.Active && (stored == query.Suspended || stored == query.Revoked):
		// one of the two is outdated
		return query.Unknown
	case query.NotInForce(stored):
		return stored
	case stored == query.Active && s.Status != query.Unknown:
		return query.Active
	}

	return query.Unknown
}
