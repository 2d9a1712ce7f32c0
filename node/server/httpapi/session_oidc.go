package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/security/access/openid"
	"github.com/hutong-project/hutong/node/server/route"
)

// withOIDCQueue wraps handle so that client addresses take turns using the connections to the
// identity provider.
func (h *sessionHandler) withOIDCQueue(handle func(*route.Call) error) func(*route.Call) error {
	return func(c *route.Call) error {
		ctx, cancel := context.WithTimeout(c.R.Context(), route.QueueTimeout)
		defer cancel()

		if err := h.oidcQueue.Acquire(ctx, limit.AddressGroup(c.R.RemoteAddr)); err != nil {
			return redirectWithOutcome(
				c,
				openid.CauseBusy.Wrap(fmt.Errorf("waiting for a connection to the identity provider: %w", err)),
			)
		}

		defer h.oidcQueue.Release()

		return handle(c)
	}
}

func (h *sessionHandler) handleOIDCBegin(c *route.Call) error {
	providerURL, attemptState, err := h.oidc.BeginSignIn(
		c.R.Context(),
		fmt.Sprintf("%.20s", c.R.URL.Query().Get("role")),
	)
	if err != nil {
		return redirectWithOutcome(c, err)
	}

	h.setAttemptCookie(c, attemptState)
	return redirectSeeOther(c, providerURL)
}

func (h *sessionHandler) handleOIDCCallback(c *route.Call) error {
	h.setAttemptCookie(c, "")
	identity, role, err := h.oidc.FinishSignIn(c.R.Context(), h.cookieValue(c.R, "oidc"), c.R.URL.Query())
	if err != nil {
		return redirectWithOutcome(c, err)
	}

	s, err := h.sessions.StartWithIdentity(identity, role)
	if errors.Is(err, access.ErrNoRole) {
		err = h.oidc.ExplainNoRole(identity, err)
	}

	if err == nil {
		c.Log.Info("signed in", "account", s.Principal.Name)
		c.Audit.SetCaller(s.Principal)
		http.SetCookie(c.W, h.newCookie(c.R, "session", s.Ticket))
	}

	return redirectWithOutcome(c, err)
}

func (h *sessionHandler) setAttemptCookie(c *route.Call, attemptState string) {
	cookie := h.newCookie(c.R, "oidc", attemptState)
	cookie.SameSite = http.SameSiteLaxMode // the browser comes back from another site
	http.SetCookie(c.W, cookie)
}

// redirectWithOutcome sends the browser to the sign-in page with one word for the outcome. Only the
// log has the details.
func redirectWithOutcome(c *route.Call, err error) error {
	pageURL := relativeURL(c.R, consolePath+"signin.html#")
	if err == nil {
		return redirectSeeOther(c, pageURL+"done")
	}

	cause := string(openid.CauseOf(err))

	// The log's rate limiter distinguishes lines by cause, but not by error.
	c.Log.Warn("signing in with OpenID Connect", "cause", cause, "error", err)
	c.Audit.SetRefused(true)
	return redirectSeeOther(c, pageURL+cause)
}

func redirectSeeOther(c *route.Call, location string) error {
	c.W.Header().Set("Cache-Control", "no-store")
	c.W.Header().Set("Location", location)
	c.W.WriteHeader(http.StatusSeeOther)
	return nil
}
