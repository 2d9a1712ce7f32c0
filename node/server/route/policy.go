package route

import (
	"net/http"

	"github.com/hutong-project/hutong/node/security/access"
)

// A Policy decides whether a call may proceed. If it checks an access token, it sets c.Principal.
type Policy func(c *Call) error

// The policies that require an access token. AnyToken excludes mirrors, whose tokens are stored on
// less protected machines.
var (
	AnyToken = RequireToken(
		func(p access.Principal) bool { return !p.IsMirror() },
		Forbidden("The access token of a mirror does not allow this"),
	)
	OperatorOnly        = RequireToken(access.Principal.IsOperator, errNotOperator)
	AuthorityOnly       = RequireToken(func(p access.Principal) bool { return p.Authority != "" }, ErrWrongAuthority)
	AuthorityOrOperator = RequireToken(func(p access.Principal) bool {
		return p.Authority != "" || p.IsOperator()
	}, errNotAuthorityOrOperator)
	AuthorityOrHolderPlatform = RequireToken(access.Principal.CanReadUsageRecords, errNotAuthorityOrHolderPlatform)
	RequestersOnly            = RequireToken(
		func(p access.Principal) bool { return p.RequesterCode() != "" },
		Forbidden("This requires the access token of an authority or a requester"),
	)
	HolderPlatformOnly = RequireToken(
		access.Principal.IsHolderPlatform,
		Forbidden("This requires the access token of the holder platform"),
	)
	MirrorsOnly = RequireToken(access.Principal.IsMirror, Forbidden("This requires the access token of a mirror"))
)

// Anyone accepts every call.
func Anyone(*Call) error { return nil }

// AnonymousOrOperator accepts calls without a token. It rejects a wrong token, so that the client
// does not silently get less detail.
func AnonymousOrOperator(c *Call) error {
	if c.R.Header.Get("Authorization") == "" {
		return nil
	}

	return OperatorOnly(c)
}

// RequireToken returns the policy that accepts the tokens of allowed principals, and rejects other
// valid tokens with forbiddenErr.
func RequireToken(isAllowed func(access.Principal) bool, forbiddenErr error) Policy {
	return func(c *Call) (err error) {
		if c.Principal, err = c.authenticator.Principal(BearerToken(c.R)); err == nil && !isAllowed(c.Principal) {
			return forbiddenErr
		}

		return err
	}
}

// NewAccessCheck returns a function that rechecks access for anything that outlasts the call's
// policy check: a stream, a wait or a link. The check fails once c.Principal has lost its entry or
// its role. It is cheap and safe for concurrent use, and always passes for an anonymous call.
func (c *Call) NewAccessCheck() func() error {
	originalPrincipal := c.Principal
	if originalPrincipal.Name == "" {
		return func() error { return nil }
	}

	lookup := c.authenticator.Principal
	lookupKey := BearerToken(c.R)

	// The ticket that stands for a certificate may expire during a long download.
	digestAuthenticator, ok := c.authenticator.(interface {
		ByDigest(string) (access.Principal, error)
	})
	if ok && originalPrincipal.Digest != "" {
		lookup = digestAuthenticator.ByDigest
		lookupKey = originalPrincipal.Digest
	}

	return func() error {
		p, err := lookup(lookupKey)
		if err == nil && (p.Role != originalPrincipal.Role || p.RequesterCode() != originalPrincipal.RequesterCode()) {
			return access.ErrUnknownToken
		}

		return err
	}
}

// BearerToken returns the access token of r, or "". The server has already turned any session or
// certificate into a token.
func BearerToken(r *http.Request) string { return access.BearerToken(r.Header.Get("Authorization")) }
