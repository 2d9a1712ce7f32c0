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
	NotYetValid:         query.StatusNotYetValid,
	CredentialNotActive: query.StatusNotYetValid,
	CredentialSuspended: query.StatusSuspended,
	Expired:             query.StatusExpired,
	CredentialLapsed:    query.StatusExpired,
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
	log, err := view.OpenLog(status, p.Code, in.Now, in.Budget)
	if err != nil {
		return RecordStatus{}, err
	}

	l := licenceOfRecord(p, r)
	j := &judgement{view: view, status: status, in: in, validAt: log.Now}
	v := newVerdict(in)
	v.Evidence.Log = new(LogVersion)
	j.inForce(v, p, l)

	if l.unlisted { // any issuer of the type may be the one
		for _, heartbeat := range view.OverdueHeartbeats(p) {
			if authorityIssues(p, heartbeat.Authority, l.credentialType) {
				j.judgeHeartbeat(v, &log, heartbeat)
			}
		}
	}

	if v.Has(StatusUnavailable) {
		if err := in.Budget.Err(); err != nil {
			return RecordStatus{}, err
		}

		return RecordStatus{}, errors.New("the status log cannot be read")
	}

	return gravestStatus(v, log.Standing), nil
}

// licenceOfRecord returns the licence that a record of province p describes.
func licenceOfRecord(p *registry.Province, r Record) *licence {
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

	// An unknown identifier can hide a status only if some authority can log one.
	if r.Unlinked {
		issues := func(a *list.AcceptedAnchor) bool { return a.IssuesType(l.credentialType) }
		l.unlinked = !l.unlisted || list.FindFirst(p.List.Select(list.ByType(l.credentialType)).Anchors(), issues) != nil
	}

	return l
}

// authorityIssues reports whether p lists an authority as an issuer of the type.
func authorityIssues(p *registry.Province, authority, credentialType string) bool {
	issues := func(a *list.AcceptedAnchor) bool { return a.Authority == authority && a.IssuesType(credentialType) }
	return list.FindFirst(p.List.Select(list.ByAuthority(authority)).Anchors(), issues) != nil
}

// gravestStatus translates the findings of inForce and the province's standing into one status.
func gravestStatus(v *Verdict, standing registry.Standing) RecordStatus {
	var found RecordStatus
	if standing != registry.StandingFresh {
		found.Status = query.StatusUnknown
	} else if v.Evidence.Log.Position != nil { // the log states a status; an adverse one has a finding
		found.Status = query.StatusActive
	}

	gravity := []string{
		"", query.StatusActive, query.StatusUnknown, query.StatusNotYetValid, query.StatusSuspended, query.StatusExpired, query.StatusRevoked,
	}
	for _, reason := range v.Reasons {
		var status string
		switch reason.Outcome {
		case Unknown:
			status = query.StatusUnknown
		case Failed:
			status = cmp.Or(statusOfFinding[reason.Finding], query.StatusRevoked)
		}

		if slices.Index(gravity, status) > slices.Index(gravity, found.Status) {
			found = RecordStatus{status, reason.Finding}
		}
	}

	return found
}

// With returns the status of the licence, given the one that its store reports. It is active only
// if neither contradicts that.
func (s RecordStatus) With(stored string) string {
	switch {
	case query.IsNotInForce(s.Status):
		return s.Status
	case s.Status == query.StatusActive && (stored == query.StatusSuspended || stored == query.StatusRevoked):
		// one of the two is outdated
		return query.StatusUnknown
	case query.IsNotInForce(stored):
		return stored
	case stored == query.StatusActive && s.Status != query.StatusUnknown:
		return query.StatusActive
	}

	return query.StatusUnknown
}
