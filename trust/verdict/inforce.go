package verdict

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An AuthorityData is the age of the statuses of an authority that has a heartbeat interval.
type AuthorityData struct {
	// its heartbeat interval
	IntervalSeconds uint32 `json:"intervalSeconds"`
	// the log has all its changes up to then; absent before its first heartbeat
	AsOf trust.Time `json:"asOf,omitzero"`
	// of asOf, at evaluatedAt; absent with asOf, and if the clock is in doubt
	AgeSeconds *int64 `json:"ageSeconds,omitzero"`
}

// inForce decides whether a licence of province p is in force at the requested time, and reports
// its findings to v as steps 7 and 8. The same licence may arrive as a file, as a QR code, or as a
// record in a licence store (see InForce). All of them come here, so that one cannot be valid while
// another is expired or revoked.
//
// A licence is in force if three conditions hold:
//
//   - Its dates include the time.
//   - The log has no adverse status under any of its names. These are its identifier and its
//     handle, or else the signed ranges of its file, and an authority may have revoked any one.
//   - The log would show an adverse status if there were one. Most licences have no event at all,
//     so "valid" usually rests on an absence. That means something only if the authority publishes
//     its statuses (its coverage), its heartbeat is not overdue, and the verifier has the subject
//     keys to look up every name.
//
// An adverse status counts even if the third condition fails: an incomplete log may lack events,
// but those that it has are genuine.
func (j *judgement) inForce(v *Verdict, p *registry.Province, l *licence) {
	j.judgePeriod(v, l)
	names := l.names(p, j.in.SubjectKeys)
	if len(names.own) > 0 {
		v.Subject = names.own[0]
	}

	v.pass(StepStatus)
	log, err := j.log(p.Code)
	if err == errNoStatusLogs {
		v.report(StatusNotConfigured, "")
		return
	} else if err != nil {
		v.report(StatusUnavailable, err.Error())
		return
	}

	j.judgeHeartbeat(v, &log, log.HeartbeatState(l.authority))
	stated, err := j.judgeNames(v, &log, l, &names)
	if err != nil {
		v.report(statusErrorFinding(err), "")
		return
	}

	// A dispute must not change the result, even if its events are unreadable.
	v.DisputedSince, _ = log.DisputedSince(names.own, j.validAt)

	// The rest asks whether the log would show an adverse status (rule V12).
	if j.validAt > log.Now+j.skew {
		v.report(ValidAtInFuture, fmt.Sprintf("requested time %s, now %s", j.validAt, j.in.Now))
	}

	if j.validAt < p.Log.HistoryFrom {
		v.report(HistoryNotHeld, fmt.Sprintf("requested time %s, history starts at %s", j.validAt, p.Log.HistoryFrom))
	}

	if names.missingKeys > 0 && j.in.Offline {
		v.report(NotKnownOffline, "the status is found with a subject key, and those stay on the nodes")
	} else if names.missingKeys > 0 { // whatever the coverage, the log may have a revocation under that key
		v.report(
			SubjectKeyMissing,
			fmt.Sprintf("%d subject keys of %s are not available here", names.missingKeys, p.Code),
		)
	}

	if names.strayHandle {
		v.report(HandleMismatch, "")
	}

	if l.unlinked {
		v.report(IdentifierNotLinked, "")
	}

	if !stated {
		j.judgeCoverage(v, p, l, &names)
	}
}

// judgePeriod judges the dates that the licence states. Both ends are inclusive, and the start may
// be ahead by the allowed clock skew. A licence without an end is permanent (长期). See rule V10.
func (j *judgement) judgePeriod(v *Verdict, l *licence) {
	from := l.from
	until := l.until
	for _, claim := range l.face {
		switch fields.Lookup(claim.Name) {
		case fields.StartDate:
			t, ok := fields.ParseStart(claim.Value, trust.ChinaZone)
			from = max(from, t)
			if !ok && l.from.IsZero() {
				v.report(DateUnreadable, "its start")
			}
		case fields.ExpiryDate:
			t, ok := fields.ParseExpiry(claim.Value, trust.ChinaZone)
			until = earlier(until, t)
			if !ok && l.until.IsZero() {
				v.report(DateUnreadable, "its end")
			}
		}
	}

	if j.validAt+j.skew < from && !j.clockInDoubt {
		v.once(NotYetValid, fmt.Sprintf("from %s, requested time %s", from, j.validAt))
	}

	j.judgeExpiry(v, until)
}

// judgeExpiry judges an end that the licence or the log states. until may be zero.
func (j *judgement) judgeExpiry(v *Verdict, until trust.Time) {
	if c := v.Credential; c != nil {
		c.Expires = earlier(c.Expires, until)
	}

	if !until.IsZero() && j.validAt > until && !j.clockInDoubt {
		v.once(Expired, fmt.Sprintf("until %s, requested time %s", until, j.validAt))
	}
}

