package validate

import (
	"cmp"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// SkipsHolderProvince reports whether q goes to the local province only for lack of a destination,
// although the holder's number points to a different one. That the local store has no such licence then
// says nothing about the holder, so the requester must not be told "not found". localProvince is empty
// for a store that answers only for itself.
func SkipsHolderProvince(q *query.Query, localProvince trust.Province) bool {
	isByHolder := q.Operation == query.OpSearch || (q.Operation == query.OpCompare && q.Identifier == "")
	if !isByHolder || q.Home != "" || localProvince == "" {
		return false
	}

	fieldHolder := dialect.HolderFromFields(q.Fields) // a comparison may state the holder among its fields
	province := ProvinceInNumber(query.Holder{
		Number:     cmp.Or(q.Holder.Number, fieldHolder.Number),
		NumberType: cmp.Or(q.Holder.NumberType, fieldHolder.NumberType),
	})
	return province != "" && province != localProvince
}

// ProvinceInNumber returns the province in a citizen's identity number or in a credit code. It
// returns "" for a malformed number, and for a number of any other type.
func ProvinceInNumber(holder query.Holder) trust.Province {
	spellings := names.HolderSpellings(holder) // the first has 18 characters if it is an old identity number
	if len(spellings) == 0 {
		return ""
	}

	number := spellings[0].Number
	switch holder.NumberType {
	case names.CreditCodeType:
		return provinceInCreditCode(number)
	case names.CitizenNumberType, "":
		// One in 31 identity numbers also has the check character of a credit code. A mistyped number
		// or a foreigner's number must not go to the province that this reading would give.
		if looksLikeCitizenNumber(number) {
			citizenNumber, _ := identifier.ParseCitizenNumber(number) // the zero value has no province
			return citizenNumber.Province()
		}

		return provinceInCreditCode(number) // many clients know no other number type
	}

	return ""
}

// looksLikeCitizenNumber reports whether number has the form of an identity number, with a date of birth
// from 1900 to 2099. The digits of a credit code may form a date in any century.
func looksLikeCitizenNumber(number string) bool {
	if checks := identifier.CheckCitizenNumber(number); !checks.FormOK || !checks.DateOK {
		return false
	}

	century := number[6:8]
	return century == "19" || century == "20"
}

func provinceInCreditCode(number string) trust.Province {
	if _, err := identifier.ParseUSCC(number); err != nil {
		return ""
	}

	province, _ := identifier.HomeProvince(number)
	return province
}
