// Package openidtest simulates a province's OpenID Connect provider, for tests of signing in to the
// console. Like a real one it checks the client's secret and PKCE (RFC 7636), and redeems each code
// once. It asks for no password: the test says who signs in.
package openidtest

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
	"golang.org/x/oauth2"
)

// The only registered client.
const (
	ClientID     = "hutong"
	ClientSecret = "client-secret"
)

// Claims are the claims of an ID token.
type Claims map[string]any

// A Provider is an HTTPS server whose URL is the issuer. It is safe for concurrent use.
type Provider struct {
	*httptest.Server
	editorsByPath sync.Map // the values are of type ResponseEditor

	mu     sync.Mutex
	key    ed25519.PrivateKey
	claims Claims
	codes  map[string]url.Values // the authorization request of each code
}

// Start starts a provider that stops when the test ends.
func Start(t testing.TB) *Provider {
	public, private, _ := ed25519.GenerateKey(nil) // never fails
	discovery := &oidctest.Server{
		Algorithms: []string{oidc.EdDSA},
		PublicKeys: []oidctest.PublicKey{{PublicKey: public, KeyID: "1", Algorithm: oidc.EdDSA}},
	}
	p := &Provider{key: private, codes: map[string]url.Values{}}
	mux := http.NewServeMux()
	mux.Handle("/", discovery)
	mux.HandleFunc("/auth", p.handleAuthorize)
	mux.HandleFunc("/token", p.handleToken)
	p.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		editor, found := p.editorsByPath.Load(r.URL.Path)
		if !found {
			mux.ServeHTTP(w, r)
			return
		}

		recorder := httptest.NewRecorder()
		body := map[string]any{}
		mux.ServeHTTP(recorder, r)
		_ = json.Unmarshal(recorder.Body.Bytes(), &body) // an error has no JSON
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(editor.(ResponseEditor)(body))
		_ = json.NewEncoder(w).Encode(body)
	}))

	discovery.SetIssuer("https://" + p.Listener.Addr().String())
	p.StartTLS()
	t.Cleanup(p.Close)
	return p
}

// SetClaims sets claims that later ID tokens have in addition to, or instead of, correct values of
// iss, aud, sub, exp and nonce.
func (p *Provider) SetClaims(claims Claims) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.claims = claims
}

// A ResponseEditor edits a JSON response and returns its HTTP status.
type ResponseEditor func(body map[string]any) (status int)

// EditResponses applies editor to all later responses at a path, such as /keys or /token.
func (p *Provider) EditResponses(path string, editor ResponseEditor) {
	p.editorsByPath.Store(path, editor)
}

// UseUnpublishedKey makes the provider sign with a key that it has not published.
func (p *Provider) UseUnpublishedKey() {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, p.key, _ = ed25519.GenerateKey(nil) // never fails
}

// handleAuthorize sends the browser back from a page and not by a redirect, as a login form does,
// so that the request is cross-site.
func (p *Provider) handleAuthorize(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/html")
	w.Header().Set("Refresh", "0; url="+r.FormValue("redirect_uri")+"?"+p.Approve(r.URL.Query()).Encode())
}

// Approve takes the query of an authorization request and returns the query for the client's callback.
func (p *Provider) Approve(request url.Values) url.Values {
	p.mu.Lock()
	defer p.mu.Unlock()

	code := rand.Text()
	p.codes[code] = request
	return url.Values{"code": {code}, "state": request["state"]}
}

func (p *Provider) handleToken(w http.ResponseWriter, r *http.Request) {
	code := r.FormValue("code")
	challenge := oauth2.S256ChallengeFromVerifier(r.FormValue("code_verifier"))
	p.mu.Lock()
	defer p.mu.Unlock()

	request := p.codes[code]
	delete(p.codes, code)
	id, secret, _ := r.BasicAuth()
	if id != ClientID || secret != ClientSecret || request.Get("code_challenge") != challenge {
		http.Error(w, "bad request: "+r.Form.Encode(), http.StatusBadRequest)
		return
	}

	claims := Claims{
		"iss":   p.URL,
		"aud":   ClientID,
		"sub":   "u1",
		"exp":   time.Now().Add(time.Hour).Unix(),
		"nonce": request.Get("nonce"),
	}
	maps.Copy(claims, p.claims)
	payload, _ := json.Marshal(claims)
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]string{
		"access_token": "unused",
		"id_token":     oidctest.SignIDToken(p.key, "1", oidc.EdDSA, string(payload)),
	})
}
