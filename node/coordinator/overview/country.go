package overview

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// levels orders the levels, the least important first.
var levels = []api.Level{api.LevelOK, api.LevelNotice, api.LevelWarning, api.LevelUrgent, api.LevelUnknown}

func rank(l api.Level) int { return slices.Index(levels, l) }

// Country returns the state of the country under v at now, without the node's name. It takes time
// proportional to the number of anchors, and parses none.
func (c Config) Country(v *registry.View, now trust.Time) api.Country {
	out := api.Country{Now: now, Province: v.LocalProvince, Due: []api.Due{}, Members: []api.Member{}}
	members := c.members(v, now)
	if v.National != nil {
		out.National = listOf(v)
	}

	own, unreliable := c.doubt(v, now)
	if unreliable {
		out.Due = append(out.Due, own)
		members = withoutBlame(members)
	}

	out.Due = append(out.Due, forkDue(v)...)
	if !unreliable {
		out.Due = slices.Concat(out.Due, c.draftsDue(), c.warningsDue(members), listDue(out.National, now))
		out.Due = append(out.Due, rootCRLsDue(v.National, now)...)
	}

	out.Due = append(out.Due, membersDue(members)...)
	slices.SortStableFunc(out.Due, func(a, b api.Due) int { return cmp.Compare(rank(b.Level), rank(a.Level)) })
	for _, m := range members {
		out.Members = append(out.Members, m.judged(unreliable))
	}

	out.Level = api.LevelOK
	out.Headline = i18n.Sentence("All is well; nothing is due")
	out.Summary = summary(&out)
	if len(out.Due) > 0 {
		out.Level = out.Due[0].Level
		out.Headline = out.Due[0].Title
	}

	if unreliable {
		out.Summary = i18n.Sentence(
			"So it does not judge the other members, and its figures may be old. Ask another node.",
		)
	}

	return out
}

func (c Config) members(v *registry.View, now trust.Time) (all []*member) {
	if v.National == nil {
		return nil
	}

	formats := c.Node.FormatVersions(v)
	for i := range v.National.Provinces {
		code := v.National.Provinces[i].Code
		all = append(all, examine(v, provinceOf(v, code), formats[code], now))
	}

	return all
}

// provinceOf returns the state of a member of v's national list, which is empty if v has no data of it.
func provinceOf(v *registry.View, code trust.Province) *registry.Province {
	if p := v.Provinces[code]; p != nil && p.Entry != nil {
		return p
	}

	entry, _ := v.National.Province(code)
	return &registry.Province{Code: code, Entry: entry}
}

func listOf(v *registry.View) *api.CountryList {
	n := v.National
	l := &api.CountryList{
		Sequence:      n.Sequence,
		Digest:        n.Digest,
		Issued:        n.Issued,
		NextUpdate:    n.NextUpdate,
		FormatVersion: n.Policy.FormatVersion,
		Contested:     v.IsContested,
		Roots:         []api.RootEnd{},
	}
	for _, f := range v.Forks {
		l.Forks = append(l.Forks, f.Sequence)
	}

	for _, root := range n.Roots {
		l.Roots = append(l.Roots, api.RootEnd{Name: root.DisplayName(), Until: root.NotAfter})
	}

	slices.SortStableFunc(l.Roots, func(a, b api.RootEnd) int { return cmp.Compare(a.Until, b.Until) })
	return l
}

func summary(c *api.Country) api.Sentence {
	if c.National == nil {
		return api.Sentence{}
	}

	var admitted, holding, authorities int
	for _, m := range c.Members {
		if m.Standing == registry.StandingSuspended || m.Standing == registry.StandingWithdrawn {
			continue
		}

		admitted = admitted + 1
		authorities = authorities + m.Authorities.Total
		if m.Holds == registry.ListSame {
			holding++
		}
	}

	return i18n.Sentence("National list %d is held by %d of %d admitted members, with %d authorities in all.",
		c.National.Sequence, holding, admitted, authorities)
}

// doubt reports whether the node's own data is unreliable, and what to do about it.
func (c Config) doubt(v *registry.View, now trust.Time) (d api.Due, unreliable bool) {
	d = api.Due{Kind: "node", Level: api.LevelUnknown, Who: both(ownOperator), Command: "hutong doctor --config FILE"}
	reason := c.Node.Doubt(v)
	if err := v.CheckState(); reason == "" && err != nil {
		reason = err.Error()
	}

	own := v.Provinces[v.LocalProvince]
	switch {
	case reason != "":
		d.Title = i18n.Sentence("This node's own data is unreliable")
		d.Text = i18n.Sentence("%s", phrase.Message(reason))
	case v.National == nil:
		d.Kind = "no-list"
		d.Who = both(coordinator)
		d.Command = "hutong national sign FILE --node URL"
		d.Title = i18n.Sentence("This node has no national list yet")
		d.Text = i18n.Sentence("It gives no verdicts until it has one.")
	case own != nil && own.Entry != nil && own.Entry.Status != national.Admitted:
		d.Kind = "not-admitted"
		d.Who = both(coordinator)
		d.Command = ""
		d.Since = own.Entry.Since
		d.Title = i18n.Sentence("This node's member receives no data of the others")
		d.Text = exclusion(own.Entry).Text
	case v.NewerNationalSequence(headsOf(v)) > 0:
		d.Title = i18n.Sentence("This node lacks the newest national list")
		d.Text = i18n.Sentence("Many members hold national list %d.", v.NewerNationalSequence(headsOf(v)))
	case disconnected(v, now):
		d.Kind = "disconnected"
		d.Command = "hutong status federation --node URL"
		d.Title = i18n.Sentence("This node hears no other member")
		d.Text = i18n.Sentence("The fault is probably in its own network or clock.")
	default:
		return api.Due{}, false
	}

	return d, true
}

func headsOf(v *registry.View) (heads []*head.Document) {
	for _, p := range v.Provinces {
		if p.Head != nil {
			heads = append(heads, p.Head)
		}
	}

	return heads
}

// disconnected reports whether the head of another member is stale, and those of all other
// clusters, at least two, are halfway there. After a disconnection, the heads become stale one by
// one, and the first must not be blamed. A single other cluster may itself be down.
func disconnected(v *registry.View, now trust.Time) bool {
	others := 0
	stale := false
	for _, p := range v.Provinces {
		if p.IsLocal || p.Entry == nil || p.Entry.Status != national.Admitted || p.Head == nil {
			continue
		}

		clocks := p.Entry.EffectiveClocks(v.National.Policy)
		age := int(now - p.Head.Issued)
		if age <= (clocks.MaxHeadAge+clocks.HeadInterval)/2 {
			return false
		}

		others = others + 1
		stale = stale || age > clocks.MaxHeadAge
	}

	return stale && others > 1
}
