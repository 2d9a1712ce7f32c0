package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/access/openid"
)

// inTurn shares the connections to the identity provider among client addresses.
func (h *sessionHandler) inTurn(handle func(*call) error) func(*call) error {
	return func(c *call) error {
		ctx, cancel := context.WithTimeout(c.r.Context(), maxWaiting)
		defer cancel()
		if err := h.provider.Acquire(ctx, clientPrefix(c.r.RemoteAddr)); err != nil {
			return reportOIDC(c, fmt.Errorf("%w: %v", openid.ErrUnavailable, err))
		}
		defer h.provider.Release()
		return handle(c)
	}
}

func (h *sessionHandler) beginOIDC(c *call) error {
	address, attempt, err := h.oidc.Begin(c.r.Context(), fmt.Sprintf("%.20s", c.r.URL.Query().Get("role")))
	if err != nil {
		return reportOIDC(c, err)
	}
	h.storeAttempt(c, attempt)
	return seeOther(c, address)
}

func (h *sessionHandler) finishOIDC(c *call) error {
	h.storeAttempt(c, "")
	id, role, err := h.oidc.Finish(c.r.Context(), h.cookieValue(c.r, "oidc"), c.r.URL.Query())
	if err != nil {
		return reportOIDC(c, err)
	}
	s, err := h.sessions.StartWithIdentity(id, role)
	if err == nil {
		c.log.Info("signed in", "account", s.Principal.Name)
		c.trail.identify(s.Principal)
		http.SetCookie(c.w, h.cookie(c.r, "session", s.Ticket))
	}
	return reportOIDC(c, err)
}

func (h *sessionHandler) storeAttempt(c *call, attempt string) {
	cookie := h.cookie(c.r, "oidc", attempt)
	cookie.SameSite = http.SameSiteLaxMode // the browser comes back from another site
	http.SetCookie(c.w, cookie)
}

// reportOIDC sends the browser to the sign-in page with one word for the outcome. Only the log has the details.
func reportOIDC(c *call, err error) error {
	const page = consolePath + "signin.html#"
	if err == nil {
		return seeOther(c, page+"done")
	}
	c.log.Warn("signing in with OpenID Connect", "error", err)
	c.trail.refuse()
	switch {
	case errors.Is(err, access.ErrNoGrant):
		return seeOther(c, page+"no-role")
	case errors.Is(err, openid.ErrUnavailable):
		return seeOther(c, page+"unavailable")
	}
	return seeOther(c, page+"refused")
}

func seeOther(c *call, address string) error {
	c.w.Header().Set("Cache-Control", "no-store")
	c.w.Header().Set("Location", address)
	c.w.WriteHeader(http.StatusSeeOther)
	return nil
}
