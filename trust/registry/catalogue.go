package registry

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Catalogue returns the catalogue of the national list in force. v may be nil.
func (v *View) Catalogue() national.Catalogue {
	if v == nil {
		return nil
	}

	return v.National.TypeCatalogue()
}

// IsTypeClosed reports whether the catalogue marks a credential type as sensitive and the home
// province's trust list does not open it. Nobody may then learn about such a credential without a
// specific basis: the credential itself, its holder's consent, or a right that names the type.
//
// A type that is not closed is not necessarily open: only the home province's settings grant
// access.
func (v *View) IsTypeClosed(home trust.Province, credentialType string) bool {
	if t, _ := v.Catalogue().Find(credentialType); !t.Sensitive {
		return false
	}

	p := v.Provinces[home]
	return !p.HasUsableList() || !slices.Contains(p.List.WithoutAnchors().OpenedTypes, credentialType)
}
