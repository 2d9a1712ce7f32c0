package api

import "time"

// LoginHeader, with the value tlcp, asks the node to authorize a request by the TLCP client
// certificate. Without it the certificate grants nothing, because a browser also presents it for
// pages of other origins. Such pages cannot send the header.
const LoginHeader = "Hutong-Login"

// TokenIgnoredHeader, with the value true, is set in the response to a verification whose access
// token is unknown or is not a requester's. The verdict is the same, but its usage record is anonymous.
const TokenIgnoredHeader = "Hutong-Token-Ignored"

// A Challenge is the first part of the nonce of a signed request. All nodes of the cluster accept
// it for as long as the node that issued it keeps running.
type Challenge struct {
	Challenge string `json:"challenge"`
}

// SessionHeader asks the node to authorize a request by its session cookie. Its value is
// SessionUser.ID. Without it the cookie grants nothing. Pages of other origins cannot send it,
// because the node allows no CORS.
const SessionHeader = "Hutong-Session"

// A SessionState tells a browser who is signed in and how to sign in.
type SessionState struct {
	User   *SessionUser `json:"user,omitzero"` // absent if nobody is signed in
	Secure bool         `json:"secure"`        // whether the connection allows signing in
	OIDC   bool         `json:"oidc"`          // whether the node offers OpenID Connect

	Certificate bool `json:"certificate,omitzero"` // whether the browser has presented a TLCP client certificate
}

// A SessionUser is the person who is signed in.
type SessionUser struct {
	ID          string `json:"id"`   // the value for the header Hutong-Session; not a secret
	Name        string `json:"name"` // a stable name, which appears in logs and approvals
	DisplayName string `json:"displayName"`
	Role        string `json:"role"`               // operator, authority or holders
	Authority   string `json:"authority,omitzero"` // the authority's unified social credit code (统一社会信用代码)
	SecondsLeft int    `json:"secondsLeft"`        // the time until the session ends, unless it is renewed
}

// TLCPIdleTimeout is how long a node with TLCP keeps an idle connection. It is long, because only
// new connections need the key server.
const TLCPIdleTimeout = time.Hour
