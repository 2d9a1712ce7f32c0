package verdict

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const maxTypeNameLength = 40 // characters

// TypeName returns the name of the credential's type from its signed fields, or "". A verdict shows
// the name even if disclosure was not requested, so TypeName skips a title that contains the
// holder's name or any digit.
func TypeName(claims []credential.Claim) string {
	for _, field := range [...]fields.Field{fields.TypeName, fields.Title} {
		i := slices.IndexFunc(claims, func(c credential.Claim) bool { return fields.Lookup(c.Name) == field })
		if i >= 0 && mayShowTitle(claims[i].Value, claims) {
			return claims[i].Value
		}
	}

	return ""
}

// mayShowTitle reports whether a title is short, and has neither a digit nor the holder's name.
func mayShowTitle(title string, claims []credential.Claim) bool {
	if title == "" || utf8.RuneCountInString(title) > maxTypeNameLength || strings.ContainsAny(title, "0123456789") {
		return false
	}

	return !slices.ContainsFunc(claims, func(c credential.Claim) bool {
		inTitle := c.Value != "" && strings.Contains(title, c.Value)
		return inTitle && slices.Contains([]fields.Field{fields.HolderName, fields.PersonName}, fields.Lookup(c.Name))
	})
}

// setTypeNameFromFields sets the type's name if a listed issuer has signed the fields. An issuer of
// one type cannot give its credentials the name of another. It must run after steps 3, 5 and 6.
func (v *Verdict) setTypeNameFromFields(nationalList *national.Document, claims []credential.Claim) {
	if v.Outcome(StepChain) != Passed || v.Outcome(StepFormat).isWorseThan(Passed) {
		return
	}

	summary := v.Credential
	name := TypeName(claims)
	otherType, collides := nationalList.NameCollision(summary.Type, name)
	if collides && v.Outcome(StepGrant) == Passed {
		otherLabel := typeLabel(nationalList, otherType.Code)
		ownLabel := typeLabel(nationalList, summary.Type)
		v.report(TypeNameMismatch, "the credential has the name of "+otherLabel+", and the type "+ownLabel)
		return
	}

	summary.TypeName = name
}

// setTypeNameFromCatalogue sets the names of a type that the catalogue has. They replace the name
// from the signed fields.
func (v *Verdict) setTypeNameFromCatalogue(catalogue national.Catalogue) {
	if c := v.Credential; c != nil {
		if t, found := catalogue.Find(c.Type); found {
			c.TypeName = t.NameZH
			c.TypeNameEN = t.NameEN
		}
	}
}

// setLicenceTypeNames applies the rules of setTypeNameFromFields and setTypeNameFromCatalogue to
// the licences in a home province's response.
func setLicenceTypeNames(nationalList *national.Document, licences []query.DisclosedLicence) {
	for i := range licences {
		l := &licences[i]
		t, found := nationalList.TypeCatalogue().Find(l.Type)
		if _, collides := nationalList.NameCollision(l.Type, l.TypeName); found || collides {
			l.TypeName = t.NameZH // empty if an unknown type poses as another
		}

		l.TypeNameEN = t.NameEN
	}
}

// typeLabel names a type that a credential claims, for a reason's detail.
func typeLabel(nationalList *national.Document, code string) string {
	if _, found := nationalList.TypeCatalogue().Find(code); found {
		return nationalList.TypeCatalogue().Label(code)
	}

	return quoteUntrusted(code)
}
