package verdict

import (
	"cmp"
	"strings"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// Holder returns the holder that r demands. What r does not state is empty.
func (r Request) Holder() query.Holder {
	return query.Holder{
		Name:       names.CleanOptional(r.HolderName),
		Number:     names.CleanOptional(r.HolderNumber),
		NumberType: r.NumberType,
	}
}

// CheckHolder returns a Malformed refusal if r states a blank name or number. Judge never finds
// such a request valid.
func (r Request) CheckHolder() error {
	if err := names.CheckNotBlank("holderName", r.HolderName); err != nil {
		return err
	}

	return names.CheckNotBlank("holderNumber", r.HolderNumber)
}

// judgeDemands compares what the request demands with what the issuer signed, and concludes v
// again. A demand that is met leaves no reason: a receipt would repeat it, and its reader cannot
// know which name the requester stated.
//
// The result reveals nothing to the requester, who can read the same fields in the credential.
func (v *Verdict) judgeDemands(c *credential.Credential, r Request) {
	hasDemands := r.HolderName != nil || r.HolderNumber != nil ||
		cmp.Or(r.NumberType, r.Type, r.Province, r.Pattern) != ""
	if !hasDemands || v.Credential == nil {
		return
	}

	holder := r.Holder()
	var holders []query.Holder
	var signedType, province string
	if v.intact() {
		province = string(v.Issuer.Province)
		if !c.IsBareFile() { // anybody may have written the metadata of a file that was handed in for sealing
			holders = signedHolders(c.Fields)
			signedType = c.Type
		}
	} else if v.Result == Invalid {
		return // advice to read the credential would contradict the rejection
	}

	held := query.CannotTell
	if holders != nil && holder.Check() == nil { // its length bounds the work
		held = names.MatchHolder(holder, holders)
	}

	if r.CheckHolder() != nil {
		v.report(RequirementNotChecked, "holder")
	} else {
		v.reportDemand("holder", holder.Name+holder.Number+holder.NumberType, held)
	}

	v.reportDemand("type", r.Type, compareCode(r.Type, signedType))
	v.reportDemand("province", r.Province, compareCode(r.Province, province))
	v.reportDemand("pattern", r.Pattern, query.Different) // only a province's own code has one
	v.conclude()
}

func (v *Verdict) reportDemand(parameter, stated string, match query.Match) {
	switch {
	case names.Clean(stated) == "" || match == query.Same:
	case match == query.Different:
		v.report(RequirementNotMet, parameter)
	default:
		v.report(RequirementNotChecked, parameter)
	}
}

func compareCode(stated, signed string) query.Match {
	switch signed {
	case "":
		return query.CannotTell
	case strings.TrimSpace(stated):
		return query.Same
	}

	return query.Different
}

// signedHolders returns the holders that a face states, or nil if a field of the standard has two
// values.
//
// A person's fields may describe a company's representative. They count only if the standard's
// fields are absent, or if one of those names the same person.
func signedHolders(face []credential.Claim) []query.Holder {
	name, oneName := credential.FieldValue(face, fields.HolderName)
	number, oneNumber := credential.FieldValue(face, fields.HolderNumber)
	numberType, oneType := credential.FieldValue(face, fields.HolderType)
	if !oneName || !oneNumber || !oneType {
		return nil
	}

	personName, _ := credential.FieldValue(face, fields.PersonName)
	personNumber, _ := credential.FieldValue(face, fields.PersonNumber)
	personIsHolder := name+number == "" ||
		names.Compare(name, personName) == query.Same ||
		names.CompareNumbers(number, personNumber) == query.Same
	if personIsHolder {
		name = cmp.Or(name, personName)
		number = cmp.Or(number, personNumber)
	}

	return names.Holders(query.Holder{Name: name, Number: number, NumberType: numberType})
}
