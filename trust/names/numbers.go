package names

import (
	"strings"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/query"
)

// CitizenType is the number type of a citizen's identity number (GB/T 36903).
const CitizenType = "111"

// Lengths of numbers, in characters.
const (
	citizenLength = 18 // GB 11643-1999; also residence permits, and permanent residents' cards since 2023
	oldLength     = 15 // GB 11643-1989: without the century and the check character
	taiwanLength  = 8  // the travel permit of Taiwan's residents
)

// NumberKey returns one text for all spellings of a holder's number: in ASCII capitals, without
// spaces, and with 18 characters for an old identity number.
func NumberKey(number string) string {
	number = strings.Map(plain, number)
	if len(number) == oldLength {
		for _, check := range "0123456789X" {
			if long := number[:6] + "19" + number[6:] + string(check); isCitizen(long) {
				return long
			}
		}
	}

	return number
}

// Partial reports whether a part of a number is masked or lost. Such a number fits many people.
func Partial(number string) bool {
	return Masked(number) || strings.ContainsAny(strings.Map(plain, number), lostCharacterSigns)
}

// CompareNumbers is like Compare. A number has no rare characters, so only an empty or partial
// stored number gives CannotTell.
func CompareNumbers(stated, stored string) query.Match {
	switch key := NumberKey(stored); {
	case key == "" || Partial(stored):
		return query.CannotTell
	case key == NumberKey(stated):
		return query.Same
	}

	return query.Different
}

// otherPapers reports whether two numbers with one key are those of different papers: one is taken
// for an old identity number, but a type says otherwise. Shops, for example, have registration
// numbers of 15 digits.
func otherPapers(a, b query.Holder) bool {
	return !(mayBeCitizen(a) && mayBeCitizen(b)) && NumberKey(a.Number) == NumberKey(b.Number) &&
		strings.Map(plain, a.Number) != strings.Map(plain, b.Number)
}

func mayBeCitizen(h query.Holder) bool { return h.NumberType == "" || h.NumberType == CitizenType }

// Spellings returns up to three forms in which a store that compares bytes may keep the holder, the
// likeliest first. An identity number of the other length gets the citizen's type. A partial number
// has no form, because it would find other people.
func Spellings(h query.Holder) (all []query.Holder) {
	if Partial(h.Number) {
		return nil
	}

	stated := strings.Map(plain, h.Number)
	numbers := []string{stated}
	if long := NumberKey(h.Number); mayBeCitizen(h) && isCitizen(long) {
		numbers = []string{long}
		if long[6:8] == "19" {
			numbers = append(numbers, long[:6]+long[8:17])
		}
	}

	for _, number := range numbers {
		form := query.Holder{Name: h.Name, Number: number, NumberType: h.NumberType}
		if number != stated {
			form.NumberType = CitizenType
		}

		all = append(all, form)
	}

	if stated != h.Number {
		all = append(all, h)
	}

	return all
}

// Impossible reports whether h states a partial number, or an identity number with a wrong length,
// date of birth or check character. The numbers of other papers pass, such as passports and credit
// codes, even under the citizen's type: many clients know no other.
func Impossible(h query.Holder) bool {
	if Partial(h.Number) {
		return true
	}

	number := NumberKey(h.Number)
	if !characters.ConsistsOf(strings.TrimSuffix(number, "X"), characters.Digits, len(number)) || isCitizen(number) {
		return false
	}

	if _, err := identifier.ParseUSCC(number); err == nil {
		return false
	}

	return (h.NumberType == CitizenType && len(number) != taiwanLength) ||
		(h.NumberType == "" && len(number) == citizenLength)
}

// isCitizen ignores the region, because foreigners' cards start with 9.
func isCitizen(number string) bool {
	c := identifier.CheckCitizen(number)
	return c.ChecksumOK && c.DateOK
}
