package tasks

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// handleOfficerTasks responds with the tasks of the caller's own authority.
func (s *service) handleOfficerTasks(c *route.Call) error {
	authority := c.Principal.Authority
	now := s.host.Now()
	var r report
	view, province := s.localProvince()
	s.checkOwnStanding(&r, view, authority)
	if province.List != nil {
		s.checkSources(&r, view, authority)
		r.checkListingNotice(province.List.PositiveSince(authority), now)
		r.checkOwnCertificates(expiringCertificates(province.List, authority, now), now)
	}

	s.checkObjections(&r, authority, now)
	r.checkOwnRefusals(s.refusalsOf(c.R.Context(), authority))
	c.Audit.SkipOnSuccess() // the console asks every few seconds
	return c.WritePrivateJSON(api.TaskList{Now: now, Tasks: toActions(r.tasks)})
}

var adviceContactOperator = advice{WhoAuthority, "Contact your province's operator."}

// checkOwnStanding tells an officer what keeps the authority's licences from passing, whatever their
// own statuses are. The officer's page derives its headline from the kinds of these tasks.
func (s *service) checkOwnStanding(r *report, view *registry.View, authority string) {
	if view.Standing(view.LocalProvince, s.host.Now()) != registry.StandingFresh {
		task := r.addTask(LevelProblem, "province", "the province's data is out of date, or the province is suspended",
			adviceContactOperator)
		task.Consequence = consequenceNonePasses
		return
	}

	anchors := view.Provinces[view.LocalProvince].List.Select(list.ByAuthority(authority)).Anchors()
	isOwn := func(a *list.AcceptedAnchor) bool { return a.Authority == authority }
	isNotWithdrawn := func(a *list.AcceptedAnchor) bool { return isOwn(a) && a.Status != list.Withdrawn }
	switch {
	case list.FindFirst(anchors, isOwn) == nil:
		task := r.addTask(LevelProblem, "not-listed", "the trust list has no usable certificate of your authority",
			adviceContactOperator)
		task.Consequence = consequenceNonePasses
	case list.FindFirst(anchors, isNotWithdrawn) == nil:
		r.addTask(LevelWarning, "anchors-withdrawn", "all your certificates have been withdrawn, so new licences are invalid",
			adviceContactOperator)
	}

	problems := s.problemsOfAuthority(authority)
	r.checkAnchors(problems, officerAnchorAdvice)
	if problems.isCRLUnavailable {
		r.addTask(LevelProblem, "crl", "the CRL of your CA is missing or out of date", adviceContactOperator)
	}
}

func (s *service) checkObjections(r *report, authority string, now trust.Time) {
	count, deadline, err := s.cfg.PendingObjections(authority)
	if err != nil {
		r.tasks = append(r.tasks, Unknown("cannot determine whether objections are waiting for a decision"))
		return
	}

	if count == 0 {
		return
	}

	// A new objection allows only two working days, so it cannot wait for the weekly review.
	symptom := fmt.Sprintf("objections awaiting your decision: %d", count)
	task := r.addTask(levelForUrgency(now > deadline), "objections", symptom, advice{
		WhoAuthority,
		"Open each objection and record your decision. After the deadline, the filer sees it as overdue.",
	})
	task.Until = deadline
}

// checkSources adds the tasks about the connectors of a local authority. The province must have a
// trust list.
func (s *service) checkSources(r *report, view *registry.View, authority string) {
	province := view.Provinces[view.LocalProvince]
	r.checkHeartbeats(view.HeartbeatState(province, authority).Overdue, view.SourceStates(province, authority))
	r.checkAuthorityGaps(s.cfg.Summaries.Authority(view, authority))
}

func (r *report) checkHeartbeats(isOverdue bool, sources []registry.SourceState) {
	addTask := func(symptom, remedy string) {
		task := r.addTask(LevelProblem, "heartbeat", symptom, advice{WhoAuthority, remedy})
		task.Consequence = consequenceNonePasses
	}

	if isOverdue && len(sources) == 0 {
		addTask("no data source has reported yet",
			"Ask the engineer to start the connector, `hutong issuer sync`. If there is no database, ask the province's operator to remove the heartbeat interval.")
	}

	const remedy = "Ask the engineer to check the source's connector, `hutong issuer sync`. It may have stopped, or it may be waiting for confirmation."
	for _, source := range sources {
		switch {
		case !source.Overdue:
		case source.AsOf.IsZero():
			addTask(fmt.Sprintf("data source %s has not finished reporting", source.Name), remedy)
		default:
			addTask(fmt.Sprintf("data source %s has not reported since %s", source.Name, source.AsOf), remedy)
		}
	}
}

// checkListingNotice announces the start of an authority's positive coverage. The task lasts until then,
// because the node does not know how many licences the authority has.
func (r *report) checkListingNotice(positiveSince, now trust.Time) {
	if positiveSince <= now {
		return
	}

	task := r.addTask(LevelWarning, "listing", "every licence in force must be listed before the deadline", advice{
		WhoAuthority,
		"With a connector, make sure that it has been upgraded and that its query returns every licence. Otherwise affirm each file and code, in the console or with `hutong issuer affirm`. This task stays until the deadline.",
	})
	task.Until = positiveSince
}

// checkOwnCertificates is checkExpiring for an officer.
func (r *report) checkOwnCertificates(certificates []api.ExpiringCertificate, now trust.Time) {
	for _, c := range certificates {
		symptom := fmt.Sprintf("the certificate of %s, listed as %s, needs a successor", c.Name, c.Anchor)
		task := r.addTask(levelForAnchor(c.Until, now), c.Kind, symptom, advice{
			WhoAuthority,
			"Renew the certificate with your CA. Before you issue licences with it, send a sealed sample to your province's operator.",
		})
		task.Until = c.Until
	}
}

