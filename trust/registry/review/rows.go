package review

import (
	"slices"

	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Row is what a trust list changes for one authority, or for the whole province.
type Row struct {
	Authority string   // its code; empty for the whole province
	Name      string   // as in the earlier list, if that has the authority
	Types     []string // the codes that its anchors have, ascending
	Items     []Item   // the most dangerous first
}

// An Item is one change in a Row.
type Item struct {
	Anchor string      // ID; empty for the whole province
	Text   phrase.Text // without the anchor's ID
	Danger phrase.Text // why it is dangerous; zero if it is not
	Detail bool        // a digest, key, address or term that a reader may skip; never dangerous
}

// Dangerous reports whether Summarize counts the change as dangerous.
func (i Item) Dangerous() bool { return i.Danger.Format != "" }

// Rows returns all that Compare finds, by authority. The rows are in the order of their worst
// changes, except that a danger to the whole province comes first.
func Rows(old, new *list.List) []Row {
	was := indexAnchors(old.Anchors)
	is := indexAnchors(new.Anchors)
	d := Compare(old, new)

	var items []Item
	for _, c := range d.changes {
		items = append(items, c.item())
	}

	heads := map[string]Row{}
	for _, listed := range []anchorIndex{was, is} { // a removed authority keeps its types
		for authority, anchors := range listed.byAuthority {
			heads[authority] = emptyRow(was.byAuthority[authority], anchors)
		}
	}

	for _, a := range d.added {
		isKnown := len(was.byAuthority[a.Authority]) > 0
		items = append(items, a.items(heads[a.Authority].Name, isKnown)...)
	}

	authorityOf := func(i Item) string {
		for _, listed := range []anchorIndex{is, was} {
			if a := listed.byID[i.Anchor]; a != nil {
				return a.Authority
			}
		}

		return ""
	}

	var rows []Row
	for _, same := range groupBy(items, authorityOf) {
		row := heads[authorityOf(same[0])]
		row.Items = same
		if row.Authority == "" && same[0].Dangerous() {
			rows = slices.Insert(rows, 0, row)
		} else {
			rows = append(rows, row)
		}
	}

	return rows
}

// emptyRow returns the row of the authority with these anchors, without items.
func emptyRow(earlier, anchors []*list.Anchor) Row {
	// A new anchor must not rename the authority that it joins. An issuer's name is preferred,
	// because a CA may have that of a supplier.
	all := slices.Concat(earlier, anchors)
	issuer := slices.IndexFunc(all, func(a *list.Anchor) bool { return a.HasRole(list.RoleIssuer) })
	named := all[max(issuer, 0)]

	var types []string
	for _, a := range anchors {
		types = append(types, a.CredentialTypes...)
	}

	slices.Sort(types)

	return Row{Authority: named.Authority, Name: named.Name, Types: slices.Compact(types)}
}

func (c change) item() Item {
	if c.risk != routine {
		return Item{Anchor: c.anchor, Text: c.what, Danger: riskHeadings[c.risk]}
	}

	return Item{Anchor: c.anchor, Text: c.what, Detail: c.technical}
}

var roleNames = map[list.Role]phrase.Text{
	list.RoleCA:        phrase.New("an intermediate CA"),
	list.RoleIssuer:    phrase.New("an issuer of credentials"),
	list.RoleCopyMaker: phrase.New("a maker of copies"),
	list.RoleSealMaker: phrase.New("a maker of seals"),
	list.RoleTimestamp: phrase.New("a time stamper"),
}

// items describes a new anchor for the row with a name. isKnown says whether the earlier list had
// its authority.
func (a addition) items(rowName string, isKnown bool) (items []Item) {
	var roles []phrase.Text
	for _, role := range a.Roles {
		roles = append(roles, roleNames[role])
	}

	headline := phrase.New("newly listed as %s", phrase.Join(roles...))
	if a.Name != rowName { // verdicts show this name, so the row must not hide it
		headline = headline.WithNote(a.Name)
	}

	shown := []phrase.Text{headline}
	if isKnown { // the row's types do not tell which of them this anchor has
		shown = append(shown, phrase.DiffSets("type", nil, a.CredentialTypes)...)
	}

	details := slices.Concat(a.grants(), a.keysAndAddresses(), a.certificateLines())
	if a.wasEverStopped() {
		shown = append(shown, a.standing()...)
	} else {
		details = append(details, a.standing()...)
	}

	for _, text := range shown {
		items = append(items, Item{Anchor: a.ID, Text: text})
	}

	for _, text := range details {
		items = append(items, Item{Anchor: a.ID, Text: text, Detail: true})
	}

	return items
}
