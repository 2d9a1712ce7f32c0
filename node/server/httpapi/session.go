package httpapi

import (
	"cmp"
	"context"
	"net/http"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/access/openid"
	"github.com/hutong-project/hutong/node/security/access/session"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

var (
	errInsecure = route.NewProblem(http.StatusForbidden, "insecure", "Signing in requires HTTPS",
		"the node needs https.pem in its directory, or api.trustedProxies if it is behind a reverse proxy")
	errCrossOrigin = route.NewProblem(http.StatusForbidden, "cross-origin",
		"Pages from other origins cannot use a session", "")
)

// A sessionHandler keeps sessions in cookies.
type sessionHandler struct {
	province  trust.Province
	sessions  *session.Manager
	oidc      *openid.Client   // may be nil
	oidcQueue *limit.FairQueue // limits concurrent calls to the identity provider

	signatureVerifier *login.Verifier // nil disables login by certificate
	challenge         string
}

func newSessionHandler(cfg Config) *sessionHandler {
	return &sessionHandler{
		province:          cfg.Shared.Province,
		sessions:          cfg.Sessions,
		oidc:              cfg.OIDC,
		oidcQueue:         limit.NewFairQueue(openid.MaxConcurrentCalls),
		signatureVerifier: cfg.SignatureVerifier,
		challenge:         cfg.Challenge,
	}
}

// requireSecureSameOrigin is the policy of the routes that change a session. It rejects plain HTTP,
// and POST requests from other origins.
func requireSecureSameOrigin(c *route.Call) error {
	if !access.IsSecureContext(c.R) {
		return errInsecure
	}

	if new(http.CrossOriginProtection).Check(c.R) != nil {
		return errCrossOrigin
	}

	return nil
}

// newCookie returns a cookie that lasts until the browser closes; an empty value deletes it. The
// name includes the province because all ports of a host share their cookies. Some browsers refuse
// Secure cookies from http://localhost.
func (h *sessionHandler) newCookie(r *http.Request, kind, value string) *http.Cookie {
	cookie := &http.Cookie{
		Name:     "hutong-" + kind + "-" + string(h.province),
		Value:    value,
		Path:     "/",
		HttpOnly: true,
		SameSite: http.SameSiteStrictMode,
	}
	if access.IsHTTPS(r) {
		cookie.Name = "__Host-" + cookie.Name
		cookie.Secure = true
	}

	if value == "" {
		cookie.MaxAge = -1
	}

	return cookie
}

// cookieValue returns "" if the cookie is missing or came over an insecure connection.
func (h *sessionHandler) cookieValue(r *http.Request, kind string) string {
	c, err := r.Cookie(h.newCookie(r, kind, "").Name)
	if err != nil || !access.IsSecureContext(r) {
		return ""
	}

	return c.Value
}

// currentSession returns the session that r asks to use. It returns session.ErrSessionEnded if
// somebody else has signed in from another tab.
func (h *sessionHandler) currentSession(r *http.Request) (session.Session, error) {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" && site != "same-origin" {
		return session.Session{}, errCrossOrigin
	}

	s, err := h.sessions.VerifyTicket(h.cookieValue(r, "session"))
	if err != nil || s.UserID != r.Header.Get(api.SessionHeader) {
		return session.Session{}, session.ErrSessionEnded
	}

	return s, nil
}

// sessionToBearer turns the session of r into a bearer token, so that policies and the leader treat
// both alike. It returns r itself if r does not ask to use a session.
func (h *sessionHandler) sessionToBearer(r *http.Request) (*http.Request, error) {
	if h.sessions == nil || r.Header.Get(api.SessionHeader) == "" || r.Header.Get("Authorization") != "" {
		return r, nil
	}

	s, err := h.currentSession(r)
	if err != nil {
		return nil, err
	}

	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+s.Ticket)
	return r, nil
}

func (h *sessionHandler) handleSessionState(c *route.Call) error {
	s, _ := h.sessions.VerifyTicket(h.cookieValue(c.R, "session")) // without a session, the response has no user
	return h.writeSessionState(c, s)
}

func (h *sessionHandler) handleSignIn(c *route.Call) error {
	s, err := h.sessions.StartWithToken(route.BearerToken(c.R))
	if err != nil {
		return err
	}

	c.Log.Info("signed in", "token", s.Principal.Name)
	return h.setCookieAndRespond(c, s)
}

func (h *sessionHandler) handleRenew(c *route.Call) error {
	s, err := h.currentSession(c.R)
	if err != nil {
		return err
	}

	s, err = h.sessions.Renew(s)
	if err != nil {
		return err
	}

	return h.setCookieAndRespond(c, s)
}

func (h *sessionHandler) handleSignOut(c *route.Call) error {
	s, err := h.currentSession(c.R)
	if err != nil {
		return err
	}

	if err := h.sessions.SignOut(context.WithoutCancel(c.R.Context()), s); err != nil {
		return err
	}

	return h.setCookieAndRespond(c, session.Session{})
}

// setCookieAndRespond sets the cookie and responds with the state of s. The zero session deletes
// the cookie.
func (h *sessionHandler) setCookieAndRespond(c *route.Call, s session.Session) error {
	c.Audit.SetCaller(s.Principal)
	http.SetCookie(c.W, h.newCookie(c.R, "session", s.Ticket))
	return h.writeSessionState(c, s)
}

func (h *sessionHandler) writeSessionState(c *route.Call, s session.Session) error {
	state := api.SessionState{
		Secure:      access.IsSecureContext(c.R),
		OIDC:        h.oidc != nil,
		Certificate: clientCertificate(c.R) != nil,
	}
	if p := s.Principal; s.Ticket != "" {
		state.User = &api.SessionUser{
			ID:          s.UserID,
			Name:        p.Name,
			DisplayName: s.DisplayName,
			Role:        cmp.Or(p.Role, access.RoleAuthority),
			Authority:   p.RequesterCode(),
			SecondsLeft: int(s.ExpiresIn.Seconds()),
		}
	}

	return c.WritePrivateJSON(state)
}