// checkOwnRefusals is checkRefusals for an officer.
func (r *report) checkOwnRefusals(refusals api.Refusals) {
	r.checkMissingRefusals(refusals)
	r.checkInquiries(refusals)
	if count, level := countUnresolved(refusals); count > 0 {
		r.addTask(level, kindRefusals, "licences in your name were turned away because your enrolment does not cover them", advice{
			WhoAuthority,
			"If you have a new seal or issue a new type of licence, send your province's operator your own copy of a licence that was turned away, or else a recently sealed file. Otherwise the files may be forgeries.",
		})
	}
}

// handleAuthority describes one authority to the operator.
func (s *service) handleAuthority(c *route.Call) error {
	authority := c.R.PathValue("authority")
	view, province := s.localProvince()
	now := s.host.Now()
	detail := api.AuthorityDetail{Authority: authority}
	detail.Name, detail.Certificates = describeAnchors(province.List, authority)
	if len(detail.Certificates) == 0 {
		return route.NotFound("The trust list has no such authority")
	}

	isOwnAnchor := func(id string) bool {
		return slices.ContainsFunc(detail.Certificates, func(c api.AuthorityCertificate) bool { return c.Anchor == id })
	}

	uncheckedIDs, err := s.cfg.UncheckedAnchors()
	if err != nil {
		return err
	}

	detail.UncheckedAnchors = slices.DeleteFunc(uncheckedIDs, func(id string) bool { return !isOwnAnchor(id) })
	slices.Sort(detail.UncheckedAnchors)

	var r report
	detail.CRLs = selectCRLs(s.readCRLs(c.R.Context(), &r).Partitions, isOwnAnchor)
	detail.Interval = view.HeartbeatState(province, authority).Interval
	detail.Sources = view.SourceStates(province, authority)
	detail.PositiveSince = province.List.PositiveSince(authority)
	detail.Gaps = s.describeAuthorityGaps(view, authority, 1)
	detail.Accounts = s.accountsOf(authority)
	detail.Refusals = s.refusalsOf(c.R.Context(), authority)

	var refusedAnchors []api.RefusedAnchor
	anchorsToCorrect := province.List.AnchorsToCorrect(view.National, now)
	for _, a := range anchorsToCorrect {
		if isOwnAnchor(a.ID) {
			refusedAnchors = append(refusedAnchors,
				api.RefusedAnchor{ID: a.ID, Code: string(a.Code), Detail: a.Detail, CAReplaced: a.CAReplaced})
		}
	}

	r.addRefusedAnchorTasks(province.Code, refusedAnchors)
	problems := s.problemsOfAuthority(authority)
	problems.omitRefused(anchorsToCorrect)
	r.checkAnchors(problems, operatorAnchorAdvice)
	s.checkSources(&r, view, authority)
	r.checkListingNotice(detail.PositiveSince, now)
	r.checkCRLs(api.CRLs{Partitions: detail.CRLs, UncheckedAnchors: len(detail.UncheckedAnchors)})
	r.checkExpiring(expiringCertificates(province.List, authority, now), now)
	r.checkRefusals(detail.Refusals)
	detail.Tasks = toActions(r.tasks)

	for _, p := range detail.CRLs {
		for i := range p.Addresses {
			route.Translate(c.W, c.R, &p.Addresses[i].Error)
		}
	}

	return c.WritePrivateJSON(detail)
}

// describeAnchors returns an authority's name and anchors. trustList may be nil.
func describeAnchors(trustList *list.Indexed, authority string) (name string, anchors []api.AuthorityCertificate) {
	selection := trustList.Select(list.ByAuthority(authority))
	expiryByID := map[string]trust.Time{}
	for a := range selection.Anchors() {
		expiryByID[a.ID] = a.UsableUntil()
	}

	for a := range selection.Entries() {
		if a.Authority != authority {
			continue
		}

		if name == "" || a.HasRole(list.RoleIssuer) {
			name = a.Name
		}

		anchors = append(anchors, api.AuthorityCertificate{
			Anchor:  a.ID,
			Status:  a.Status,
			Roles:   a.Roles,
			Types:   a.CredentialTypes,
			Formats: a.Formats,
			Until:   expiryByID[a.ID],
		})
	}

	return name, anchors
}

// selectCRLs returns the partitions that cover a selected anchor, without their other anchors.
func selectCRLs(partitions []api.CRLPartition, isSelected func(anchorID string) bool) []api.CRLPartition {
	selected := []api.CRLPartition{}
	for _, p := range partitions {
		p.Anchors = slices.DeleteFunc(slices.Clone(p.Anchors), func(id string) bool { return !isSelected(id) })
		if len(p.Anchors) > 0 {
			selected = append(selected, p)
		}
	}

	return selected
}

func (s *service) accountsOf(authority string) []api.AuthorityAccount {
	accounts := []api.AuthorityAccount{}
	for _, principal := range s.host.Settings.Current().Access {
		if principal.Authority != authority {
			continue
		}

		account := api.AuthorityAccount{Name: principal.Name, Machine: principal.Machine}
		if certificate := principal.EnrolledCertificate(); certificate != nil {
			account.Until = certificate.NotAfter
		}

		accounts = append(accounts, account)
	}

	return accounts
}
