package review

import (
	"slices"

	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Row is what a trust list changes for one authority, or for the whole province.
type Row struct {
	Authority string    // its code; empty for the whole province
	Name      string    // as in the earlier list, if that has the authority
	Types     []string  // the credential type codes of its anchors, ascending
	Items     []RowItem // the most dangerous first
}

// A RowItem is one change in a Row.
type RowItem struct {
	Anchor string      // ID; empty for the whole province
	Text   phrase.Text // without the anchor's ID
	Danger phrase.Text // why it is dangerous; zero if it is not
	Detail bool        // a digest, key, address or term that a reader may skip; never dangerous
}

// IsDangerous reports whether Summarize counts the change as dangerous.
func (i RowItem) IsDangerous() bool { return i.Danger.Format != "" }

// Rows returns the changes that Compare finds, grouped by authority. The rows are in the order of
// their worst changes, except that a danger to the whole province comes first.
func Rows(old, new *list.List) []Row {
	oldIndex := indexAnchors(old.Anchors)
	newIndex := indexAnchors(new.Anchors)
	diff := compare(old, new, oldIndex)

	var items []RowItem
	for _, c := range diff.changes {
		items = append(items, c.toItem())
	}

	rowsByAuthority := map[string]Row{}
	rowOf := func(authority string) Row {
		row, ok := rowsByAuthority[authority]
		anchors := newIndex.byAuthority[authority]
		if len(anchors) == 0 {
			anchors = oldIndex.byAuthority[authority] // a removed authority keeps its types
		}

		if !ok && len(anchors) > 0 {
			row = emptyRow(oldIndex.byAuthority[authority], anchors)
			rowsByAuthority[authority] = row
		}

		return row
	}

	for _, a := range diff.addedAnchors {
		isKnownAuthority := len(oldIndex.byAuthority[a.Authority]) > 0
		items = append(items, a.toItems(rowOf(a.Authority).Name, isKnownAuthority)...)
	}

	authorityOf := func(i RowItem) string {
		for _, index := range []anchorIndex{newIndex, oldIndex} {
			if a := index.byID[i.Anchor]; a != nil {
				return a.Authority
			}
		}

		return ""
	}

	var rows []Row
	for _, group := range groupBy(items, authorityOf) {
		row := rowOf(authorityOf(group[0]))
		row.Items = group
		if row.Authority == "" && group[0].IsDangerous() {
			rows = slices.Insert(rows, 0, row)
		} else {
			rows = append(rows, row)
		}
	}

	return rows
}

// emptyRow returns the row of the authority with these anchors, without items.
func emptyRow(oldAnchors, anchors []*list.Anchor) Row {
	// A new anchor must not rename the authority that it joins. An issuer's name is preferred,
	// because a CA may have a supplier's name.
	candidates := slices.Concat(oldAnchors, anchors)
	issuerIndex := slices.IndexFunc(candidates, func(a *list.Anchor) bool { return a.HasRole(list.RoleIssuer) })
	namingAnchor := candidates[max(issuerIndex, 0)]

	var types []string
	for _, a := range anchors {
		types = append(types, a.CredentialTypes...)
	}

	slices.Sort(types)

	return Row{Authority: namingAnchor.Authority, Name: namingAnchor.Name, Types: slices.Compact(types)}
}

func (c change) toItem() RowItem {
	if c.risk != riskNone {
		return RowItem{Anchor: c.anchorID, Text: c.description, Danger: riskHeadings[c.risk]}
	}

	return RowItem{Anchor: c.anchorID, Text: c.description, Detail: c.isTechnical}
}

var roleNames = map[list.Role]phrase.Text{
	list.RoleCA:        phrase.New("an intermediate CA"),
	list.RoleIssuer:    phrase.New("an issuer of credentials"),
	list.RoleCopyMaker: phrase.New("a maker of copies"),
	list.RoleSealMaker: phrase.New("a maker of seals"),
	list.RoleTimestamp: phrase.New("a timestamping authority"),
}

// toItems describes a new anchor for the row named rowName. isKnownAuthority says whether the
// earlier list had its authority.
func (a addedAnchor) toItems(rowName string, isKnownAuthority bool) (items []RowItem) {
	var roles []phrase.Text
	for _, role := range a.Roles {
		roles = append(roles, roleNames[role])
	}

	headline := phrase.New("newly listed as %s", phrase.Join(roles...))
	if a.Name != rowName { // verdicts show this name, so the row must not hide it
		headline = headline.WithNote(a.Name)
	}

	mainLines := []phrase.Text{headline}
	if isKnownAuthority { // the row's types do not tell which of them this anchor has
		mainLines = append(mainLines, phrase.DiffSets("type", nil, a.CredentialTypes)...)
	}

	details := slices.Concat(a.grantLines(), a.keyAndAddressLines(), a.certificateLines())
	if a.wasEverInactive() {
		mainLines = append(mainLines, a.statusLines()...)
	} else {
		details = append(details, a.statusLines()...)
	}

	for _, text := range mainLines {
		items = append(items, RowItem{Anchor: a.ID, Text: text})
	}

	for _, text := range details {
		items = append(items, RowItem{Anchor: a.ID, Text: text, Detail: true})
	}

	return items
}
