package home

import (
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/query/objections"
	"github.com/hutong-project/hutong/node/query/queries"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

const (
	// relayTimeout leaves time to respond to a client that waits for route.WriteTimeout. It
	// restarts while the request or the response makes progress.
	relayTimeout = route.WriteTimeout - 3*time.Second
	// maxRelayedResponseBytes limits a relayed response, which is streamed without being buffered.
	maxRelayedResponseBytes = 64 << 20
)

var (
	errNoHomeNode = route.NewProblem(http.StatusMisdirectedRequest, api.CodeNodeOnly,
		"This mirror has no home node; ask a node of the province", "")
	errClientCertificate = route.NewProblem(http.StatusMisdirectedRequest, api.CodeNodeOnly,
		"A mirror cannot forward a TLCP client certificate; sign the request, or ask a node", "")
	errSecondHop = route.NewProblem(http.StatusMisdirectedRequest, api.CodeNodeOnly,
		"The home of a mirror must be a node, not another mirror", "")
	errCannotSignReceipt = route.NewProblem(http.StatusMisdirectedRequest, api.CodeNodeOnly,
		"A mirror cannot sign receipts; ask a node of the province", "")
	errHomeUnreachable = route.Unavailable(api.CodeHomeUnreachable,
		"This mirror cannot reach a node of its province; nothing was sent")
	errHomeUnanswered = route.NewProblem(http.StatusGatewayTimeout, api.CodeHomeUnanswered,
		"The province's node did not respond; the request may have taken effect", "")
)

// Only these headers are relayed. None of them says anything about the mirror.
var (
	relayedRequestHeaders = []string{
		"Authorization",
		api.SignatureInputHeader,
		api.SignatureHeader,
		api.DigestHeader,
		api.SessionHeader,
		api.IdempotencyKeyHeader,
		"Content-Type",
		"Accept-Language",
		"Sec-Fetch-Site",
	}
	relayedResponseHeaders = []string{
		"Content-Type",
		"Content-Length",
		"Content-Language",
		"Retry-After",
		"Www-Authenticate",
	}
)

// Routes returns the routes that a mirror relays: queries, objections, and the sessions with which
// the console sends them. Single sign-on is left out, because the identity provider returns the
// browser to a node.
func (l *Link) Routes(shared *route.Shared) []route.Route {
	routes := slices.Concat(queries.Routes(shared, nil, nil), objections.Routes(shared, nil))
	for _, rt := range verify.New(shared, verify.Config{}).Routes() {
		if rt.Pattern == receiptPattern {
			routes = append(routes, rt)
		}
	}

	for i := range routes {
		routes[i].Policy = requireAuthHeaders
	}

	// their policies check the browser's connection, which only the mirror sees
	for _, rt := range httpapi.BuiltinRoutes() {
		if strings.Contains(rt.Pattern, "/v1/session") && !strings.Contains(rt.Pattern, "/oidc") {
			routes = append(routes, rt)
		}
	}

	for i := range routes {
		rt := &routes[i]
		rt.Disabled = false
		rt.AuditBody = nil
		rt.Audit = route.AuditLookup
		switch rt.Pattern {
		case "GET /v1/session":
			rt.Handle = l.handleSession
		case receiptPattern:
			rt.Policy = requireAuthForReceipt
			rt.Handle = l.newRelayHandler(shared.VerifyBodyQuota, api.MaxFileBytes+verify.MaxFormOverheadBytes)
		default:
			rt.Handle = l.newRelayHandler(shared.TokenBodyQuota, route.MaxSmallBodyBytes)
		}
	}

	return routes
}

// receiptPattern is the route on which the check page sends a live code. A mirror signs nothing, so
// it relays an office's request regardless of its content.
const receiptPattern = "POST /v1/verify/receipt"

func requireAuthForReceipt(c *route.Call) error {
	if !api.HasAuthHeaders(c.R) {
		return errCannotSignReceipt
	}

	return nil
}

// newRelayHandler returns a handler that relays a request whose body has at most limit bytes.
func (l *Link) newRelayHandler(quota *route.BodyQuota, limit int64) func(*route.Call) error {
	return func(c *route.Call) error {
		body, err := c.ReadUpload(quota, limit, 1)
		if err != nil {
			return err
		}

		return l.Forward(c, body)
	}
}

// requireAuthHeaders keeps anonymous calls from using up the mirror's rate limit at the node. Only
// the node can authenticate the caller.
func requireAuthHeaders(c *route.Call) error {
	if !api.HasAuthHeaders(c.R) {
		return access.ErrUnknownToken
	}

	return nil
}

// Forward implements verify.Relay.
func (l *Link) Forward(c *route.Call, body []byte) error {
	return l.relay(c, body, func(resp *http.Response) error {
		for _, name := range relayedResponseHeaders {
			if values := resp.Header.Values(name); values != nil {
				c.W.Header()[name] = values
			}
		}

		for _, cookie := range resp.Cookies() {
			cookie.Secure = cookie.Secure || access.IsHTTPS(c.R) // a node on the same machine may see plain HTTP
			http.SetCookie(c.W, cookie)
		}

		c.W.Header().Set("Cache-Control", "no-store")
		c.W.WriteHeader(resp.StatusCode)
		// The client will notice a truncated response.
		_, _ = io.Copy(route.NewProgressWriter(c.W), io.LimitReader(resp.Body, maxRelayedResponseBytes))
		return nil
	})
}

// relay sends the request of c to a node and calls handleResponse with the response. It tries
// another node only if nothing has been sent, or for a GET.
func (l *Link) relay(c *route.Call, body []byte, handleResponse func(*http.Response) error) error {
	c.Audit.SkipOnSuccess() // the node's audit log records the call
	switch {
	case len(l.pool.nodes) == 0:
		return errNoHomeNode
	case c.R.Header.Get(api.LoginHeader) != "":
		return errClientCertificate
	case c.R.Header.Get(access.RelayHeader) != "":
		// A second hop would hide the client from the node's address filter, and could cause a
		// loop.
		return errSecondHop
	}

	ctx, watchdog := api.WatchRequest(c.R.Context(), relayTimeout)
	defer watchdog.Stop()

	r := request{c.R.Method, c.R.URL.RequestURI(), relayedHeader(c.R), body}
	relayErr := errHomeUnreachable
	for node := range l.pool.inPreferredOrder {
		// Stop only now that the loop has advanced, so that the next request prefers this node.
		if relayErr == errHomeUnanswered {
			break
		}

		resp, err := node.send(ctx, r)

		// Extend the deadline, because uploading a file may have used it up.
		_ = http.NewResponseController(c.W).SetWriteDeadline(time.Now().Add(route.WriteTimeout))
		if err == nil {
			defer resp.Body.Close()
			return handleResponse(resp)
		}

		if !errors.Is(err, errUnsent) && r.method != http.MethodGet {
			relayErr = errHomeUnanswered
		}

		if c.R.Context().Err() != nil { // the client has gone, which says nothing about the node
			break
		}
	}

	return relayErr
}

// relayedHeader returns the header for the node. It names the client, so that the node's address
// filter applies to the client as well.
func relayedHeader(r *http.Request) http.Header {
	clientIP, _, _ := net.SplitHostPort(r.RemoteAddr) // the address filter has admitted it
	header := http.Header{access.RelayHeader: {clientIP}, "X-Forwarded-For": {clientIP}}
	for _, name := range relayedRequestHeaders {
		if values := r.Header.Values(name); values != nil {
			header[name] = values
		}
	}

	if cookies := sessionCookies(r); cookies != "" {
		header.Set("Cookie", cookies)
	}

	return header
}

// sessionCookies returns the value of a Cookie header with only the console's sessions. Like a
// node, a mirror ignores them on an insecure connection.
func sessionCookies(r *http.Request) string {
	var cookies []string
	for _, c := range r.Cookies() {
		if strings.HasPrefix(strings.TrimPrefix(c.Name, "__Host-"), "hutong-session-") && access.IsSecureContext(r) {
			cookies = append(cookies, c.String())
		}
	}

	return strings.Join(cookies, "; ")
}

// handleSession reports who is signed in. The node knows the user, but only the mirror knows which
// sign-in methods it offers. Without a cookie no node is asked, so the check page opens just as
// fast when the link is down.
func (l *Link) handleSession(c *route.Call) error {
	var nodeSession api.SessionState
	if sessionCookies(c.R) != "" && len(l.pool.nodes) > 0 {
		err := l.relay(c, nil, func(resp *http.Response) error {
			body, err := io.ReadAll(io.LimitReader(resp.Body, maxCallResponseBytes))
			if err != nil || resp.StatusCode != http.StatusOK ||
				strictjson.UnmarshalResponse(body, &nodeSession) != nil {
				return errHomeUnreachable
			}

			return nil
		})
		if err != nil {
			return err
		}
	}

	return c.WritePrivateJSON(api.SessionState{Secure: access.IsSecureContext(c.R), User: nodeSession.User})
}
