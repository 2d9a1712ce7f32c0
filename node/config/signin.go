package config

import (
	"net/url"
	"strings"

	"github.com/hutong-project/hutong/node/security/access"
)

// HTTPS names the certificate for api.listen. The node reloads the files when they change.
type HTTPS struct {
	CertificateFile string `yaml:"-"` // PEM: the leaf, then its intermediates
	KeyFile         string `yaml:"-"` // PEM, plain or encrypted, mode 0600
}

// OIDC configures signing in with OpenID Connect. It must be the same on all nodes.
type OIDC struct {
	Issuer   string `yaml:"issuer"` // https address
	ClientID string `yaml:"clientID"`
	// ClientSecretFile must have mode 0600. It is empty for a public client.
	ClientSecretFile string `yaml:"-"`
	// RedirectURL is the public address of /v1/session/oidc/callback.
	RedirectURL string `yaml:"redirectURL"`
	// CAFile holds the PEM roots for the provider. The default is the system's roots.
	CAFile string `yaml:"-"`
	// Scopes are requested in addition to openid.
	Scopes []string `yaml:"scopes,omitempty"`
	// NameClaim is the claim that identifies a person, who must not be able to change it. The
	// default is "sub".
	NameClaim string `yaml:"nameClaim,omitempty"`
	// GroupsClaim defaults to "groups".
	GroupsClaim string               `yaml:"groupsClaim,omitempty"`
	Roles       []access.RoleBinding `yaml:"roles"`
}

// Proxies returns TrustedProxies, parsed.
func (a API) Proxies() access.TrustedProxies { return parseRanges(a.TrustedProxies) }

func (a API) checkSignIn(errs *validationErrors) {
	errs.checkAddressRanges("api.trustedProxies", a.TrustedProxies)
	for _, prefix := range a.Proxies() {
		if prefix.Bits() == 0 {
			errs.add("api.trustedProxies", "%s lets every client choose its address; list only the proxies", prefix)
		}
	}

	if a.OIDC != nil {
		a.OIDC.check(errs)
	}
}

func (o *OIDC) check(errs *validationErrors) {
	const callbackPath = "/v1/session/oidc/callback"
	if u, err := url.Parse(o.Issuer); err != nil || u.Scheme != "https" || u.Host == "" {
		errs.add("api.oidc.issuer", "invalid value %.60q, must be an https URL", o.Issuer)
	}

	if o.ClientID == "" {
		errs.add("api.oidc.clientID", "missing")
	}

	u, err := url.Parse(o.RedirectURL)
	isCallbackURL := err == nil && u.Host != "" && strings.HasSuffix(u.Path, callbackPath)
	isLocalHTTP := isCallbackURL && u.Scheme == "http" && u.Hostname() == "localhost"
	if !isCallbackURL || (u.Scheme != "https" && !isLocalHTTP) {
		errs.add("api.oidc.redirectURL", "invalid value %.60q, must be https://HOST%s", o.RedirectURL, callbackPath)
	}

	if len(o.Roles) == 0 {
		errs.add("api.oidc.roles", "missing; without roles nobody can sign in")
	}

	seenGroups := map[string]bool{}
	for _, grant := range o.Roles {
		if !grant.Valid() || seenGroups[grant.Group] {
			errs.add("api.oidc.roles",
				"invalid entry for group %.60q: each group must appear once, either with role operator or with role authority and an authority",
				grant.Group)
		}

		seenGroups[grant.Group] = true
	}
}
