package openid

import (
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"

	"github.com/hutong-project/hutong/node/security/access/session"
)

// A Cause is a short code that says why a sign-in failed. The log shows it, the sign-in page has a
// text for each, and docs/reference/access.md has the remedies.
type Cause string

// The causes, in the order in which they can occur during a sign-in.
const (
	CauseBusy          Cause = "busy"
	CauseUnavailable   Cause = "unavailable"
	CauseUntrusted     Cause = "untrusted"
	CauseDiscovery     Cause = "discovery"
	CauseOtherBrowser  Cause = "other-browser"
	CauseLate          Cause = "late"
	CauseDenied        Cause = "denied"
	CauseClientRefused Cause = "client-refused"
	CauseCodeRefused   Cause = "code-refused"
	CauseNoIDToken     Cause = "no-id-token"
	CauseMalformed     Cause = "malformed"
	CauseAlgorithm     Cause = "algorithm"
	CauseKeySet        Cause = "key-set"
	CauseSignature     Cause = "signature"
	CauseClock         Cause = "clock"
	CauseOtherIssuer   Cause = "other-issuer"
	CauseOtherClient   Cause = "other-client"
	CauseOtherAttempt  Cause = "other-attempt"
	CauseNoName        Cause = "no-name"
	CauseNoGroups      Cause = "no-groups"
	CauseNoRole        Cause = "no-role"
	CauseRefused       Cause = "refused" // refused by the node itself for any other reason
)

type signInError struct {
	error
	cause Cause
}

func (e signInError) Unwrap() error { return e.error }

// Wrap returns err with this cause. The text stays the same.
func (c Cause) Wrap(err error) error { return signInError{err, c} }

// CauseOf returns the cause of an error, or CauseRefused if it has none.
func CauseOf(err error) Cause {
	if signInErr, ok := errors.AsType[signInError](err); ok {
		return signInErr.cause
	}

	return CauseRefused
}

// ExplainNoRole adds a cause to err, which says that id has no role. If the provider named no group
// at all, the problem is usually in the provider's settings and not in the account.
func (c *Client) ExplainNoRole(id session.Identity, err error) error {
	if len(id.Groups) > 0 {
		return CauseNoRole.Wrap(err)
	}

	return CauseNoGroups.Wrap(fmt.Errorf("the ID token has no groups in the claim %q; configure the provider to include the groups in the ID token, and check api.oidc.scopes and api.oidc.groupsClaim",
		c.cfg.GroupsClaim))
}

// wrapTransportError adds a cause and an explanation to the error of a request that got no
// response.
func wrapTransportError(err error) error {
	if errors.As(err, new(*tls.CertificateVerificationError)) || errors.Is(err, errPlainHTTP) {
		return CauseUntrusted.Wrap(fmt.Errorf("the connection to the identity provider is not secure; check api.oidc.issuer and oidc-ca.pem: %.300v",
			err))
	}

	return CauseUnavailable.Wrap(fmt.Errorf("the identity provider is unavailable: %.300v", err))
}

var errorCodeRegexp = regexp.MustCompile(`^[a-z_]{1,40}$`)

// sanitizeErrorCode returns code if it looks like an error code from RFC 6749, section 5.2, and
// otherwise "". Some providers put a sentence there.
func sanitizeErrorCode(code string) string { return errorCodeRegexp.FindString(code) }
