package openid

import (
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"

	"github.com/hutong-project/hutong/node/security/access/session"
)

// A Cause is one word for why a sign-in failed. The log shows it, the sign-in page has a text for
// each, and docs/operate/routine.md has the remedies.
type Cause string

// The causes, in the order of a sign-in.
const (
	Busy          Cause = "busy"
	Unavailable   Cause = "unavailable"
	Untrusted     Cause = "untrusted"
	Discovery     Cause = "discovery"
	OtherBrowser  Cause = "other-browser"
	Late          Cause = "late"
	Denied        Cause = "denied"
	ClientRefused Cause = "client-refused"
	CodeRefused   Cause = "code-refused"
	NoIDToken     Cause = "no-id-token"
	Malformed     Cause = "malformed"
	Algorithm     Cause = "algorithm"
	KeySet        Cause = "key-set"
	Signature     Cause = "signature"
	Clock         Cause = "clock"
	OtherIssuer   Cause = "other-issuer"
	OtherClient   Cause = "other-client"
	OtherAttempt  Cause = "other-attempt"
	NoName        Cause = "no-name"
	NoGroups      Cause = "no-groups"
	NoRole        Cause = "no-role"
	Refused       Cause = "refused" // by the node itself, for none of the above
)

type failure struct {
	error
	cause Cause
}

func (f failure) Unwrap() error { return f.error }

// Wrap returns err with this cause. The text stays the same.
func (c Cause) Wrap(err error) error { return failure{err, c} }

// CauseOf returns the cause of an error, or Refused if it has none.
func CauseOf(err error) Cause {
	if f, ok := errors.AsType[failure](err); ok {
		return f.cause
	}

	return Refused
}

// ExplainNoRole adds a cause to err, which says that id has no role. If the provider named no group
// at all, the fault is usually in its settings and not in the account.
func (c *Client) ExplainNoRole(id session.Identity, err error) error {
	if len(id.Groups) > 0 {
		return NoRole.Wrap(err)
	}

	return NoGroups.Wrap(fmt.Errorf(
		"the ID token names no group in the claim %q; have the provider put the groups into the ID token, and check api.oidc.scopes and api.oidc.groupsClaim",
		c.cfg.GroupsClaim,
	))
}

// unreachable explains a request that got no response.
func unreachable(err error) error {
	if errors.As(err, new(*tls.CertificateVerificationError)) || errors.Is(err, errPlainHTTP) {
		return Untrusted.Wrap(fmt.Errorf(
			"the connection to the identity provider is not secure; check api.oidc.issuer and oidc-ca.pem: %.300v",
			err,
		))
	}

	return Unavailable.Wrap(fmt.Errorf("the identity provider is unavailable: %.300v", err))
}

var codeSyntax = regexp.MustCompile(`^[a-z_]{1,40}$`)

// errorCode returns code if it looks like those of RFC 6749, 5.2, and otherwise "". Some providers
// put a sentence there.
func errorCode(code string) string { return codeSyntax.FindString(code) }
