package openid

import (
	"crypto/x509"
	"errors"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/access/openid/openidtest"
	"github.com/hutong-project/hutong/node/access/session"
)

// A flow is an attempt that the provider has approved.
type flow struct {
	provider *openidtest.Provider
	cfg      Config
	sealed   string
	query    url.Values
}

func begin(t *testing.T, p *openidtest.Provider) *flow {
	cfg := Config{Issuer: p.URL, ClientID: openidtest.ClientID, ClientSecret: openidtest.ClientSecret, Roots: x509.NewCertPool(), Clock: time.Now}
	cfg.Roots.AddCert(p.Certificate())
	address, sealed, err := New(cfg).Begin(t.Context(), "operator")
	if err != nil {
		t.Fatal(err)
	}
	u, _ := url.Parse(address)
	return &flow{p, cfg, sealed, p.Approve(u.Query())}
}

// finish uses a new client, as another node would.
func (f *flow) finish(t *testing.T) (session.Identity, string, error) {
	return New(f.cfg).Finish(t.Context(), f.sealed, f.query)
}

func TestFinish(t *testing.T) {
	for _, groups := range []any{"ops", []any{1, "ops"}} {
		f := begin(t, openidtest.Start(t))
		f.provider.SetClaims(openidtest.Claims{"name": "王芳", "groups": groups})
		want := session.Identity{Name: "u1", DisplayName: "王芳", Groups: []string{"ops"}}
		if got, role, err := f.finish(t); err != nil || role != "operator" || !reflect.DeepEqual(got, want) {
			t.Errorf("Finish() = %v, %q, %v, want %v, operator", got, role, err, want)
		}
	}
}

func TestFinishRejects(t *testing.T) {
	claim := func(name string, value any) func(*flow) {
		return func(f *flow) { f.provider.SetClaims(openidtest.Claims{name: value}) }
	}
	for _, c := range []struct {
		name   string
		change func(*flow)
		want   string
	}{
		{"no cookie", func(f *flow) { f.sealed = ""; f.query.Del("state") }, "did not begin"},
		{"another browser's response", func(f *flow) { f.query = begin(t, f.provider).query }, "did not begin"},
		{"stolen code", func(f *flow) { f.query["code"] = begin(t, f.provider).query["code"] }, "status 400"},
		{"replay", func(f *flow) { _, _, _ = f.finish(t) }, "status 400"},
		{"late", func(f *flow) { f.cfg.Clock = func() time.Time { return time.Now().Add(11 * time.Minute) } }, "attempt has expired"},
		{"cancelled", func(f *flow) { f.query.Del("code") }, "no code"},
		{"forged", func(f *flow) { f.provider.Forge() }, "signature"},
		{"untrusted server", func(f *flow) { f.cfg.Roots = x509.NewCertPool() }, "unknown authority"},
		{"plain HTTP", func(f *flow) { f.cfg.Issuer = "http://127.0.0.1:1" }, "does not use https"},
		{"issuer", claim("iss", "https://other.example"), "different provider"},
		{"audience", claim("aud", "other"), "audience"},
		{"two audiences", claim("aud", []string{openidtest.ClientID, "other"}), "another client"},
		{"party", claim("azp", []string{"other"}), "another client"},
		{"expired", claim("exp", 1), "expired"},
		{"nonce", claim("nonce", ""), "another attempt"},
		{"no name", claim("sub", ""), `"sub"`},
	} {
		f := begin(t, openidtest.Start(t))
		c.change(f)
		if _, _, err := f.finish(t); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), openidtest.ClientSecret) {
			t.Errorf("%s: Finish() = %v, want %q and no secret", c.name, err, c.want)
		}
	}
}

func TestProviderDown(t *testing.T) {
	f := begin(t, openidtest.Start(t))
	f.provider.Close()
	if _, _, err := New(f.cfg).Begin(t.Context(), ""); !errors.Is(err, ErrUnavailable) {
		t.Errorf("Begin() = %v, want ErrUnavailable", err)
	}
}
