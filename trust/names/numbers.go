package names

import (
	"strings"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/query"
)

// CitizenNumberType is the number type of a citizen's identity number (GB/T 36903).
const CitizenNumberType = "111"

// CreditCodeType is the number type of a 统一社会信用代码 (GB/T 36903).
const CreditCodeType = "001"

// Lengths of numbers, in characters.
const (
	citizenNumberLength    = 18 // GB 11643-1999; also residence permits, and permanent residents' cards since 2023
	oldCitizenNumberLength = 15 // GB 11643-1989: without the century and the check character
	taiwanPermitLength     = 8  // the travel permit of Taiwan's residents
)

// NumberKey returns a string that is equal for all spellings of a holder's number. It is in
// upper-case ASCII without spaces, and an old identity number is expanded to 18 characters.
func NumberKey(number string) string {
	number = strings.Map(foldRune, number)
	if len(number) == oldCitizenNumberLength {
		for _, checkChar := range "0123456789X" {
			if longForm := number[:6] + "19" + number[6:] + string(checkChar); isCitizenNumber(longForm) {
				return longForm
			}
		}
	}

	return number
}

// IsPartialNumber reports whether a part of a number is masked or lost. Such a number matches many
// people.
func IsPartialNumber(number string) bool {
	return IsMasked(number) || strings.ContainsAny(strings.Map(foldRune, number), lostCharacterMarks)
}

// CompareNumbers is like Compare. A number has no rare characters, so only an empty or partial
// stored number gives CannotTell.
func CompareNumbers(statedNumber, storedNumber string) query.Match {
	switch key := NumberKey(storedNumber); {
	case key == "" || IsPartialNumber(storedNumber):
		return query.CannotTell
	case key == NumberKey(statedNumber):
		return query.Same
	}

	return query.Different
}

// isNumberKeyCollision reports whether two numbers with the same key belong to different documents.
// This happens when NumberKey treats one of them as an old identity number, but a number type says
// otherwise. Shops, for example, have 15-digit registration numbers.
func isNumberKeyCollision(a, b query.Holder) bool {
	return !(mayHaveCitizenNumber(a) && mayHaveCitizenNumber(b)) && NumberKey(a.Number) == NumberKey(b.Number) &&
		strings.Map(foldRune, a.Number) != strings.Map(foldRune, b.Number)
}

func mayHaveCitizenNumber(h query.Holder) bool {
	return h.NumberType == "" || h.NumberType == CitizenNumberType
}

// HolderSpellings returns up to three forms in which a store that compares bytes may keep the
// holder, most likely first. An identity number that was converted to the other length gets
// CitizenNumberType. A partial number yields no forms, because it would match other people.
func HolderSpellings(holder query.Holder) (spellings []query.Holder) {
	if IsPartialNumber(holder.Number) {
		return nil
	}

	statedNumber := strings.Map(foldRune, holder.Number)
	numbers := []string{statedNumber}
	if longForm := NumberKey(holder.Number); mayHaveCitizenNumber(holder) && isCitizenNumber(longForm) {
		numbers = []string{longForm}
		if longForm[6:8] == "19" {
			numbers = append(numbers, longForm[:6]+longForm[8:17])
		}
	}

	for _, number := range numbers {
		spelling := query.Holder{Name: holder.Name, Number: number, NumberType: holder.NumberType}
		if number != statedNumber {
			spelling.NumberType = CitizenNumberType
		}

		spellings = append(spellings, spelling)
	}

	if statedNumber != holder.Number {
		spellings = append(spellings, holder)
	}

	return spellings
}

// HasInvalidNumber reports whether holder has a partial number, or an identity number with an
// invalid length, date of birth or check character. The numbers of other documents, such as
// passports and credit codes, are accepted even under CitizenNumberType, because many clients know
// no other type.
func HasInvalidNumber(holder query.Holder) bool {
	if IsPartialNumber(holder.Number) {
		return true
	}

	number := NumberKey(holder.Number)
	if !characters.ConsistsOf(strings.TrimSuffix(number, "X"), characters.Digits, len(number)) ||
		isCitizenNumber(number) {
		return false
	}

	if _, err := identifier.ParseUSCC(number); err == nil {
		return false
	}

	return (holder.NumberType == CitizenNumberType && len(number) != taiwanPermitLength) ||
		(holder.NumberType == "" && len(number) == citizenNumberLength)
}

// isCitizenNumber reports whether number has a valid check character and date of birth. It ignores
// the region, because the numbers of foreigners' cards start with 9.
func isCitizenNumber(number string) bool {
	checks := identifier.CheckCitizenNumber(number)
	return checks.ChecksumOK && checks.DateOK
}
