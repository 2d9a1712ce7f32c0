package config

import (
	"net/url"
	"strings"

	"github.com/hutong-project/hutong/node/security/access"
)

// HTTPS names the certificate for api.listen. The node reloads the files when they change.
type HTTPS struct {
	Certificate string `yaml:"-"` // PEM: the leaf, then its intermediates
	Key         string `yaml:"-"` // PEM, plain or encrypted, mode 0600
}

// OIDC configures signing in with OpenID Connect. It must be the same on all nodes.
type OIDC struct {
	Issuer   string `yaml:"issuer"` // https address
	ClientID string `yaml:"clientID"`
	// mode 0600; none for a public client
	ClientSecretFile string `yaml:"-"`
	// public address of /v1/session/oidc/callback
	RedirectURL string `yaml:"redirectURL"`
	// PEM roots for the provider; default: the system's
	CA string `yaml:"-"`
	// in addition to openid
	Scopes []string `yaml:"scopes,omitempty"`
	// identifies a person, who must be unable to change it; default sub
	NameClaim string `yaml:"nameClaim,omitempty"`
	// default groups
	GroupsClaim string         `yaml:"groupsClaim,omitempty"`
	Roles       []access.Grant `yaml:"roles"`
}

// Proxies returns TrustedProxies, parsed.
func (a API) Proxies() access.Proxies { return ranges(a.TrustedProxies) }

func (a API) checkSignIn(p *problems) {
	p.ranges("api.trustedProxies", a.TrustedProxies)
	for _, prefix := range a.Proxies() {
		if prefix.Bits() == 0 {
			p.add("api.trustedProxies", "%s lets every client choose its address; list only the proxies", prefix)
		}
	}

	if a.OIDC != nil {
		a.OIDC.check(p)
	}
}

func (o *OIDC) check(p *problems) {
	const callback = "/v1/session/oidc/callback"
	if u, err := url.Parse(o.Issuer); err != nil || u.Scheme != "https" || u.Host == "" {
		p.add("api.oidc.issuer", "%.60q, want an https address", o.Issuer)
	}

	if o.ClientID == "" {
		p.add("api.oidc.clientID", "missing")
	}

	u, err := url.Parse(o.RedirectURL)
	if err != nil ||
		u.Host == "" ||
		!strings.HasSuffix(u.Path, callback) ||
		(u.Scheme != "https" && (u.Scheme != "http" || u.Hostname() != "localhost")) {
		p.add("api.oidc.redirectURL", "%.60q, want https://HOST%s", o.RedirectURL, callback)
	}

	if len(o.Roles) == 0 {
		p.add("api.oidc.roles", "missing: nobody could sign in")
	}

	seen := map[string]bool{}
	for _, g := range o.Roles {
		if !g.Valid() || seen[g.Group] {
			p.add(
				"api.oidc.roles",
				"group %.60q: want each group once, with role operator, or with role authority and an authority",
				g.Group,
			)
		}

		seen[g.Group] = true
	}
}
