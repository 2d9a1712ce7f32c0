package config

import (
	"net/netip"
	"net/url"
	"regexp"
	"strings"

	"github.com/hutong-project/hutong/node/security/access"
)

// HTTPS names the certificate for api.listen. The node reloads the files when they change.
type HTTPS struct {
	Certificate string `yaml:"certificate"` // PEM: the leaf, then its intermediates
	Key         string `yaml:"key"`         // PEM, not encrypted, mode 0600
	// SelfSigned lists DNS names and IP addresses. If neither file exists, the node creates a self-signed certificate for them.
	SelfSigned []string `yaml:"selfSigned,omitempty"`
}

// OIDC configures signing in with OpenID Connect. It must be the same on all nodes.
type OIDC struct {
	Issuer           string         `yaml:"issuer"` // https address
	ClientID         string         `yaml:"clientID"`
	ClientSecretFile string         `yaml:"clientSecretFile,omitempty"` // mode 0600; none for a public client
	RedirectURL      string         `yaml:"redirectURL"`                // public address of /v1/session/oidc/callback
	CA               string         `yaml:"ca,omitempty"`               // PEM roots for the provider; default: the system's
	Scopes           []string       `yaml:"scopes,omitempty"`           // in addition to openid
	NameClaim        string         `yaml:"nameClaim,omitempty"`        // identifies a person, who must be unable to change it; default sub
	GroupsClaim      string         `yaml:"groupsClaim,omitempty"`      // default groups
	Roles            []access.Grant `yaml:"roles"`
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
	if a.TLS != nil {
		a.TLS.check(p)
	}
	if a.OIDC != nil {
		a.OIDC.check(p)
	}
}

var certificateName = regexp.MustCompile(`^[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*$`)

func (h *HTTPS) check(p *problems) {
	if h.Certificate == "" || h.Key == "" || h.Certificate == h.Key {
		p.add("api.tls", "want two files, certificate and key")
	}
	for _, host := range h.SelfSigned {
		if _, err := netip.ParseAddr(host); err != nil && !certificateName.MatchString(host) {
			p.add("api.tls.selfSigned", "%.60q, want a DNS name or an IP address, without a port", host)
		}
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
	if err != nil || u.Host == "" || !strings.HasSuffix(u.Path, callback) || u.Scheme != "https" && (u.Scheme != "http" || u.Hostname() != "localhost") {
		p.add("api.oidc.redirectURL", "%.60q, want https://HOST%s", o.RedirectURL, callback)
	}
	if len(o.Roles) == 0 {
		p.add("api.oidc.roles", "missing: nobody could sign in")
	}
	seen := map[string]bool{}
	for _, g := range o.Roles {
		if !g.Valid() || seen[g.Group] {
			p.add("api.oidc.roles", "group %.60q: want each group once, with role operator, or with role authority and an authority", g.Group)
		}
		seen[g.Group] = true
	}
}
