package config

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/security/access"
)

// Each case makes one invalid change to valid sign-in settings, and expects one error about that
// key.
func TestCheckSignIn(t *testing.T) {
	for i, c := range []struct {
		key    string
		change func(*API)
	}{
		{"api.trustedProxies", func(a *API) { a.TrustedProxies = []string{"::/0"} }},
		{"api.trustedProxies", func(a *API) { a.TrustedProxies = []string{"proxy"} }},
		{"api.oidc.issuer", func(a *API) { a.OIDC.Issuer = "http://id.example" }},
		{"api.oidc.clientID", func(a *API) { a.OIDC.ClientID = "" }},
		{"api.oidc.redirectURL", func(a *API) { a.OIDC.RedirectURL = "http://node.example/v1/session/oidc/callback" }},
		{"api.oidc.roles", func(a *API) { a.OIDC.Roles = nil }},
		{"api.oidc.roles", func(a *API) { a.OIDC.Roles[0].Authority = "X" }},
		{"api.oidc.roles", func(a *API) { a.OIDC.Roles[0].Role = access.RoleAuthority }},
		{"api.oidc.roles", func(a *API) { a.OIDC.Roles = append(a.OIDC.Roles, a.OIDC.Roles...) }},
	} {
		a := API{OIDC: &OIDC{
			Issuer:      "https://id.example",
			ClientID:    "hutong",
			RedirectURL: "https://node.example/v1/session/oidc/callback",
			Roles:       []access.RoleBinding{{Group: "ops", Role: access.RoleOperator}},
		}}
		c.change(&a)
		var got validationErrors
		a.checkSignIn(&got)
		if len(got) != 1 || !strings.HasPrefix(got[0].Error(), c.key) {
			t.Errorf("case %d: problems = %v, want one about %s", i, got, c.key)
		}
	}
}
