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

const maxTypeName = 40 // characters

// TypeName returns the name of the credential's type from its face, or "". A verdict shows it
// without disclose, so TypeName skips a title that contains the holder's name or any digit.
func TypeName(face []credential.Claim) string {
	for _, field := range [...]fields.Field{fields.TypeName, fields.Title} {
		i := slices.IndexFunc(face, func(c credential.Claim) bool { return fields.Lookup(c.Name) == field })
		if i >= 0 && mayShowTitle(face[i].Value, face) {
			return face[i].Value
		}
	}

	return ""
}

// mayShowTitle reports whether a title is short, and has neither a digit nor the holder's name.
func mayShowTitle(title string, face []credential.Claim) bool {
	if title == "" || utf8.RuneCountInString(title) > maxTypeName || strings.ContainsAny(title, "0123456789") {
		return false
	}

	return !slices.ContainsFunc(face, func(c credential.Claim) bool {
		inTitle := c.Value != "" && strings.Contains(title, c.Value)
		return inTitle && slices.Contains([]fields.Field{fields.HolderName, fields.PersonName}, fields.Lookup(c.Name))
	})
}

// nameByFields sets the type's name if a listed issuer has signed the face. An issuer of one type
// cannot give its credentials the name of another. It must run after steps 3, 5 and 6.
func (v *Verdict) nameByFields(n *national.Document, face []credential.Claim) {
	if v.Outcome(StepChain) != Passed || v.Outcome(StepFormat).worseThan(Passed) {
		return
	}

	c := v.Credential
	name := TypeName(face)
	if other, poses := n.NameCollision(c.Type, name); poses && v.Outcome(StepGrant) == Passed {
		v.report(
			TypeNameMismatch,
			"it has the name of "+typeLabel(n, other.Code)+", and the type "+typeLabel(n, c.Type),
		)
		return
	}

	c.TypeName = name
}

// nameByCatalogue sets the names of a type that the catalogue has. They replace the name on the face.
func (v *Verdict) nameByCatalogue(types national.Catalogue) {
	if c := v.Credential; c != nil {
		if t, found := types.Find(c.Type); found {
			c.TypeName = t.NameZH
			c.TypeNameEN = t.NameEN
		}
	}
}

// nameShown applies the rules of nameByFields and nameByCatalogue to what a home has answered.
func nameShown(n *national.Document, licences []query.Shown) {
	for i := range licences {
		l := &licences[i]
		t, found := n.TypeCatalogue().Find(l.Type)
		if _, poses := n.NameCollision(l.Type, l.TypeName); found || poses {
			l.TypeName = t.NameZH // empty if an unknown type poses as another
		}

		l.TypeNameEN = t.NameEN
	}
}

// typeLabel names a type that a credential claims, for a reason's detail.
func typeLabel(n *national.Document, code string) string {
	if _, found := n.TypeCatalogue().Find(code); found {
		return n.TypeCatalogue().Label(code)
	}

	return quote(code)
}
