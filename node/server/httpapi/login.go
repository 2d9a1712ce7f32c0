package httpapi

import (
	"net/http"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

var (
	errNoCertificate = route.NewProblem(http.StatusUnauthorized, "no-certificate",
		"The connection has no TLCP client certificate", "")
	errMultipleLogins = trust.Refuse(trust.Malformed, "send only one of a token, a session or a certificate")
)

func (h *sessionHandler) handleChallenge(c *route.Call) error {
	return c.WritePrivateJSON(api.Challenge{Challenge: h.challenge})
}

// certificateToBearer turns a signature or a TLCP client certificate into a bearer token, like
// sessionToBearer. It leaves a failure to the guard, so that the route counts and records it like a
// wrong token.
func (h *sessionHandler) certificateToBearer(r *http.Request) *http.Request {
	if h.signatureVerifier == nil || (!api.HasSignature(r) && r.Header.Get(api.LoginHeader) != "tlcp") {
		return r
	}

	r = r.Clone(r.Context())
	certDigest, err := h.authenticateCertificate(r)
	if err != nil {
		return route.WithFailedLogin(r, err, claimedCertDigest(r))
	}

	ticket, err := h.sessions.IssueRequestTicket(certDigest)
	if err != nil {
		return route.WithFailedLogin(r, err, claimedCertDigest(r))
	}

	r.Header.Set("Authorization", "Bearer "+ticket)
	return r
}

// authenticateCertificate returns the digest of a certificate whose key the client has used.
func (h *sessionHandler) authenticateCertificate(r *http.Request) (zero trust.Digest, _ error) {
	fetchSite := r.Header.Get("Sec-Fetch-Site")
	peer := clientCertificate(r)
	switch {
	case r.Header.Get("Authorization") != "":
		return zero, errMultipleLogins
	case api.HasSignature(r):
		return h.signatureVerifier.Verify(r, limit.AddressGroup(r.RemoteAddr))
	case fetchSite != "" && fetchSite != "same-origin":
		return zero, errCrossOrigin
	case peer == nil:
		return zero, errNoCertificate
	}

	return peer.SignCert.Digest(), nil
}

// claimedCertDigest returns the digest of the certificate that r names or presents, or "". It does
// not authenticate the client.
func claimedCertDigest(r *http.Request) string {
	if peer := clientCertificate(r); peer != nil && !api.HasSignature(r) {
		return peer.SignCert.Digest().String()
	}

	return login.ClaimedCertificate(r)
}

// clientCertificate returns nil for a forwarded request, because the certificate is then the proxy's.
func clientCertificate(r *http.Request) *tlcp.Peer {
	if r.Header.Get("X-Forwarded-For") != "" {
		return nil
	}

	state, _ := tlcp.FromContext(r.Context())
	return state.Peer
}
