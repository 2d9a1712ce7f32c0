package overview

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/tasks"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A memberAssessment is the state of one member, together with its problems.
type memberAssessment struct {
	api.Member
	findings []finding
}

// A finding is one problem of one member.
type finding struct {
	*problemType
	level               api.Level
	startedAt, deadline trust.Time
}

func (m *memberAssessment) addFinding(p *problemType, startedAt, deadline trust.Time) {
	m.findings = append(m.findings, finding{p, p.level, startedAt, deadline})
}

func examineMember(
	view *registry.View,
	province *registry.Province,
	formatVersion uint64,
	now trust.Time,
) *memberAssessment {
	m := &memberAssessment{Member: api.Member{
		Province:      province.Code,
		Name:          api.Sentence{ZH: province.Entry.NameZH, EN: province.Entry.NameEN},
		Local:         province.IsLocal,
		Standing:      view.Standing(province.Code, now),
		FormatVersion: formatVersion,
		Receives:      api.ReceivesUnknown,
	}}
	m.NationalList, m.Holds = view.CompareNationalList(province)
	if province.Head != nil {
		m.Issued = province.Head.Issued
		m.AgeSeconds = max(0, int64(now-province.Head.Issued))
	}

	if l := province.List; l != nil {
		m.TrustList = l.Number
		m.TrustListUntil = l.NextUpdate
		m.Anchors = int(l.AcceptedCount)
		m.SingleSigners = l.CountSingleSigners()
		m.Authorities = countAuthorities(authoritiesOf(view, province, now))
	}

	m.Evidence = evidenceOf(province, m.Holds)
	// The coordinator has acted, and the member's data no longer arrives.
	if province.Entry.Status != national.Admitted {
		m.Standing = registry.Standing(province.Entry.Status)
		if provenProblem := provenProblemsByKind[m.Evidence[0].Kind]; provenProblem != nil {
			m.addFinding(provenProblem, province.Entry.Since, 0)
		}

		return m
	}

	for _, e := range m.Evidence {
		if provenProblem := provenProblemsByKind[e.Kind]; provenProblem != nil {
			m.addFinding(provenProblem, e.Since, 0)
		}
	}

	m.examineDataFreshness(view, province, now)
	m.examineFormatVersion(view)
	if m.Authorities.Overdue > 0 {
		m.addFinding(problemHeartbeatOverdue, 0, 0)
	}

	return m
}

// examineDataFreshness judges the age of an admitted member's own data, and the national list that
// it holds.
func (m *memberAssessment) examineDataFreshness(view *registry.View, province *registry.Province, now trust.Time) {
	if province.Equivocation != nil { // its later heads are not accepted
		return
	}

	if view.ProvinceDataAge(province, now).Freshness == registry.Unavailable {
		m.addFinding(problemNoData, 0, 0)
	} else {
		if int(m.AgeSeconds) > province.Entry.EffectiveClocks(view.National.Policy).MaxHeadAge {
			m.addFinding(problemStale, m.Issued, 0)
		}

		if level := tasks.RenewalLevel(province.List.Issued, province.List.NextUpdate, now); level != api.LevelOK {
			expiryProblem := problemTrustListExpiring
			if now > province.List.NextUpdate {
				expiryProblem = problemTrustListExpired
			}

			m.findings = append(m.findings, finding{expiryProblem, level, 0, province.List.NextUpdate})
		}
	}

	switch m.Holds {
	case registry.ListOlder:
		m.addFinding(problemOlderNationalList, 0, 0)
	case registry.ListNewer:
		m.addFinding(problemNewerNationalList, 0, 0)
	default:
	}
}

func (m *memberAssessment) examineFormatVersion(view *registry.View) {
	switch maxFormatVersion := int(m.FormatVersion); {
	case maxFormatVersion == 0:
	case maxFormatVersion < view.National.Policy.FormatVersion:
		m.addFinding(problemIncompatibleBuild, 0, 0)
	case maxFormatVersion < cmp.Or(view.MaxFormatVersion, national.NewestFormatVersion):
		m.addFinding(problemOldBuild, 0, 0)
	}
}

// toAPIMember returns the member with the level and label of its worst finding.
func (m *memberAssessment) toAPIMember(isUnreliable bool) api.Member {
	out := m.Member
	out.Level = api.LevelOK
	out.State = i18n.Sentence("well")
	switch {
	case m.Standing == registry.StandingWithdrawn:
		out.State = i18n.Sentence("withdrawn")
	case isUnreliable && len(m.findings) == 0:
		out.Level = api.LevelUnknown
		out.State = api.Sentence{ZH: "无法判断", EN: "unknown"}
	}

	for _, f := range m.findings {
		if levelRank(f.level) > levelRank(out.Level) {
			out.Level = f.level
			out.State = toSentence(f.label)
		}
	}

	return out
}

// keepProvenFindings keeps only the findings that signed documents prove, however old the node's
// data is.
func keepProvenFindings(members []*memberAssessment) []*memberAssessment {
	for _, m := range members {
		m.findings = slices.DeleteFunc(m.findings, func(f finding) bool { return provenProblemsByKind[f.kind] == nil })
	}

	return members
}

// exclusionEvidence returns the coordinator's decision about a member that is not admitted.
func exclusionEvidence(entry *national.Province) api.MemberEvidence {
	out := api.MemberEvidence{
		Kind:  string(entry.Status),
		Since: entry.Since,
		Text:  i18n.Sentence("The coordinator has suspended this member."),
	}
	switch {
	case entry.Status == national.Withdrawn:
		out.Text = i18n.Sentence("This member has been permanently withdrawn.")
	case entry.InCompromisedEpoch():
		out.Kind = problemCompromised.kind
		out.Text = i18n.Sentence("The member's keys were stolen, and nothing after its head %d counts.",
			entry.Compromised.Head.Sequence)
	}

	if entry.Reason != "" {
		out.Text = i18n.Sentence("%s Reason: %s", out.Text, entry.Reason)
	}

	return out
}

// evidenceOf returns the evidence against a province. If the province is not admitted, that fact
// comes first.
func evidenceOf(province *registry.Province, listComparison registry.ListComparison) (evidence []api.MemberEvidence) {
	add := func(kind string, text api.Sentence) {
		evidence = append(evidence, api.MemberEvidence{Kind: kind, Text: text})
	}
	if province.Entry.Status != national.Admitted {
		evidence = append(evidence, exclusionEvidence(province.Entry))
	}

	if e := province.Equivocation; e != nil {
		add(
			problemEquivocation.kind,
			i18n.Sentence("The member signed two heads that contradict each other: %s", phrase.Message(e.Reason)),
		)
	}

	if listComparison == registry.ListRival {
		ref := province.Head.NationalList
		add(
			problemRivalList.kind,
			i18n.Sentence("The member's head names a different national list %d, with digest %s.",
				ref.Sequence, ref.Digest.Short()),
		)
	}

	if province.HasDiverged {
		add(
			problemDiverged.kind,
			i18n.Sentence("The member's status log at this node differs from the one that the national list names."),
		)
	}

	if province.DroppedEntries != "" {
		add(
			problemTrustListShrunk.kind,
			i18n.Sentence("The member's trust list dropped earlier content: %s",
				phrase.Message(province.DroppedEntries)),
		)
	}

	if province.List != nil && province.List.RefusedCount > 0 { // nothing is due, because no list can remove an anchor
		add("refused-anchors",
			i18n.Sentence("In the member's trust list, %d anchors are rejected.", province.List.RefusedCount))
	}

	return evidence
}
