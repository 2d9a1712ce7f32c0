package changes

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/review"
)

const (
	maxEntryBytes = maxHistoryBytes / 2 // of the rows of one list, as JSON
	maxTypes      = 100                 // of one row

	// The response for all members has this much of each entry.
	briefRows    = 5
	briefChanges = 20 // of one row, and as many details
)

// A candidate is a change that an entry keeps if it has room.
type candidate struct {
	*review.Item
	row   int
	class int // 0: dangerous, 1: routine, 2: detail
	rank  int // the number of earlier changes with the same row, class and danger
}

// byImportance orders all changes. Within a class, every row and danger gets one change before any
// gets a second. So thousands of changes to one anchor cannot displace those of another.
func byImportance(rows []review.Row) (all []candidate) {
	type kind struct {
		danger string
		detail bool
	}

	for r, row := range rows {
		earlier := map[kind]int{}
		for i, item := range row.Items {
			k := kind{item.Danger.Format, item.Detail}
			c := candidate{Item: &row.Items[i], row: r, rank: earlier[k]}
			earlier[k]++

			if item.Detail {
				c.class = 2
			} else if !item.IsDangerous() {
				c.class = 1
			}

			all = append(all, c)
		}
	}

	slices.SortStableFunc(all, func(a, b candidate) int { return cmp.Or(a.class-b.class, a.rank-b.rank) })

	return all
}

// describe translates rows. The member chooses how much it changes, so what exceeds maxEntryBytes
// is only counted.
func describe(rows []review.Row, types national.Catalogue) ([]api.ChangeRow, api.OmittedChanges) {
	out := make([]api.ChangeRow, len(rows))
	isEmpty := func(row api.ChangeRow) bool { return len(row.Changes)+len(row.Details) == 0 }

	var omitted api.OmittedChanges
	size := 0
	for _, c := range byImportance(rows) {
		if size >= maxEntryBytes {
			countOmitted(&omitted, c.IsDangerous(), c.Detail)
			continue
		}

		row := &out[c.row]
		if isEmpty(*row) {
			*row = emptyRow(rows[c.row], types)
			size += jsonSize(row)
		}

		change := translate(c.Item, types)
		size += jsonSize(change)
		if c.Detail {
			row.Details = append(row.Details, change)
		} else {
			row.Changes = append(row.Changes, change)
		}
	}

	// The copy frees the memory of the omitted rows.
	return slices.Clone(slices.DeleteFunc(out, isEmpty)), omitted
}

func countOmitted(omitted *api.OmittedChanges, isDangerous, isDetail bool) {
	switch {
	case isDangerous:
		omitted.Dangerous++
	case isDetail:
		omitted.Details++
	default:
		omitted.Routine++
	}
}

func emptyRow(row review.Row, types national.Catalogue) api.ChangeRow {
	named, rest := cut(row.Types, maxTypes)
	out := api.ChangeRow{Authority: bounded(row.Authority), Name: bounded(row.Name), MoreTypes: len(rest)}
	for _, code := range named {
		out.Types = append(out.Types, typeName(types, code))
	}

	return out
}

// typeName returns the code itself if the catalogue lacks it.
func typeName(types national.Catalogue, code string) api.Sentence {
	t, _ := types.Find(code)

	return api.Sentence{ZH: bounded(cmp.Or(t.NameZH, code)), EN: bounded(cmp.Or(t.NameEN, t.NameZH, code))}
}

func translate(item *review.Item, types national.Catalogue) api.ListChange {
	zh := item.Text
	en := item.Text
	if !item.Detail { // details keep the codes
		zh = review.ReplaceTypes(zh, func(code string) string { return typeName(types, code).ZH })
		en = review.ReplaceTypes(en, func(code string) string { return typeName(types, code).EN })
	}

	change := api.ListChange{Anchor: bounded(item.Anchor)}
	change.Text.ZH = bounded(strings.TrimSpace(i18n.ZH.Sprintf("%s", zh)))
	change.Text.EN = bounded(strings.TrimSpace(i18n.EN.Sprintf("%s", en)))
	if item.IsDangerous() {
		change.Danger = new(oneLine(item.Danger))
	}

	return change
}

// brief returns the start of an entry, and counts the rest as omitted.
func brief(e api.HistoryEntry) api.HistoryEntry {
	rows := e.Rows
	e.Rows = []api.ChangeRow{}
	for i, row := range rows {
		omittedChanges := row.Changes
		omittedDetails := row.Details
		if i < briefRows {
			row.Changes, omittedChanges = cut(row.Changes, briefChanges)
			row.Details, omittedDetails = cut(row.Details, briefChanges)
			e.Rows = append(e.Rows, row)
		}

		e.Omitted.Details += len(omittedDetails)
		for _, c := range omittedChanges {
			countOmitted(&e.Omitted, c.Danger != nil, false)
		}
	}

	return e
}

// cut splits all after at most n elements.
func cut[T any](all []T, n int) (first, rest []T) {
	n = min(n, len(all))

	return all[:n], all[n:]
}
