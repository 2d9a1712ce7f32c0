package openid

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/security/access/session"
	"github.com/hutong-project/hutong/node/testbed/openidtest"
)

// A flow is an attempt that the provider has approved.
type flow struct {
	provider        *openidtest.Provider
	cfg             Config
	encryptedCookie string
	query           url.Values
}

func startApprovedSignIn(t *testing.T, p *openidtest.Provider) *flow {
	cfg := Config{
		Issuer:       p.URL,
		ClientID:     openidtest.ClientID,
		ClientSecret: openidtest.ClientSecret,
		Roots:        x509.NewCertPool(),
		Clock:        time.Now,
	}
	cfg.Roots.AddCert(p.Certificate())
	address, encryptedCookie, err := New(cfg).BeginSignIn(t.Context(), "operator")
	if err != nil {
		t.Fatal(err)
	}

	u, _ := url.Parse(address)
	return &flow{p, cfg, encryptedCookie, p.Approve(u.Query())}
}

// finishSignIn uses a new client, as another node would.
func (f *flow) finishSignIn(t *testing.T) (session.Identity, string, error) {
	return New(f.cfg).FinishSignIn(t.Context(), f.encryptedCookie, f.query)
}

// The sign-in is started for the role "operator", and the provider's user is "u1". The groups claim
// may be one string, or a list in which other types are ignored.
func TestFinishSignInReturnsIdentityAndRole(t *testing.T) {
	for _, groups := range []any{"ops", []any{1, "ops"}} {
		f := startApprovedSignIn(t, openidtest.Start(t))
		f.provider.SetClaims(openidtest.Claims{"name": "王芳", "groups": groups})
		want := session.Identity{Name: "u1", DisplayName: "王芳", Groups: []string{"ops"}}
		got, role, err := f.finishSignIn(t)
		if err != nil {
			t.Fatal(err)
		}

		if role != "operator" {
			t.Errorf("role = %q, want \"operator\"", role)
		}

		if !reflect.DeepEqual(got, want) {
			t.Errorf("identity = %+v, want %+v", got, want)
		}
	}
}

// A sign-in succeeds although the provider lists an unsupported or malformed key before its real
// one.
func TestUnusableKeysDoNotSpoilTheKeySet(t *testing.T) {
	// The base point of SM2 is a valid public key.
	sm2 := `"kty": "EC", "crv": "SM2", "x": "MsSuLB8ZgRlfmQRGajnJlI_jC7_yZgvhcVpFiTNMdMc", "y": "vDc2ovT2d5xZvc7ja2khU9Cph3zGKkdAAt8y5SE58KA"`
	for _, other := range []string{
		`{"kid": "2", "alg": "SM2", "use": "sig", ` + sm2 + `}`,
		`{"kid": "2", ` + sm2 + `}`,
		`{"kid": "1", ` + sm2 + `}`,
		`{` + sm2 + `}`,
		`{"kty": "AKP", "alg": "ML-DSA-44", "pub": "AA"}`,
		`{"kty": "RSA", "n": "!"}`,
		`{"kty": "oct", "k": "AA"}`,
		`{"kid": 1}`,
		`null`,
		`"key"`,
	} {
		f := startApprovedSignIn(t, openidtest.Start(t))
		f.provider.EditResponses("/keys", func(body map[string]any) int {
			own := body["keys"].([]any)[0].(map[string]any)
			own["x5c"] = []string{"AA=="} // stands for a certificate that crypto/x509 cannot read
			body["keys"] = []any{json.RawMessage(other), own}
			return http.StatusOK
		})

		if _, _, err := f.finishSignIn(t); err != nil {
			t.Errorf("FinishSignIn() with the additional key %s = %v", other, err)
		}
	}
}

