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
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// levels lists the levels in ascending order of importance.
var levels = []api.Level{api.LevelOK, api.LevelNotice, api.LevelWarning, api.LevelUrgent, api.LevelUnknown}

func levelRank(l api.Level) int { return slices.Index(levels, l) }

// BuildCountryOverview returns the state of the country according to view at time now, without the
// node's name. It takes time proportional to the number of anchors, but does not parse them.
func (c Config) BuildCountryOverview(view *registry.View, now trust.Time) api.Country {
	out := api.Country{
		Now:      now,
		Province: string(view.LocalProvince),
		Due:      []api.DueAction{},
		Members:  []api.Member{},
	}
	members := c.examineMembers(view, now)
	if view.National != nil {
		out.National = describeNationalList(view)
	}

	localProblem, isUnreliable := c.findLocalProblem(view, now)
	if isUnreliable {
		out.Due = append(out.Due, localProblem)
		members = keepProvenFindings(members)
	} else if c.Receptions != nil {
		receptions := c.Receptions(view)
		for _, m := range members {
			m.examineReception(receptions[m.Province])
		}
	}

	out.Due = append(out.Due, forkDueItems(view)...)
	if !isUnreliable {
		out.Due = slices.Concat(
			out.Due,
			c.draftDueItems(),
			c.warningDueItems(members),
			tasks.ForCoordinator(view.National, out.National, now),
		)
	}

	out.Due = append(out.Due, memberDueItems(members)...)
	if !isUnreliable {
		out.Due = append(out.Due, tasks.ForTrialRoot(view.National)...)
	}

	slices.SortStableFunc(
		out.Due,
		func(a, b api.DueAction) int { return cmp.Compare(levelRank(b.Level), levelRank(a.Level)) },
	)
	for _, m := range members {
		out.Members = append(out.Members, m.toAPIMember(isUnreliable))
	}

	out.Level = api.LevelOK
	out.Headline = i18n.Sentence("This node has found no problem; nothing is due")
	out.Summary = summariseCountry(&out)
	if len(out.Due) > 0 {
		out.Level = out.Due[0].Level
		out.Headline = out.Due[0].Title
	}

	if isUnreliable {
		out.Summary = i18n.Sentence("This node therefore does not judge the other members, and its figures may be out of date. Ask another node.")
	} else if len(members) > 1 {
		out.Scope = describeReports(members)
	}

	return out
}

func (c Config) examineMembers(view *registry.View, now trust.Time) (members []*memberAssessment) {
	if view.National == nil {
		return nil
	}

	formatVersions := c.Node.FormatVersions(view)
	for i := range view.National.Provinces {
		province := view.National.Provinces[i].Code
		members = append(members, examineMember(view, provinceStateOf(view, province), formatVersions[province], now))
	}

	return members
}

// provinceStateOf returns the state of a member of view's national list. The state is empty if view
// has no data for that member.
func provinceStateOf(view *registry.View, province trust.Province) *registry.Province {
	if p := view.Provinces[province]; p != nil && p.Entry != nil {
		return p
	}

	entry, _ := view.National.Province(province)
	return &registry.Province{Code: province, Entry: entry}
}

func describeNationalList(view *registry.View) *api.CountryList {
	nationalList := view.National
	out := &api.CountryList{
		Sequence:      nationalList.Sequence,
		Digest:        nationalList.Digest,
		Issued:        nationalList.Issued,
		NextUpdate:    nationalList.NextUpdate,
		FormatVersion: nationalList.Policy.FormatVersion,
		Contested:     view.IsContested,
		Roots:         []api.RootExpiry{},
	}
	for _, f := range view.Forks {
		out.Forks = append(out.Forks, f.Sequence)
	}

	for _, root := range nationalList.Roots {
		out.Roots = append(out.Roots, api.RootExpiry{Name: root.DisplayName(), Until: root.NotAfter})
	}

	slices.SortStableFunc(out.Roots, func(a, b api.RootExpiry) int { return cmp.Compare(a.Until, b.Until) })
	return out
}

