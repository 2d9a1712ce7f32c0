package route

import (
	"net/http"

	"github.com/hutong-project/hutong/node/security/access"
)

// A Policy decides whether a call may proceed. If it checks an access token, it sets c.principal.
type Policy func(c *Call) error

// The policies that require an access token. AnyToken leaves out mirrors, whose tokens lie on less
// guarded machines.
var (
	AnyToken = RequireToken(
		func(p access.Principal) bool { return !p.IsMirror() },
		Forbidden("The access token of a mirror does not allow this"),
	)
	OperatorOnly        = RequireToken(access.Principal.IsOperator, errNotOperator)
	AuthorityOnly       = RequireToken(func(p access.Principal) bool { return p.Authority != "" }, ErrOtherAuthority)
	AuthorityOrOperator = RequireToken(func(p access.Principal) bool {
		return p.Authority != "" || p.IsOperator()
	}, errOnlyUses)
	AuthorityOrHolders = RequireToken(access.Principal.CanReadUsageRecords, errUsesForbidden)
	RequestersOnly     = RequireToken(
		func(p access.Principal) bool { return p.Requester() != "" },
		Forbidden("This requires the access token of an authority or a requester"),
	)
	HoldersOnly = RequireToken(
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
// valid tokens with forbidden.
func RequireToken(allowed func(access.Principal) bool, forbidden error) Policy {
	return func(c *Call) (err error) {
		if c.Principal, err = c.tokens.Principal(BearerToken(c.R)); err == nil && !allowed(c.Principal) {
			return forbidden
		}

		return err
	}
}

// AccessCheck returns a check for whatever outlasts the call's policy: a stream, a wait or a link.
// The check fails once c.Principal has lost its entry or its role. It is cheap and safe for
// concurrent use, and always passes for an anonymous call.
func (c *Call) AccessCheck() func() error {
	was := c.Principal
	if was.Name == "" {
		return func() error { return nil }
	}

	find := c.tokens.Principal
	key := BearerToken(c.R)

	// The ticket that stands for a certificate may expire during a long download.
	entries, ok := c.tokens.(interface {
		ByDigest(string) (access.Principal, error)
	})
	if ok && was.Digest != "" {
		find = entries.ByDigest
		key = was.Digest
	}

	return func() error {
		p, err := find(key)
		if err == nil && (p.Role != was.Role || p.Requester() != was.Requester()) {
			return access.ErrUnknownToken
		}

		return err
	}
}

// BearerToken returns the access token of r, or "". The server has turned a session or a
// certificate into one.
func BearerToken(r *http.Request) string { return access.BearerToken(r.Header.Get("Authorization")) }
