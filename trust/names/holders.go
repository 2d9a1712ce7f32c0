package names

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/query"
)

// Holders returns the holders that a licence's fields state. The fields of a shared title are
// lists, and the numbers tell how many holders there are, because an organisation's name may have a
// comma. Names that cannot be paired with the numbers are left out.
func Holders(stated query.Holder) (all []query.Holder) {
	holders := split(stated.Name)
	numbers := split(stated.Number)
	types := split(stated.NumberType)
	if len(numbers) < 2 {
		return []query.Holder{stated}
	}

	for i, number := range numbers {
		h := query.Holder{Number: strings.TrimSpace(number)}
		if len(holders) == len(numbers) {
			h.Name = strings.TrimSpace(holders[i])
		}

		if len(types) > 0 {
			h.NumberType = strings.TrimSpace(types[min(i, len(types)-1)])
		}

		all = append(all, h)
	}

	return all
}

func split(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(",，、;；", r) })
}

// HeldBy compares the members of stated that are not blank with each of a licence's holders, and
// returns the best match: Same, CannotTell or Different. One of several co-owners is enough, but
// name and number must be those of one person.
//
// Numbers of different types are different numbers. Stores and clerks often omit the type, so a
// missing type agrees.
func HeldBy(stated query.Holder, holders []query.Holder) query.Match {
	stated.NumberType = strings.TrimSpace(stated.NumberType)
	best := query.Different
	for _, own := range holders {
		own.NumberType = strings.TrimSpace(own.NumberType)
		if (stated.NumberType != "" && own.NumberType != "" && stated.NumberType != own.NumberType) ||
			otherPapers(stated, own) {
			continue
		}

		match := query.Same
		if Tidy(stated.Number) != "" {
			match = CompareNumbers(stated.Number, own.Number)
		}

		if Tidy(stated.Name) != "" {
			match = match.And(compareName(stated.Name, own))
		}

		if match == query.Same {
			return match
		} else if match == query.CannotTell {
			best = match
		}
	}

	return best
}

// compareName also looks into a stored name that is a list. Beside one number, an item may be a part of
// an organisation's name or a co-owner with another number, so the result is at best CannotTell.
func compareName(stated string, own query.Holder) query.Match {
	whole := Compare(stated, own.Name)
	items := split(own.Name)
	some := func(m query.Match) bool {
		return slices.ContainsFunc(items, func(item string) bool { return Compare(stated, item) == m })
	}

	switch {
	case whole == query.Same || len(items) < 2:
		return whole
	case own.Number == "" && some(query.Same):
		return query.Same
	case some(query.Same) || some(query.CannotTell):
		return query.CannotTell
	}

	return whole
}
