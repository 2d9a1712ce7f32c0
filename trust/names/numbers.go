package names

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// CitizenType is the number type of a citizen's identity number (GB/T 36903).
const CitizenType = "111"

// Lengths of numbers, in characters.
const (
	citizenLength = 18 // GB 11643-1999; also residence permits, and permanent residents' cards since 2023
	oldLength     = 15 // GB 11643-1989: without the century and the check character
	taiwanLength  = 8  // the travel permit of Taiwan's residents
)

// NumberKey returns one text for all spellings of a holder's number: in ASCII capitals, without spaces, and with 18 characters for an
// old identity number.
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

// CompareNumbers is like Compare. A number has no rare characters, so only an empty or masked stored number gives CannotTell.
func CompareNumbers(stated, stored string) ask.Match {
	switch key := NumberKey(stored); {
	case key == "" || Masked(stored):
		return ask.CannotTell
	case key == NumberKey(stated):
		return ask.Same
	}
	return ask.Different
}

// Spellings returns the one to three texts under which a store that compares bytes may keep the holder's number, the likeliest first.
func Spellings(h ask.Holder) []string {
	all := []string{strings.Map(plain, h.Number)}
	if long := NumberKey(h.Number); (h.NumberType == "" || h.NumberType == CitizenType) && isCitizen(long) {
		all = []string{long}
		if long[6:8] == "19" {
			all = append(all, long[:6]+long[8:17])
		}
	}
	if !slices.Contains(all, h.Number) {
		all = append(all, h.Number)
	}
	return all
}

// Impossible reports whether h states an identity number with a wrong length, date of birth or check character. The numbers of other
// papers pass, such as passports and credit codes, even under the citizen's type: many clients know no other.
func Impossible(h ask.Holder) bool {
	number := NumberKey(h.Number)
	if !characters.Only(strings.TrimSuffix(number, "X"), characters.Digits, len(number)) || isCitizen(number) {
		return false
	}
	if _, err := identifier.ParseUSCC(number); err == nil {
		return false
	}
	return h.NumberType == CitizenType && len(number) != taiwanLength || h.NumberType == "" && len(number) == citizenLength
}

// isCitizen ignores the region, because foreigners' cards start with 9.
func isCitizen(number string) bool {
	c := identifier.CheckCitizen(number)
	return c.Check && c.Date
}
