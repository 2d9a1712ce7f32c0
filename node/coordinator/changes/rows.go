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
	maxEntryBytes  = maxHistoryBytes / 2 // limits the JSON size of one list's rows
	maxTypesPerRow = 100

	// The response that covers all members includes only this much of each entry.
	maxSummaryRows    = 5
	maxSummaryChanges = 20 // per row; also limits the details
)

// A rankedChange is a change that an entry keeps if it has room.
type rankedChange struct {
	*review.RowItem
	rowIndex     int
	priority     int // 0: dangerous, 1: routine, 2: detail
	indexInGroup int // the number of earlier changes with the same row, priority and danger
}

// rankChanges orders all changes by importance. Within a priority, every combination of row and
// danger gets one change before any gets a second, so that thousands of changes to one anchor
// cannot displace those to another.
func rankChanges(rows []review.Row) (rankedChanges []rankedChange) {
	type groupKey struct {
		danger   string
		isDetail bool
	}

	for rowIndex, row := range rows {
		countsByGroup := map[groupKey]int{}
		for i, item := range row.Items {
			k := groupKey{item.Danger.Format, item.Detail}
			c := rankedChange{RowItem: &row.Items[i], rowIndex: rowIndex, indexInGroup: countsByGroup[k]}
			countsByGroup[k]++

			if item.Detail {
				c.priority = 2
			} else if !item.IsDangerous() {
				c.priority = 1
			}

			rankedChanges = append(rankedChanges, c)
		}
	}

	slices.SortStableFunc(
		rankedChanges,
		func(a, b rankedChange) int { return cmp.Or(a.priority-b.priority, a.indexInGroup-b.indexInGroup) },
	)

	return rankedChanges
}

// toAPIRows converts rows to their bilingual API form. A member can make any number of changes, so
// those that exceed maxEntryBytes are only counted.
func toAPIRows(rows []review.Row, catalogue national.Catalogue) ([]api.ChangeRow, api.OmittedChanges) {
	out := make([]api.ChangeRow, len(rows))
	isEmpty := func(row api.ChangeRow) bool { return len(row.Changes)+len(row.Details) == 0 }

	var omitted api.OmittedChanges
	size := 0
	for _, c := range rankChanges(rows) {
		if size >= maxEntryBytes {
			countOmitted(&omitted, c.IsDangerous(), c.Detail)
			continue
		}

		row := &out[c.rowIndex]
		if isEmpty(*row) {
			*row = newChangeRow(rows[c.rowIndex], catalogue)
			size += jsonSize(row)
		}

		change := toListChange(c.RowItem, catalogue)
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

func newChangeRow(row review.Row, catalogue national.Catalogue) api.ChangeRow {
	shownTypes, omittedTypes := splitAt(row.Types, maxTypesPerRow)
	out := api.ChangeRow{
		Authority: sanitiseLine(row.Authority),
		Name:      sanitiseLine(row.Name),
		MoreTypes: len(omittedTypes),
	}
	for _, code := range shownTypes {
		out.Types = append(out.Types, typeName(catalogue, code))
	}

	return out
}

// typeName returns the name of a credential type, or the code itself if the type is not in the
// catalogue.
func typeName(catalogue national.Catalogue, code string) api.Sentence {
	t, _ := catalogue.Find(code)

	return api.Sentence{ZH: sanitiseLine(cmp.Or(t.NameZH, code)), EN: sanitiseLine(cmp.Or(t.NameEN, t.NameZH, code))}
}

func toListChange(item *review.RowItem, catalogue national.Catalogue) api.ListChange {
	zh := item.Text
	en := item.Text
	if !item.Detail { // details keep the codes
		zh = review.ReplaceTypes(zh, func(code string) string { return typeName(catalogue, code).ZH })
		en = review.ReplaceTypes(en, func(code string) string { return typeName(catalogue, code).EN })
	}

	change := api.ListChange{Anchor: sanitiseLine(item.Anchor)}
	change.Text.ZH = sanitiseLine(strings.TrimSpace(i18n.ZH.Sprintf("%s", zh)))
	change.Text.EN = sanitiseLine(strings.TrimSpace(i18n.EN.Sprintf("%s", en)))
	if item.IsDangerous() {
		change.Danger = new(toSentence(item.Danger))
	}

	return change
}

// truncateEntry returns the start of an entry, and counts the rest as omitted.
func truncateEntry(entry api.HistoryEntry) api.HistoryEntry {
	rows := entry.Rows
	entry.Rows = []api.ChangeRow{}
	for i, row := range rows {
		omittedChanges := row.Changes
		omittedDetails := row.Details
		if i < maxSummaryRows {
			row.Changes, omittedChanges = splitAt(row.Changes, maxSummaryChanges)
			row.Details, omittedDetails = splitAt(row.Details, maxSummaryChanges)
			row.Changes = slices.Clone(row.Changes) // the copies let the omitted changes be freed
			row.Details = slices.Clone(row.Details)
			entry.Rows = append(entry.Rows, row)
		}

		entry.Omitted.Details += len(omittedDetails)
		for _, c := range omittedChanges {
			countOmitted(&entry.Omitted, c.Danger != nil, false)
		}
	}

	return entry
}

// splitAt splits items after at most n elements.
func splitAt[T any](items []T, n int) (first, rest []T) {
	n = min(n, len(items))

	return items[:n], items[n:]
}
