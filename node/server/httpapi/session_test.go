package httpapi_test

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/session"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
)

// senderAsTrustedProxy contains the address from which TestServer.Send sends.
var senderAsTrustedProxy = access.TrustedProxies{netip.MustParsePrefix("192.0.2.1/32")}

func newSessionServer(t *testing.T, w *apitest.World, proxies access.TrustedProxies) *apitest.TestServer {
	return w.NewServerWith(t, func(c *apitest.Config) {
		c.Sessions = session.New(session.Config{Tokens: w.Tokens, Clock: time.Now})
		c.Proxies = proxies
	})
}

func TestSignInNeedsASecureContext(t *testing.T) {
	w := apitest.SharedWorld(t)
	for _, c := range []struct {
		base, header, value string
		proxies             access.TrustedProxies
		want                int
	}{
		{base: "https://node.example", want: 200},
		{base: "http://localhost:8100", want: 200},
		{base: "http://[::1]:8100", want: 200},
		{base: "http://notlocalhost", want: 403},
		{base: "http://node.example", header: "X-Forwarded-Proto", value: "https", want: 403},
		{
			base:    "http://node.example",
			header:  "X-Forwarded-Proto",
			value:   "https",
			proxies: senderAsTrustedProxy,
			want:    200,
		},
		{
			base:    "https://node.example",
			header:  "X-Forwarded-Proto",
			value:   "https, http",
			proxies: senderAsTrustedProxy,
			want:    403,
		},
		{base: "https://node.example", header: "Origin", value: "https://evil.example", want: 403},
	} {
		got := newSessionServer(t, w, c.proxies).Send(apitest.Request{
			Method: "POST",
			Path:   c.base + "/v1/session",
			Token:  w.SigningIssuerToken,
			Header: http.Header{c.header: {c.value}},
		})
		if cookies := got.Result().Cookies(); got.Code != c.want || (len(cookies) > 0) != (c.want == 200) {
			t.Errorf("%+v: status %d with %d cookies", c, got.Code, len(cookies))
		}
	}
}

// The session cookie has strict attributes, and works only together with the user's ID in a header,
// from the same origin, until sign-out. The requests run in order.
func TestSessionCookie(t *testing.T) {
	const base = "https://node.example/v1/"
	w := apitest.SharedWorld(t)
	server := newSessionServer(t, w, nil)
	got := server.Send(apitest.Request{Method: "POST", Path: base + "session", Token: w.SigningIssuerToken})
	var state api.SessionState
	apitest.ReadJSON(t, got, &state)
	cookie := got.Result().Cookies()[0]
	id := state.User.ID
	if !strings.HasPrefix(cookie.Name, "__Host-") {
		t.Errorf("cookie.Name = %q, want the prefix %q", cookie.Name, "__Host-")
	}

	if !cookie.Secure {
		t.Error("cookie.Secure = false, want true")
	}

	if !cookie.HttpOnly {
		t.Error("cookie.HttpOnly = false, want true")
	}

	if cookie.SameSite != http.SameSiteStrictMode {
		t.Errorf("cookie.SameSite = %v, want %v", cookie.SameSite, http.SameSiteStrictMode)
	}

	if cookie.MaxAge != 0 {
		t.Errorf("cookie.MaxAge = %v, want 0", cookie.MaxAge)
	}

	shown := got.Body.String() + server.Log.String()
	if strings.Contains(shown, w.SigningIssuerToken) || strings.Contains(shown, cookie.Value) {
		t.Errorf("the response or the log contains a secret: %s", shown)
	}

	for _, c := range []struct {
		name, method, path, sessionHeader, fetchSite string
		want                                         int
	}{
		{"own page, empty body", "POST", "status-previews", id, "same-origin", 400},
		{"form of another page", "POST", "status-previews", "", "", 401},
		{"sibling host", "POST", "status-previews", id, "same-site", 403},
		{"preflight", "OPTIONS", "status-previews", "", "cross-site", 405},
		{"tab of another user", "POST", "status-previews", "other", "same-origin", 401},
		{"another role's route", "GET", "federation", id, "", 403},
		{"anonymous", "GET", "federation", "", "", 200},
		{"new session from an old one", "POST", "session", id, "", 401},
		{"forged sign-out", "POST", "session/end", "", "", 401},
		{"renewal", "POST", "session/renew", id, "", 200},
		{"sign-out", "POST", "session/end", id, "", 200},
		{"after sign-out", "POST", "status-previews", id, "", 401},
	} {
		header := http.Header{
			"Cookie":          {cookie.Name + "=" + cookie.Value},
			api.SessionHeader: {c.sessionHeader},
			"Sec-Fetch-Site":  {c.fetchSite},
		}
		got := server.Send(apitest.Request{
			Method:      c.method,
			Path:        base + c.path,
			ContentType: route.JSONMediaType,
			Header:      header,
		})
		if got.Code != c.want {
			t.Errorf("%s: status %d %s, want %d", c.name, got.Code, got.Body, c.want)
		}
	}
}

func TestLimitsCountTheClientBehindAProxy(t *testing.T) {
	const perSecond, burst = 1e-6, 1

	server := apitest.SharedWorld(t).NewServerWith(t, func(c *apitest.Config) {
		c.Proxies = senderAsTrustedProxy
		c.AddressFilter = apitest.NewAddressFilter(t, []string{"10.0.0.0/8"}, perSecond, burst)
	})

	for _, c := range []struct {
		client string
		want   int
	}{
		{"10.0.0.1", 200},
		{"10.0.0.1", 429},
		{"10.0.0.9, 10.0.0.1", 429},
		{"10.0.0.2", 200},
		{"10.0.0.3, 203.0.113.1", 403},
		{"unknown", 403},
	} {
		got := server.Send(apitest.Request{Path: "/livez", Header: http.Header{"X-Forwarded-For": {c.client}}})
		if got.Code != c.want {
			t.Errorf("X-Forwarded-For %s: status %d, want %d", c.client, got.Code, c.want)
		}
	}
}

type proxyConn struct{ net.TCPConn }

func (*proxyConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)} }

// A trusted proxy is exempt from the limit per address. Its busy TLS connections still count
// towards the total limit.
func TestTLSConnectionsOfAProxy(t *testing.T) {
	c := apitest.SharedWorld(t).NewServerWith(t, func(c *apitest.Config) {
		c.Proxies = senderAsTrustedProxy
		c.MaxConns = 3
		c.MaxConnsPerAddress = 1
	}).Connections()

	for i := range 4 {
		conn := new(proxyConn)
		if got := c.Admit(conn); got != (i < 3) {
			t.Errorf("admit(connection %d) = %t, want only the total limit of 3", i+1, got)
		}

		c.Track(tls.Server(conn, nil), http.StateActive)
	}
}
