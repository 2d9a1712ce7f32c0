package copies

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
)

var (
	// bracketFolder unifies the brackets around the year in a number such as 沪〔2020〕字第1号.
	bracketFolder = strings.NewReplacer("〔", "(", "〕", ")", "[", "(", "]", ")", "【", "(", "】", ")")
	// separatorFolder unifies the separators between the names of co-owners.
	separatorFolder = strings.NewReplacer("^", ",", "/", ",")
)

// CompareWithRecord returns ErrLicenceMismatch if the file's signed fields or tags contradict a
// store's record, given its holders and its 证照编号. A value that is missing or masked on either side
// contradicts nothing, and most PDFs have no signed fields at all.
func (f *File) CompareWithRecord(holders []query.Holder, number string) error {
	var tags []credential.Claim
	if f.cred.Tags != nil {
		tags = f.cred.Tags.AllFields()
	}

	if !hasIdentifierOf(f.cred, f.query) && slices.ContainsFunc(tags, f.namesOtherLicence) {
		return fmt.Errorf("%w: tagged identifier or type mismatch", ErrLicenceMismatch)
	}

	claims := f.signedClaims(tags)
	signedHolders := verdict.SignedHolders(claims)

	// Either side may list only some of the co-owners.
	if !mayIncludeAll(signedHolders, holders) && !mayIncludeAll(holders, signedHolders) {
		return fmt.Errorf("%w: signed holder mismatch", ErrLicenceMismatch)
	}

	// Without an identifier, only the number tells two licences of one holder apart.
	signedNumber, _ := credential.FieldValue(claims, fields.Number)
	number, signedNumber = bracketFolder.Replace(number), bracketFolder.Replace(signedNumber)
	numbersDiffer := names.CompareNumbers(number, signedNumber) == query.Different &&
		names.CompareNumbers(signedNumber, number) == query.Different // only the second argument may be masked
	if f.cred.Identifier == "" && numbersDiffer {
		return fmt.Errorf("%w: signed licence number mismatch", ErrLicenceMismatch)
	}

	return nil
}

// namesOtherLicence reports whether tag is a complete identifier or type code, and differs from the
// query's.
func (f *File) namesOtherLicence(tag credential.Claim) bool {
	licence, _ := identifier.ParseName(f.query.Identifier)
	if fields.Lookup(tag.Name) == fields.TypeCode {
		return len(tag.Value) == len(licence.Type) && !strings.EqualFold(tag.Value, licence.Type)
	}

	tagged, err := identifier.ParseName(identifier.Canonical(tag.Value))
	return fields.Lookup(tag.Name) == fields.Identifier && err == nil && tagged.Text() != licence.Text()
}

// signedClaims returns one claim for each compared field that the metadata, or else the tags, state.
// Repeated values, such as the names of co-owners, become a list.
func (f *File) signedClaims(tags []credential.Claim) (claims []credential.Claim) {
	comparedFields := []fields.Field{fields.Number, fields.HolderName, fields.HolderNumber}
	if f.cred.Identifier == "" { // the person may be a representative, so an identifier is better evidence
		comparedFields = append(comparedFields, fields.PersonName, fields.PersonNumber)
	}

	for _, field := range comparedFields {
		claim := joinClaims(f.cred.Fields, field)
		if claim.Value == "" {
			claim = joinClaims(tags, field)
		}

		if field == fields.HolderName {
			claim.Value = separatorFolder.Replace(claim.Value)
		}

		if claim.Value != "" {
			claims = append(claims, claim)
		}
	}

	return claims
}

func joinClaims(claims []credential.Claim, field fields.Field) (joined credential.Claim) {
	var values []string
	for _, claim := range claims {
		if fields.Lookup(claim.Name) == field && !fields.IsEmpty(claim.Value) && !slices.Contains(values, claim.Value) {
			joined.Name = claim.Name
			values = append(values, claim.Value)
		}
	}

	joined.Value = strings.Join(values, ",")
	return joined
}

// mayIncludeAll reports whether each of wanted may be one of holders.
func mayIncludeAll(holders, wanted []query.Holder) bool {
	return !slices.ContainsFunc(wanted, func(h query.Holder) bool {
		return names.MatchHolder(h, holders) == query.Different
	})
}
