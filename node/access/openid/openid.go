// Package openid authenticates people at an identity provider, with the authorization code flow of OpenID Connect Core 1.0 and PKCE
// (RFC 7636).
//
// The browser keeps the sealed state of an attempt, so another node of the cluster can finish it. The package first contacts the provider
// when somebody signs in, so a node starts without it. It discards the provider's tokens and assigns no roles.
package openid

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/hutong-project/hutong/node/access/session"
)

// attemptTimeout is how long a person may take at the provider.
const attemptTimeout = 10 * time.Minute

// ErrUnavailable is returned when the provider cannot be reached or its discovery document is unusable.
var ErrUnavailable = errors.New("the identity provider is unavailable")

// Config describes the provider and the cluster's registration there.
type Config struct {
	Issuer       string
	ClientID     string
	ClientSecret string // empty for a public client
	RedirectURL  string
	Scopes       []string       // in addition to openid
	NameClaim    string         // default sub
	GroupsClaim  string         // default groups
	Roots        *x509.CertPool // nil means the system's
	Key          session.Key    // seals attempts; the same on all nodes
	Clock        func() time.Time
}

// A Client is a relying party. It is safe for concurrent use. Its errors contain no tokens and no personal data.
type Client struct {
	cfg      Config
	http     *http.Client
	provider atomic.Pointer[oidc.Provider] // nil until discovery has succeeded
}

// An attempt binds the provider's response to the browser that asked for it.
type attempt struct {
	State, Nonce, Verifier string
	Role                   string
	Expires                time.Time
}

// New returns a client that has not contacted the provider yet.
func New(cfg Config) *Client {
	cfg.NameClaim, cfg.GroupsClaim = cmp.Or(cfg.NameClaim, "sub"), cmp.Or(cfg.GroupsClaim, "groups")
	return &Client{cfg: cfg, http: newHTTPClient(cfg.Roots)}
}

// Begin returns the address to send the browser to, and a sealed value that the browser must keep for Finish. Finish returns role.
func (c *Client) Begin(ctx context.Context, role string) (address, sealed string, err error) {
	provider, err := c.discover(ctx)
	if err != nil {
		return "", "", err
	}
	a := attempt{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), Role: role, Expires: c.cfg.Clock().Add(attemptTimeout)}
	// Without prompt=login, anybody at an unattended desk could unlock a page with the provider's own session.
	address = c.oauth(provider).AuthCodeURL(a.State, oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier), oauth2.SetAuthURLParam("prompt", "login"))
	sealed, err = c.cfg.Key.Seal(a)
	return address, sealed, err
}

// Finish redeems the code in the query with which the browser came back, and verifies the ID token.
func (c *Client) Finish(ctx context.Context, sealed string, query url.Values) (id session.Identity, role string, err error) {
	var a attempt
	switch {
	case !c.cfg.Key.Open(sealed, &a) || subtle.ConstantTimeCompare([]byte(a.State), []byte(query.Get("state"))) != 1:
		return id, "", errors.New("the browser did not begin this attempt, or not at the host of api.oidc.redirectURL")
	case c.cfg.Clock().After(a.Expires):
		return id, "", errors.New("the attempt has expired")
	case query.Get("code") == "":
		return id, "", fmt.Errorf("the provider sent no code: error %.40q", query.Get("error"))
	}
	token, err := c.redeem(ctx, query.Get("code"), a.Verifier)
	if err != nil {
		return id, "", err
	}
	if token.Nonce != a.Nonce {
		return id, "", errors.New("the ID token belongs to another attempt")
	}
	id, err = c.identityOf(token)
	return id, a.Role, err
}

func (c *Client) redeem(ctx context.Context, code, verifier string) (*oidc.IDToken, error) {
	provider, err := c.discover(ctx)
	if err != nil {
		return nil, err
	}
	tokens, err := c.oauth(provider).Exchange(oidc.ClientContext(ctx, c.http), code, oauth2.VerifierOption(verifier))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its text may repeat the request
		return nil, fmt.Errorf("redeeming the code: status %d, error %.40q", refusal.Response.StatusCode, refusal.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %.300v", ErrUnavailable, err)
	}
	raw, _ := tokens.Extra("id_token").(string)
	return provider.Verifier(&oidc.Config{ClientID: c.cfg.ClientID, Now: c.cfg.Clock}).Verify(ctx, raw)
}

func (c *Client) discover(ctx context.Context) (*oidc.Provider, error) {
	if provider := c.provider.Load(); provider != nil {
		return provider, nil
	}
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, c.http), c.cfg.Issuer)
	if err != nil {
		return nil, fmt.Errorf("%w: %.300v", ErrUnavailable, err)
	}
	c.provider.Store(provider)
	return provider, nil
}

func (c *Client) oauth(provider *oidc.Provider) *oauth2.Config {
	return &oauth2.Config{
		ClientID: c.cfg.ClientID, ClientSecret: c.cfg.ClientSecret, RedirectURL: c.cfg.RedirectURL, Endpoint: provider.Endpoint(),
		Scopes: append([]string{oidc.ScopeOpenID}, c.cfg.Scopes...),
	}
}

// maxName is the length limit of a name in bytes, as for sub in OpenID Connect Core, section 2.
const maxName = 255

func (c *Client) identityOf(token *oidc.IDToken) (id session.Identity, err error) {
	var claims map[string]any
	if err := token.Claims(&claims); err != nil {
		return id, err
	}
	if party, named := claims["azp"]; (named || len(token.Audience) > 1) && party != c.cfg.ClientID {
		return id, errors.New("the ID token was issued to another client")
	}
	if id.Name, _ = claims[c.cfg.NameClaim].(string); id.Name == "" || len(id.Name) > maxName {
		return session.Identity{}, fmt.Errorf("the claim %q of the ID token is not a text of 1 to %d bytes", c.cfg.NameClaim, maxName)
	}
	if name, ok := claims["name"].(string); ok {
		id.DisplayName = fmt.Sprintf("%.40s", name)
	}
	groups, ok := claims[c.cfg.GroupsClaim].([]any)
	if !ok {
		groups = []any{claims[c.cfg.GroupsClaim]} // some providers send a single group as a string
	}
	for _, group := range groups {
		if name, ok := group.(string); ok {
			id.Groups = append(id.Groups, name)
		}
	}
	return id, nil
}
