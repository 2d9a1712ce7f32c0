package names

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/query"
)

// SplitHolders returns the holders that a licence's fields state. For a shared title, each field is
// a list. The list of numbers determines how many holders there are, because an organisation's name
// may contain a comma. Names that cannot be paired with the numbers are left out.
func SplitHolders(fields query.Holder) (holders []query.Holder) {
	holderNames := splitList(fields.Name)
	numbers := splitList(fields.Number)
	numberTypes := splitList(fields.NumberType)
	if len(numbers) < 2 {
		return []query.Holder{fields}
	}

	for i, number := range numbers {
		h := query.Holder{Number: strings.TrimSpace(number)}
		if len(holderNames) == len(numbers) {
			h.Name = strings.TrimSpace(holderNames[i])
		}

		if len(numberTypes) > 0 {
			h.NumberType = strings.TrimSpace(numberTypes[min(i, len(numberTypes)-1)])
		}

		holders = append(holders, h)
	}

	return holders
}

// splitList splits at list punctuation, and at the caret with which some implementations of
// GB/T 36903 join co-owners.
func splitList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(",，、;；^", r) })
}

// MatchHolder compares the non-blank fields of statedHolder with each of a licence's holders, and
// returns the best match: Same, CannotTell or Different. Matching one of several co-owners is
// enough, but the name and the number must belong to the same person.
//
// Numbers of different types are different numbers. Stores and clerks often omit the type, so a
// missing type matches any type.
func MatchHolder(statedHolder query.Holder, holders []query.Holder) query.Match {
	statedHolder.NumberType = strings.TrimSpace(statedHolder.NumberType)
	best := query.Different
	for _, holder := range holders {
		holder.NumberType = strings.TrimSpace(holder.NumberType)
		if (statedHolder.NumberType != "" && holder.NumberType != "" && statedHolder.NumberType != holder.NumberType) ||
			isNumberKeyCollision(statedHolder, holder) {
			continue
		}

		match := query.Same
		if Clean(statedHolder.Number) != "" {
			match = CompareNumbers(statedHolder.Number, holder.Number)
		}

		if Clean(statedHolder.Name) != "" {
			match = match.And(compareWithHolderName(statedHolder.Name, holder))
		}

		if match == query.Same {
			return match
		} else if match == query.CannotTell {
			best = match
		}
	}

	return best
}

// compareWithHolderName compares statedName with the holder's stored name and, if that name is a
// list, with each of its items. If the holder has a number, an item may be part of an
// organisation's name or a co-owner with a different number, so matching an item gives at best
// CannotTell.
func compareWithHolderName(statedName string, holder query.Holder) query.Match {
	fullMatch := Compare(statedName, holder.Name)
	items := splitList(holder.Name)
	anyItemComparesAs := func(m query.Match) bool {
		return slices.ContainsFunc(items, func(item string) bool { return Compare(statedName, item) == m })
	}

	switch {
	case fullMatch == query.Same || len(items) < 2:
		return fullMatch
	case holder.Number == "" && anyItemComparesAs(query.Same):
		return query.Same
	case anyItemComparesAs(query.Same) || anyItemComparesAs(query.CannotTell):
		return query.CannotTell
	}

	return fullMatch
}
