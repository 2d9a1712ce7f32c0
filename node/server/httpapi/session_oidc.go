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

// inTurn shares the connections to the identity provider among client addresses.
func (h *sessionHandler) inTurn(handle func(*route.Call) error) func(*route.Call) error {
	return func(c *route.Call) error {
		ctx, cancel := context.WithTimeout(c.R.Context(), route.MaxWaiting)
		defer cancel()

		if err := h.provider.Acquire(ctx, limit.AddressGroup(c.R.RemoteAddr)); err != nil {
			return reportOIDC(
				c,
				openid.CauseBusy.Wrap(fmt.Errorf("waiting for a connection to the identity provider: %w", err)),
			)
		}

		defer h.provider.Release()

		return handle(c)
	}
}

func (h *sessionHandler) beginOIDC(c *route.Call) error {
	address, attempt, err := h.oidc.Begin(c.R.Context(), fmt.Sprintf("%.20s", c.R.URL.Query().Get("role")))
	if err != nil {
		return reportOIDC(c, err)
	}

	h.storeAttempt(c, attempt)
	return seeOther(c, address)
}

func (h *sessionHandler) finishOIDC(c *route.Call) error {
	h.storeAttempt(c, "")
	id, role, err := h.oidc.Finish(c.R.Context(), h.cookieValue(c.R, "oidc"), c.R.URL.Query())
	if err != nil {
		return reportOIDC(c, err)
	}

	s, err := h.sessions.StartWithIdentity(id, role)
	if errors.Is(err, access.ErrNoGrant) {
		err = h.oidc.ExplainNoRole(id, err)
	}

	if err == nil {
		c.Log.Info("signed in", "account", s.Principal.Name)
		c.Audit.Identify(s.Principal)
		http.SetCookie(c.W, h.cookie(c.R, "session", s.Ticket))
	}

	return reportOIDC(c, err)
}

func (h *sessionHandler) storeAttempt(c *route.Call, attempt string) {
	cookie := h.cookie(c.R, "oidc", attempt)
	cookie.SameSite = http.SameSiteLaxMode // the browser comes back from another site
	http.SetCookie(c.W, cookie)
}

// reportOIDC sends the browser to the sign-in page with one word for the outcome. Only the log has
// the details.
func reportOIDC(c *route.Call, err error) error {
	page := relative(c.R, consolePath+"signin.html#")
	if err == nil {
		return seeOther(c, page+"done")
	}

	cause := string(openid.CauseOf(err))

	// the log's limiter tells causes apart, but not errors
	c.Log.Warn("signing in with OpenID Connect", "cause", cause, "error", err)
	c.Audit.SetRefused(true)
	return seeOther(c, page+cause)
}

func seeOther(c *route.Call, address string) error {
	c.W.Header().Set("Cache-Control", "no-store")
	c.W.Header().Set("Location", address)
	c.W.WriteHeader(http.StatusSeeOther)
	return nil
}