func summariseCountry(country *api.Country) api.Sentence {
	if country.National == nil {
		return api.Sentence{}
	}

	var admittedCount, upToDateCount, authorityCount int
	for _, m := range country.Members {
		if m.Standing == registry.StandingSuspended || m.Standing == registry.StandingWithdrawn {
			continue
		}

		admittedCount++
		authorityCount += m.Authorities.Total
		if m.Holds == registry.ListSame {
			upToDateCount++
		}
	}

	return i18n.Sentence("National list %d is held by %d of %d admitted members, with %d authorities in all.",
		country.National.Sequence, upToDateCount, admittedCount, authorityCount)
}

// findLocalProblem reports whether the node's own data is unreliable, and what to do about it.
func (c Config) findLocalProblem(view *registry.View, now trust.Time) (item api.DueAction, isUnreliable bool) {
	item = api.DueAction{
		Kind:    "node",
		Level:   api.LevelUnknown,
		Who:     toSentence(partyLocalOperator),
		Command: "hutong doctor --config FILE",
	}
	reason := c.Node.UnreliableReason(view)
	if err := view.CheckCanVouch(); reason == "" && err != nil {
		reason = err.Error()
	}

	localProvince := view.Provinces[view.LocalProvince]
	switch {
	case reason != "":
		item.Title = i18n.Sentence("This node's own data is unreliable")
		item.Text = i18n.Sentence("%s", phrase.Message(reason))
	case view.National == nil:
		item.Kind = "no-list"
		item.Who = toSentence(partyCoordinator)
		item.Command = "hutong national sign FILE --node URL"
		item.Title = i18n.Sentence("This node has no national list yet")
		item.Text = i18n.Sentence("The node cannot give verdicts until it has a national list.")
	case localProvince != nil && localProvince.Entry != nil && localProvince.Entry.Status != national.Admitted:
		item.Kind = "not-admitted"
		item.Who = toSentence(partyCoordinator)
		item.Command = ""
		item.Since = localProvince.Entry.Since
		item.Title = i18n.Sentence("This node's member does not receive data from the other members")
		item.Text = exclusionEvidence(localProvince.Entry).Text
	case view.NewerNationalSequence(headsOf(view)) > 0:
		item.Title = i18n.Sentence("This node does not have the newest national list")
		item.Text = i18n.Sentence("Many members hold national list %d.", view.NewerNationalSequence(headsOf(view)))
	case isDisconnected(view, now):
		item.Kind = "disconnected"
		item.Command = "hutong status federation --node URL"
		item.Title = i18n.Sentence("This node has lost contact with all other members")
		item.Text = i18n.Sentence("The problem is probably in this node's own network or clock.")
	default:
		return api.DueAction{}, false
	}

	return item, true
}

func headsOf(v *registry.View) (heads []*head.Document) {
	for _, p := range v.Provinces {
		if p.Head != nil {
			heads = append(heads, p.Head)
		}
	}

	return heads
}

// isDisconnected reports whether another member's head is stale while the heads of all other
// clusters are at least halfway to being stale. After a disconnection the heads go stale one by
// one, and the first member must not be blamed. There must be at least two other clusters, because
// a single one may itself be down.
func isDisconnected(view *registry.View, now trust.Time) bool {
	otherCount := 0
	hasStaleHead := false
	for _, p := range view.Provinces {
		if p.IsLocal || p.Entry == nil || p.Entry.Status != national.Admitted || p.Head == nil {
			continue
		}

		clocks := p.Entry.EffectiveClocks(view.National.Policy)
		age := int(now - p.Head.Issued)
		if age <= (clocks.MaxHeadAge+clocks.HeadInterval)/2 {
			return false
		}

		otherCount++
		hasStaleHead = hasStaleHead || age > clocks.MaxHeadAge
	}

	return hasStaleHead && otherCount > 1
}
