// Package openid signs people in through their organization's identity provider, with the
// authorization code flow of OpenID Connect Core 1.0 and PKCE (RFC 7636).
//
// Behind a load balancer, the provider's redirect may reach another node than the one that began
// the attempt. The state of an attempt is therefore kept by the browser, encrypted under a key that
// all nodes of the cluster share. The provider is first contacted when somebody signs in, so a node
// can start while the provider is down.
//
// The result is the person's name and groups. The package discards the provider's tokens and
// assigns no roles.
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

	"github.com/hutong-project/hutong/node/security/access/session"
)

// attemptTimeout is how long a person may take at the provider.
const attemptTimeout = 10 * time.Minute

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
	Key          session.Key    // encrypts attempts; the same on all nodes
	Clock        func() time.Time
}

// A Client is a relying party. It is safe for concurrent use. Its errors have a Cause, and contain
// no tokens and no personal data.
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
	cfg.NameClaim = cmp.Or(cfg.NameClaim, "sub")
	cfg.GroupsClaim = cmp.Or(cfg.GroupsClaim, "groups")
	return &Client{cfg: cfg, http: newHTTPClient(cfg.Roots)}
}

// Begin returns the address to send the browser to, and an encrypted value that the browser must
// keep for Finish. Finish returns role.
func (c *Client) Begin(ctx context.Context, role string) (address, encrypted string, err error) {
	provider, err := c.discover(ctx)
	if err != nil {
		return "", "", err
	}

	a := attempt{
		State:    rand.Text(),
		Nonce:    rand.Text(),
		Verifier: oauth2.GenerateVerifier(),
		Role:     role,
		Expires:  c.cfg.Clock().Add(attemptTimeout),
	}

	// Without prompt=login, anybody at an unattended workstation could unlock a page with the
	// provider's own session.
	address = c.oauth(provider).AuthCodeURL(
		a.State,
		oidc.Nonce(a.Nonce),
		oauth2.S256ChallengeOption(a.Verifier),
		oauth2.SetAuthURLParam("prompt", "login"),
	)
	encrypted, err = c.cfg.Key.Encrypt(a)
	return address, encrypted, err
}

// Finish redeems the code in the query with which the browser came back, and verifies the ID token.
func (c *Client) Finish(
	ctx context.Context,
	encrypted string,
	query url.Values,
) (id session.Identity, role string, err error) {
	var a attempt
	switch {
	case !c.cfg.Key.Decrypt(encrypted, &a) ||
		subtle.ConstantTimeCompare([]byte(a.State), []byte(query.Get("state"))) != 1:
		return id, "", OtherBrowser.Wrap(
			errors.New("the browser did not begin this attempt, or not at the host of api.oidc.redirectURL"),
		)
	case c.cfg.Clock().After(a.Expires):
		return id, "", Late.Wrap(errors.New("the attempt has expired"))
	case query.Get("code") == "":
		return id, "", Denied.Wrap(fmt.Errorf("the provider sent no code: error %q", errorCode(query.Get("error"))))
	}

	provider, err := c.discover(ctx)
	if err != nil {
		return id, "", err
	}

	raw, err := c.redeem(ctx, provider, query.Get("code"), a.Verifier)
	if err != nil {
		return id, "", err
	}

	payload, err := c.verifySignature(ctx, provider, raw)
	if err != nil {
		return id, "", err
	}

	id, err = c.identityOf(ctx, raw, payload, a.Nonce)
	return id, a.Role, err
}

// redeem exchanges a code for an ID token. It repeats no text of the response, which may contain
// the request or a token.
func (c *Client) redeem(ctx context.Context, provider *oidc.Provider, code, verifier string) (raw string, _ error) {
	tokens, err := c.oauth(provider).Exchange(oidc.ClientContext(ctx, c.http), code, oauth2.VerifierOption(verifier))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		cause := CodeRefused
		status := refusal.Response.StatusCode
		switch {
		case status >= http.StatusInternalServerError:
			cause = Unavailable
		case status == http.StatusUnauthorized, refusal.ErrorCode == "invalid_client",
			refusal.ErrorCode == "unauthorized_client":
			cause = ClientRefused
		}

		return "", cause.Wrap(fmt.Errorf("redeeming the code: status %d, error %q",
			status, errorCode(refusal.ErrorCode)))
	}

	if errors.As(err, new(*url.Error)) {
		return "", unreachable(err)
	}

	if err == nil {
		raw, _ = tokens.Extra("id_token").(string)
	}

	if raw == "" {
		return "", NoIDToken.Wrap(
			errors.New(
				"the provider's response lacks an ID token or cannot be read; register the client for OpenID Connect",
			),
		)
	}

	return raw, nil
}

func (c *Client) discover(ctx context.Context) (*oidc.Provider, error) {
	if provider := c.provider.Load(); provider != nil {
		return provider, nil
	}

	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, c.http), c.cfg.Issuer)
	if errors.As(err, new(*url.Error)) {
		return nil, unreachable(err)
	}

	if err != nil {
		return nil, Discovery.Wrap(fmt.Errorf("reading the discovery document of api.oidc.issuer: %.300v", err))
	}

	c.provider.Store(provider)
	return provider, nil
}

func (c *Client) oauth(provider *oidc.Provider) *oauth2.Config {
	return &oauth2.Config{
		ClientID:     c.cfg.ClientID,
		ClientSecret: c.cfg.ClientSecret,
		RedirectURL:  c.cfg.RedirectURL,
		Endpoint:     provider.Endpoint(),
		Scopes:       append([]string{oidc.ScopeOpenID}, c.cfg.Scopes...),
	}
}
