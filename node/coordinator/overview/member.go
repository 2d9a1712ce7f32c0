package overview

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A member is the state of one member with what is wrong with it.
type member struct {
	api.Member
	findings []finding
}

// A finding is one problem of one member.
type finding struct {
	*problem
	level        api.Level
	since, until trust.Time
}

func (m *member) find(t *problem, since, until trust.Time) {
	m.findings = append(m.findings, finding{t, t.level, since, until})
}

func examine(v *registry.View, p *registry.Province, format uint64, now trust.Time) *member {
	m := &member{Member: api.Member{
		Province:      p.Code,
		Name:          api.Sentence{ZH: p.Entry.NameZH, EN: p.Entry.NameEN},
		Local:         p.IsLocal,
		Standing:      v.Standing(p.Code, now),
		FormatVersion: format,
	}}
	m.NationalList, m.Holds = v.CompareNationalList(p)
	if p.Head != nil {
		m.Issued = p.Head.Issued
		m.AgeSeconds = max(0, int64(now-p.Head.Issued))
	}

	if l := p.List; l != nil {
		m.TrustList = l.Number
		m.TrustListUntil = l.NextUpdate
		m.Anchors = int(l.AcceptedCount)
		m.Authorities = count(authoritiesOf(v, p, now))
	}

	m.Evidence = evidenceOf(p, m.Holds)
	if p.Entry.Status != national.Admitted { // the coordinator has acted, and its data no longer arrives
		m.Standing = registry.Standing(p.Entry.Status)
		if t := proven[m.Evidence[0].Kind]; t != nil {
			m.find(t, p.Entry.Since, 0)
		}

		return m
	}

	for _, e := range m.Evidence {
		if t := proven[e.Kind]; t != nil {
			m.find(t, e.Since, 0)
		}
	}

	m.examineData(v, p, now)
	m.examineBuild(v)
	if m.Authorities.Overdue > 0 {
		m.find(overdue, 0, 0)
	}

	if m.Authorities.Ending > 0 {
		m.find(ending, 0, m.Authorities.FirstEnd)
	}

	return m
}

// examineData judges the age of an admitted member's own data, and the national list that it holds.
func (m *member) examineData(v *registry.View, p *registry.Province, now trust.Time) {
	if p.Equivocation != nil { // its later heads are not accepted
		return
	}

	if v.ProvinceDataAge(p, now).Freshness == registry.Unavailable {
		m.find(noData, 0, 0)
	} else {
		if int(m.AgeSeconds) > p.Entry.EffectiveClocks(v.National.Policy).MaxHeadAge {
			m.find(stale, m.Issued, 0)
		}

		if level := renewal(p.List.Issued, p.List.NextUpdate, now); level != api.LevelOK {
			t := listEnding
			if now > p.List.NextUpdate {
				t = listExpired
			}

			m.findings = append(m.findings, finding{t, level, 0, p.List.NextUpdate})
		}
	}

	switch m.Holds {
	case registry.ListOlder:
		m.find(olderList, 0, 0)
	case registry.ListNewer:
		m.find(newerList, 0, 0)
	default:
	}
}

func (m *member) examineBuild(v *registry.View) {
	switch reads := int(m.FormatVersion); {
	case reads == 0:
	case reads < v.National.Policy.FormatVersion:
		m.find(unfitBuild, 0, 0)
	case reads < cmp.Or(v.MaxFormatVersion, national.NewestFormat):
		m.find(oldBuild, 0, 0)
	}
}

// judged returns the member with the level and the word of its worst finding.
func (m *member) judged(unreliable bool) api.Member {
	out := m.Member
	out.Level = api.LevelOK
	out.State = i18n.Sentence("well")
	switch {
	case m.Standing == registry.StandingWithdrawn:
		out.State = i18n.Sentence("withdrawn")
	case unreliable && len(m.findings) == 0:
		out.Level = api.LevelUnknown
		out.State = api.Sentence{ZH: "无法判断", EN: "unknown"}
	}

	for _, f := range m.findings {
		if rank(f.level) > rank(out.Level) {
			out.Level = f.level
			out.State = both(f.word)
		}
	}

	return out
}

// withoutBlame keeps only the findings that signed documents prove, however old the node's data is.
func withoutBlame(members []*member) []*member {
	for _, m := range members {
		m.findings = slices.DeleteFunc(m.findings, func(f finding) bool { return proven[f.kind] == nil })
	}

	return members
}

// exclusion returns the coordinator's decision about a member that is not admitted.
func exclusion(e *national.Province) api.MemberEvidence {
	out := api.MemberEvidence{
		Kind:  string(e.Status),
		Since: e.Since,
		Text:  i18n.Sentence("The coordinator has suspended it."),
	}
	switch {
	case e.Status == national.Withdrawn:
		out.Text = i18n.Sentence("It is withdrawn for good.")
	case e.InCompromisedEpoch():
		out.Kind = compromised.kind
		out.Text = i18n.Sentence("Its keys were stolen, and nothing after its head %d counts.",
			e.Compromised.Head.Sequence)
	}

	if e.Reason != "" {
		out.Text = i18n.Sentence("%s Reason: %s", out.Text, e.Reason)
	}

	return out
}

// evidenceOf returns the facts against p. If it is not admitted, that comes first.
func evidenceOf(p *registry.Province, holds registry.ListComparison) (all []api.MemberEvidence) {
	add := func(kind string, text api.Sentence) { all = append(all, api.MemberEvidence{Kind: kind, Text: text}) }
	if p.Entry.Status != national.Admitted {
		all = append(all, exclusion(p.Entry))
	}

	if e := p.Equivocation; e != nil {
		add(
			equivocation.kind,
			i18n.Sentence("It signed two heads that contradict each other: %s", phrase.Message(e.Reason)),
		)
	}

	if holds == registry.ListRival {
		ref := p.Head.NationalList
		add(
			rivalList.kind,
			i18n.Sentence("Its head names another national list %d, with digest %s.", ref.Sequence, ref.Digest.Short()),
		)
	}

	if p.HasDiverged {
		add(
			diverged.kind,
			i18n.Sentence("Its status log at this node differs from the one that the national list names."),
		)
	}

	if p.DroppedEntries != "" {
		add(shrunk.kind, i18n.Sentence("Its trust list dropped earlier content: %s", phrase.Message(p.DroppedEntries)))
	}

	if p.List != nil && p.List.RefusedCount > 0 { // nothing is due, because no list can remove an anchor
		add("refused-anchors", i18n.Sentence("In its trust list, %d anchors are rejected.", p.List.RefusedCount))
	}

	return all
}
