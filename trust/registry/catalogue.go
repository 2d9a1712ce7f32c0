package registry

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Types returns the catalogue of the national list in force. v may be nil.
func (v *View) Types() national.Catalogue {
	if v == nil {
		return nil
	}

	return v.National.Types()
}

// Closed reports whether the catalogue marks a credential type as sensitive, and the trust list of
// home does not open it. Nobody then learns about such a credential of home without a ground that
// is specific: the credential itself, its holder's consent, or a right that names the type.
//
// A type that is not closed is not thereby open: only the settings of home open anything.
func (v *View) Closed(home trust.Province, credentialType string) bool {
	if t, _ := v.Types().Find(credentialType); !t.Sensitive {
		return false
	}

	p := v.Provinces[home]
	return !p.Counts() || !slices.Contains(p.List.WithoutAnchors().OpenedTypes, credentialType)
}