// earlier returns the earlier of two ends, of which zero is the latest.
func earlier(a, b trust.Time) trust.Time { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// judgeHeartbeat judges the issuing authority's heartbeats. A status against the licence still
// decides the result.
func (j *judgement) judgeHeartbeat(v *Verdict, log *registry.Log, heartbeat registry.HeartbeatState) {
	if heartbeat.Interval == 0 {
		return
	}

	data := &AuthorityData{IntervalSeconds: heartbeat.Interval, AsOf: heartbeat.LatestAt}
	if !heartbeat.LatestAt.IsZero() && !j.clockInDoubt {
		data.AgeSeconds = new(int64(max(0, j.in.Now-heartbeat.LatestAt)))
	}

	v.Evidence.Authority = data
	switch {
	case heartbeat.LatestAt.IsZero():
		v.report(AuthorityNotLoaded, "")
	case heartbeat.Overdue:
		v.report(
			HeartbeatOverdue,
			fmt.Sprintf("last issuer heartbeat %s, heartbeat interval %d s", heartbeat.LatestAt, heartbeat.Interval),
		)
	case !log.HeartbeatsCover(heartbeat, j.validAt):
		v.report(StatusNotCovered, fmt.Sprintf("covered since %s, requested time %s", heartbeat.FirstAt, j.validAt))
	}
}

// judgeNames judges the status under each of the licence's names. The events of each name are
// folded separately, so a "valid" under one name cannot lift a revocation under another. stated is
// true if the log has an adverse status under any name, or any status under the licence's own name.
// Otherwise the caller must decide what the absence of events means.
func (j *judgement) judgeNames(v *Verdict, log *registry.Log, l *licence, n *licenceNames) (stated bool, _ error) {
	own := name{kind: n.kind, subjects: n.own}
	for i, name := range append([]name{own}, n.others...) {
		state, err := j.stateOf(log, l, name)
		if err != nil {
			return false, err
		}

		isOwn := i == 0
		hasState := state.Status != 0
		if isOwn && !hasState {
			if err := j.judgeLowerVersions(v, log, l); err != nil {
				return false, err
			}
		}

		// Rule V12: an event that only fixes the subject for a file is no state.
		valid := state.Status == statuslog.StatusValid
		onlyPinned := valid && statement.IsPin(state.Entry) && state.Expires.IsZero()
		if !hasState || onlyPinned {
			continue
		}

		// A "valid" under another name does not show that the log covers this licence.
		if isOwn || !valid {
			stated = true
			if v.Evidence.Log != nil {
				v.Evidence.Log.Position = new(state.Entry.Ref.Position)
			}
		}

		j.judgeState(v, log, l, state)
	}

	return stated, nil
}

// judgeLowerVersions judges a licence without events by the lower versions of its identifier,
// because a replacement must not end a penalty (rule V11).
func (j *judgement) judgeLowerVersions(v *Verdict, log *registry.Log, l *licence) error {
	lower, err := statement.FindDoubtSource(l.identifier, func(id string) (statuslog.State, error) {
		subjects, _ := log.Province.Subjects(j.in.SubjectKeys, id) // inForce reports missing keys
		return j.stateOf(log, l, name{kind: statuslog.KindCredential, subjects: subjects})
	})
	if lower.Version > 0 {
		v.report(VersionNotStated, describeLower(lower))
	}

	return err
}

// describeLower has a sentence for each status, because a detail is translated without its values.
func describeLower(lower statement.VersionState) string {
	switch lower.Status {
	case statuslog.StatusSuspended:
		return fmt.Sprintf("the suspension of version %d took effect at %s", lower.Version, lower.Since)
	case statuslog.StatusRevoked:
		return fmt.Sprintf("the revocation of version %d took effect at %s", lower.Version, lower.Since)
	case statuslog.StatusRescinded:
		return fmt.Sprintf("the rescission of version %d took effect at %s", lower.Version, lower.Since)
	default:
		return fmt.Sprintf("the doubt about version %d began at %s", lower.Version, lower.Since)
	}
}

// stateOf returns the state under one name, as far as it is certain to be the authority's word
// about this licence.
func (j *judgement) stateOf(log *registry.Log, l *licence, n name) (statuslog.State, error) {
	author := l.authority
	if l.unlisted {
		author = "" // some identifiers have a region code in place of the issuer
	}

	entries, err := log.Events(author, n.kind, n.subjects...)
	if err != nil || len(entries) == 0 {
		return statuslog.State{}, err
	}

	state, err := log.State(entries, j.validAt)
	if l.unlisted && !fromSoleIssuer(log.Province, l.credentialType, entries) {
		state = uncertainState(entries)
	}

	return state, err
}

// uncertainState returns the state "other" for entries that may not all be the issuer's. Any of them
// could decide, so its entry is a penalty if there is one, which leaves a higher version in doubt.
func uncertainState(entries []statuslog.Entry) statuslog.State {
	entry := &entries[0]
	for i := range entries {
		if statement.CastsDoubt(entries[i].Status) {
			entry = &entries[i]
			break
		}
	}

	return statuslog.State{Status: statuslog.StatusOther, Since: entry.Effective, Entry: entry}
}

// fromSoleIssuer reports whether all entries are from the only authority that may issue the type.
// Any authority can log any subject.
func fromSoleIssuer(p *registry.Province, credentialType string, entries []statuslog.Entry) bool {
	author := entries[0].Authority
	granted := false
	for a := range p.List.Select(list.ByType(credentialType)).Anchors() {
		if !a.IssuesType(credentialType) {
			continue
		}

		if a.Authority != author {
			return false
		}

		granted = true
	}

	return granted && !slices.ContainsFunc(entries, func(e statuslog.Entry) bool { return e.Authority != author })
}

// statusCodes has the findings for the statuses that need no further rule.
var statusCodes = map[statuslog.Status]Finding{
	statuslog.StatusSuspended:   CredentialSuspended,
	statuslog.StatusRescinded:   CredentialRescinded,
	statuslog.StatusCancelled:   CredentialCancelled,
	statuslog.StatusLapsed:      CredentialLapsed,
	statuslog.StatusRevoked:     CredentialRevoked,
	statuslog.StatusSuperseded:  CredentialSuperseded,
	statuslog.StatusTransferred: TransferPending,
	statuslog.StatusNotActive:   CredentialNotActive,
}

// judgeState judges a status that the authority has stated, by the table of rule V11.
func (j *judgement) judgeState(v *Verdict, log *registry.Log, l *licence, state statuslog.State) {
	code := cmp.Or(statusCodes[state.Status], CredentialStatusOther)
	switch {
	case state.Status == statuslog.StatusValid || state.Status == statuslog.StatusExpired:
		j.judgeExpiry(v, state.Expires)
		return
	case state.Status == statuslog.StatusInDoubt && l.file != nil && state.Entry == state.VoidLinkEntry:
		// The doubt is about which licence the file belongs to.
		v.once(StatusInDoubt, fmt.Sprintf("linked to a licence on %s", state.Entry.Recorded))
		return
	case state.Status == statuslog.StatusInDoubt:
		voidStatus := state.Entry.Status
		if voidStatus == statuslog.StatusValid { // rule L10: its end was taken back
			voidStatus = statuslog.StatusExpired
		}

		v.once(StatusInDoubt, fmt.Sprintf("%s since %s", voidStatus, state.Since))
		return
	case code == CredentialSuspended:
		mayBeLifted := j.pastGrace(log.Province) || j.overduePastGrace(log.Province, log.HeartbeatState(l.authority))
		if mayBeLifted {
			code = CredentialSuspendedPastGrace
		}
	case code == CredentialSuperseded:
		v.Successor = cmp.Or(v.Successor, successor(state.Successor))
	}

	v.StatusSince = earlier(v.StatusSince, state.Since)
	v.once(code, fmt.Sprintf("%s since %s", state.Status, state.Since))
}

// judgeCoverage judges a licence without events. A province declares coverage from a date only if
// the log includes all earlier revocations, so from that date the absence of events means valid.
// That never holds for a bare file: an authority seals letters too, and they are in no table.
func (j *judgement) judgeCoverage(v *Verdict, p *registry.Province, l *licence, n *licenceNames) {
	switch coverage := l.coverage; {
	case l.file != nil:
		v.report(FileStatusNotStated, "")
	case coverage.Kind == list.CoverageNone:
		v.report(StatusNotPublished, "")
	case coverage.Kind != list.CoverageLog || j.validAt < coverage.Since:
		v.report(StatusNotCovered, fmt.Sprintf("covered since %s, requested time %s", coverage.Since, j.validAt))
	case l.identifier != "" && len(p.List.SubjectKeyDigests()) == 0 && n.missingKeys == 0:
		v.report(SubjectKeyMissing, fmt.Sprintf("the trust list of %s names none", p.Code))
	case l.identifier == "" && len(n.own) == 0:
		v.report(StatusSubjectMissing, "")
	}
}

// pastGrace reports whether the evidence is so old that a suspension may have been lifted since.
func (j *judgement) pastGrace(p *registry.Province) bool {
	return j.view.Age(p.Code, j.in.Now).Freshness >= registry.Expired
}

// overduePastGrace reports whether the authority has sent no heartbeat for so long that it may have
// lifted a suspension since.
func (j *judgement) overduePastGrace(p *registry.Province, heartbeat registry.HeartbeatState) bool {
	grace := trust.Time(p.Entry.EffectiveClocks(j.view.National.Policy).Grace)
	return heartbeat.Overdue && !heartbeat.LatestAt.IsZero() && heartbeat.IsOverdueAt(heartbeat.Interval, j.in.Now-grace)
}

// log opens the status log of a province for this request.
func (j *judgement) log(code trust.Province) (registry.Log, error) {
	if j.status == nil {
		return registry.Log{}, errNoStatusLogs
	}

	return j.view.OpenLog(j.status, code, j.in.Now, j.in.Budget)
}

var errNoStatusLogs = errors.New("no status logs are configured")
