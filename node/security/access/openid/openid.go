// Package openid signs people in through their organization's identity provider, with the
// authorization code flow of OpenID Connect Core 1.0 and PKCE (RFC 7636).
//
// Behind a load balancer, the provider's redirect may reach a different node from the one that
// began the attempt. The state of an attempt is therefore kept by the browser, encrypted under a
// key that all nodes of the cluster share. The provider is first contacted when somebody signs in,
// so a node can start while the provider is down.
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
	Scopes       []string          // in addition to openid
	NameClaim    string            // default sub
	GroupsClaim  string            // default groups
	Roots        *x509.CertPool    // nil means the system roots
	CookieKey    session.CookieKey // encrypts attempts; the same on all nodes
	Clock        func() time.Time
}

// A Client is a relying party. It is safe for concurrent use. Its errors have a Cause, and contain
// no tokens and no personal data.
type Client struct {
	cfg        Config
	httpClient *http.Client
	provider   atomic.Pointer[oidc.Provider] // nil until discovery has succeeded
}

// A signInAttempt binds the provider's response to the browser that asked for it.
type signInAttempt struct {
	State, Nonce, Verifier string
	Role                   string
	Expires                time.Time
}

// New returns a client that has not contacted the provider yet.
func New(cfg Config) *Client {
	cfg.NameClaim = cmp.Or(cfg.NameClaim, "sub")
	cfg.GroupsClaim = cmp.Or(cfg.GroupsClaim, "groups")
	return &Client{cfg: cfg, httpClient: newHTTPClient(cfg.Roots)}
}

// BeginSignIn returns the address to send the browser to, and an encrypted value that the browser
// must keep for FinishSignIn. The role is passed through and returned by FinishSignIn.
func (c *Client) BeginSignIn(ctx context.Context, role string) (authURL, encryptedAttempt string, err error) {
	provider, err := c.discover(ctx)
	if err != nil {
		return "", "", err
	}

	signIn := signInAttempt{
		State:    rand.Text(),
		Nonce:    rand.Text(),
		Verifier: oauth2.GenerateVerifier(),
		Role:     role,
		Expires:  c.cfg.Clock().Add(attemptTimeout),
	}

	// Without prompt=login, anybody at an unattended workstation could unlock a page with the
	// provider's own session.
	authURL = c.oauthConfig(provider).AuthCodeURL(
		signIn.State,
		oidc.Nonce(signIn.Nonce),
		oauth2.S256ChallengeOption(signIn.Verifier),
		oauth2.SetAuthURLParam("prompt", "login"),
	)
	encryptedAttempt, err = c.cfg.CookieKey.Encrypt(signIn)
	return authURL, encryptedAttempt, err
}

// FinishSignIn redeems the code in the query with which the browser came back, and verifies the ID
// token.
func (c *Client) FinishSignIn(
	ctx context.Context,
	encryptedAttempt string,
	query url.Values,
) (id session.Identity, role string, err error) {
	var signIn signInAttempt
	switch {
	case !c.cfg.CookieKey.Decrypt(encryptedAttempt, &signIn) ||
		subtle.ConstantTimeCompare([]byte(signIn.State), []byte(query.Get("state"))) != 1:
		return id, "", CauseOtherBrowser.Wrap(
			errors.New("this sign-in attempt was not started by this browser, or not at the host in api.oidc.redirectURL"),
		)
	case c.cfg.Clock().After(signIn.Expires):
		return id, "", CauseLate.Wrap(errors.New("the sign-in attempt has expired"))
	case query.Get("code") == "":
		return id, "", CauseDenied.Wrap(
			fmt.Errorf("the provider sent no code: error %q", sanitizeErrorCode(query.Get("error"))),
		)
	}

	provider, err := c.discover(ctx)
	if err != nil {
		return id, "", err
	}

	rawToken, err := c.redeemCode(ctx, provider, query.Get("code"), signIn.Verifier)
	if err != nil {
		return id, "", err
	}

	payload, err := c.verifySignature(ctx, provider, rawToken)
	if err != nil {
		return id, "", err
	}

	id, err = c.verifyClaims(ctx, rawToken, payload, signIn.Nonce)
	return id, signIn.Role, err
}

// redeemCode exchanges a code for an ID token. Its errors do not quote the response, which may
// contain the request or a token.
func (c *Client) redeemCode(
	ctx context.Context,
	provider *oidc.Provider,
	code, verifier string,
) (rawToken string, _ error) {
	tokens, err := c.oauthConfig(provider).
		Exchange(oidc.ClientContext(ctx, c.httpClient), code, oauth2.VerifierOption(verifier))
	if retrieveErr, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		cause := CauseCodeRefused
		status := retrieveErr.Response.StatusCode
		switch {
		case status >= http.StatusInternalServerError:
			cause = CauseUnavailable
		case status == http.StatusUnauthorized, retrieveErr.ErrorCode == "invalid_client",
			retrieveErr.ErrorCode == "unauthorized_client":
			cause = CauseClientRefused
		}

		return "", cause.Wrap(fmt.Errorf("redeeming the code: status %d, error %q",
			status, sanitizeErrorCode(retrieveErr.ErrorCode)))
	}

	if errors.As(err, new(*url.Error)) {
		return "", wrapTransportError(err)
	}

	if err == nil {
		rawToken, _ = tokens.Extra("id_token").(string)
	}

	if rawToken == "" {
		return "", CauseNoIDToken.Wrap(
			errors.New("the provider's response has no ID token or cannot be read; register the client for OpenID Connect"),
		)
	}

	return rawToken, nil
}

func (c *Client) discover(ctx context.Context) (*oidc.Provider, error) {
	if provider := c.provider.Load(); provider != nil {
		return provider, nil
	}

	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, c.httpClient), c.cfg.Issuer)
	if errors.As(err, new(*url.Error)) {
		return nil, wrapTransportError(err)
	}

	if err != nil {
		return nil, CauseDiscovery.Wrap(fmt.Errorf("reading the discovery document of api.oidc.issuer: %.300v", err))
	}

	c.provider.Store(provider)
	return provider, nil
}

func (c *Client) oauthConfig(provider *oidc.Provider) *oauth2.Config {
	return &oauth2.Config{
		ClientID:     c.cfg.ClientID,
		ClientSecret: c.cfg.ClientSecret,
		RedirectURL:  c.cfg.RedirectURL,
		Endpoint:     provider.Endpoint(),
		Scopes:       append([]string{oidc.ScopeOpenID}, c.cfg.Scopes...),
	}
}