// Each case spoils a sign-in that the provider has approved. The error has the right cause and
// reveals no secret, personal data or token.
func TestFinishRejects(t *testing.T) {
	const person = "110101199003077777"
	setClaim := func(name string, value any) func(*flow) {
		return func(f *flow) { f.provider.SetClaims(openidtest.Claims{"name": person, name: value}) }
	}

	setResponseField := func(path string, status int, name string, value any) func(*flow) {
		return func(f *flow) {
			f.provider.EditResponses(path, func(body map[string]any) int {
				body[name] = value
				return status
			})
		}
	}

	setPublishedKeyField := func(name string, value any) func(*flow) {
		return func(f *flow) {
			f.provider.EditResponses("/keys", func(body map[string]any) int {
				body["keys"].([]any)[0].(map[string]any)[name] = value
				return 200
			})
		}
	}

	setTokenAlgorithm := func(algorithm string) func(*flow) {
		text := base64.RawURLEncoding.EncodeToString
		return setResponseField("/token", 200, "id_token",
			text([]byte(`{"alg":"`+algorithm+`"}`))+"."+text([]byte(`{"sub":"`+person+`"}`))+".AA")
	}

	for _, c := range []struct {
		name   string
		change func(*flow)
		cause  Cause
		want   string
	}{
		{"no cookie", func(f *flow) {
			f.encryptedCookie = ""
			f.query.Del("state")
		}, CauseOtherBrowser, "not started by this browser"},
		{
			"another browser's response",
			func(f *flow) { f.query = startApprovedSignIn(t, f.provider).query },
			CauseOtherBrowser,
			"not started by this browser",
		},
		{
			"stolen code",
			func(f *flow) { f.query["code"] = startApprovedSignIn(t, f.provider).query["code"] },
			CauseCodeRefused,
			"status 400",
		},
		{"replay", func(f *flow) { _, _, _ = f.finishSignIn(t) }, CauseCodeRefused, "status 400"},
		{
			"late",
			func(f *flow) { f.cfg.Clock = func() time.Time { return time.Now().Add(attemptTimeout + time.Minute) } },
			CauseLate,
			"attempt has expired",
		},
		{"cancelled", func(f *flow) {
			f.query.Del("code")
			f.query.Set("error", "access_denied")
		}, CauseDenied, "access_denied"},
		{"a person in the error", func(f *flow) {
			f.query.Del("code")
			f.query.Set("error", person)
		}, CauseDenied, "no code"},
		{
			"wrong secret",
			setResponseField("/token", 400, "error", "invalid_client"),
			CauseClientRefused,
			"invalid_client",
		},
		{
			"the secret in the error",
			setResponseField("/token", 401, "error", "bad "+openidtest.ClientSecret),
			CauseClientRefused,
			"status 401",
		},
		{"provider fails", setResponseField("/token", 503, "error", "server_error"), CauseUnavailable, "status 503"},
		{"provider down", func(f *flow) { f.provider.Close() }, CauseUnavailable, "unavailable"},
		{"only OAuth", setResponseField("/token", 200, "id_token", nil), CauseNoIDToken, "has no ID token"},
		{"no JWS", setResponseField("/token", 200, "id_token", person), CauseMalformed, "not a signed JWT"},
		{"HS256", setTokenAlgorithm("HS256"), CauseAlgorithm, `"HS256"`},
		{"SM2", setTokenAlgorithm("SM2"), CauseAlgorithm, `"SM2"`},
		{"unsigned", setTokenAlgorithm("none"), CauseAlgorithm, `"none"`},
		{"no key set", setResponseField("/keys", 404, "keys", nil), CauseKeySet, "status 404"},
		{"no list of keys", setResponseField("/keys", 200, "keys", "1"), CauseKeySet, "did not return a JWK Set"},
		{"forged", func(f *flow) { f.provider.UseUnpublishedKey() }, CauseSignature, "usable keys: 1 of 1"},
		{"another key id", setPublishedKeyField("kid", "2"), CauseSignature, "usable keys: 0 of 1"},
		{"a key for encryption", setPublishedKeyField("use", "enc"), CauseSignature, "usable keys: 0 of 1"},
		{"a key for another algorithm", setPublishedKeyField("alg", "RS256"), CauseSignature, "usable keys: 0 of 1"},
		{"untrusted server", func(f *flow) { f.cfg.Roots = x509.NewCertPool() }, CauseUntrusted, "unknown authority"},
		{"plain HTTP", func(f *flow) { f.cfg.Issuer = "http://127.0.0.1:1" }, CauseUntrusted, "does not use https"},
		{"issuer with a slash", func(f *flow) { f.cfg.Issuer += "/" }, CauseDiscovery, "did not match"},
		{"issuer", setClaim("iss", "https://other.example"), CauseOtherIssuer, "other.example"},
		{"audience", setClaim("aud", "other"), CauseOtherClient, "a different client"},
		{"no audience", setClaim("aud", []string{}), CauseOtherClient, "a different client"},
		{
			"two audiences",
			setClaim("aud", []string{openidtest.ClientID, "other"}),
			CauseOtherClient,
			"a different client",
		},
		{"party", setClaim("azp", []string{"other"}), CauseOtherClient, "a different client"},
		{"expired", setClaim("exp", 1), CauseClock, "expired"},
		{"not yet valid", setClaim("nbf", time.Now().Add(time.Hour).Unix()), CauseClock, "not yet valid"},
		{"nonce", setClaim("nonce", ""), CauseOtherAttempt, "a different sign-in attempt"},
		{"sub is a number", setClaim("sub", json.Number(person)), CauseMalformed, `"sub"`},
		{"exp is a word", setClaim("exp", "soon"), CauseMalformed, "wrong type"},
		{"no name", setClaim("sub", ""), CauseNoName, `"sub"`},
	} {
		f := startApprovedSignIn(t, openidtest.Start(t))
		c.change(f)
		_, _, err := f.finishSignIn(t)
		if err == nil {
			t.Errorf("%s: FinishSignIn() = nil, want %q with cause %s", c.name, c.want, c.cause)
			continue
		}

		if got := CauseOf(err); got != c.cause {
			t.Errorf("%s: CauseOf(%v) = %s, want %s", c.name, err, got, c.cause)
		}

		if !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: FinishSignIn() = %v, want %q", c.name, err, c.want)
		}

		const jwtPrefix = "eyJ"
		for _, secret := range []string{openidtest.ClientSecret, person, jwtPrefix} {
			if strings.Contains(err.Error(), secret) {
				t.Errorf("%s: FinishSignIn() = %v, which reveals %q", c.name, err, secret)
			}
		}
	}
}

// TestEachCauseIsExplained reads the causes from the source, so that a new one cannot be missing its texts.
func TestEachCauseIsExplained(t *testing.T) {
	readFile := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		return string(text)
	}

	causes := regexp.MustCompile(`Cause = "(.+?)"`).FindAllStringSubmatch(readFile("cause.go"), -1)
	if len(causes) == 0 {
		t.Fatal("cause.go has no causes")
	}

	page := readFile("../../../server/console/static/lib/signin.js")
	manual := readFile("../../../../docs/reference/access.md")
	for _, c := range causes {
		if !regexp.MustCompile(`\n  "?` + c[1] + `"?: `).MatchString(page) {
			t.Errorf("the sign-in page is missing the cause %s", c[1])
		}

		if !strings.Contains(manual, "`"+c[1]+"`") {
			t.Errorf("the manual is missing the cause %s", c[1])
		}
	}
}
