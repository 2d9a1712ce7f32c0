package doctor

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http/httptrace"
	"slices"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/tasks"
	"github.com/hutong-project/hutong/trust"
)

// traceServedCertificate returns a context whose requests store the lifetime of the server's certificate
// in served. Behind a proxy, the node does not know that certificate.
func traceServedCertificate(ctx context.Context, served *atomic.Pointer[expiry.Deadline]) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { served.Store(peerLifetime(info.Conn)) },
	})
}

// peerLifetime returns the lifetime of the peer's certificate, or nil if conn is not encrypted.
func peerLifetime(conn net.Conn) *expiry.Deadline {
	switch conn := conn.(type) {
	case *tls.Conn:
		if chain := conn.ConnectionState().PeerCertificates; len(chain) > 0 {
			leaf := chain[0]
			return &expiry.Deadline{NotBefore: trust.TimeOf(leaf.NotBefore), ExpiresAt: trust.TimeOf(leaf.NotAfter)}
		}

	case *tlcp.Conn:
		if peer := conn.State().Peer; peer != nil {
			return &expiry.Deadline{NotBefore: peer.SignCert.NotBefore, ExpiresAt: peer.SignCert.NotAfter}
		}
	}

	return nil
}

// checkServedCertificate reports a certificate that expires soon, unless it is among the node's own
// deadlines. served may be nil.
func (r *Report) checkServedCertificate(served *expiry.Deadline, nodeDeadlines []api.DeadlineState, now trust.Time) {
	isSameCertificate := func(d api.DeadlineState) bool {
		kind := expiry.Kind(d.What)
		return d.Until == served.ExpiresAt && (kind == expiry.KindAPICertificate || kind == expiry.KindTLCPCertificate)
	}
	if served == nil || slices.ContainsFunc(nodeDeadlines, isSameCertificate) {
		return
	}

	var level tasks.Level
	switch urgency := expiry.Level(served.ExpiresAt, now); {
	case urgency == api.LevelUrgent && served.NeedsRenewal(now): // a short lifetime alone is not a problem
		level = tasks.LevelProblem
	case urgency != api.LevelNotice:
		level = tasks.LevelWarning
	case served.NeedsRenewal(now):
		level = tasks.LevelRoutine
	default:
		return
	}

	r.Findings = append(r.Findings, Finding{
		Level: level,
		Check: "served-certificate",
		Symptom: fmt.Sprintf("the certificate that this address serves is not the node's own, and expires at %s",
			served.ExpiresAt),
		Consequence: "Once the certificate expires, connections to this server fail.",
		Until:       served.ExpiresAt,
		Who:         tasks.WhoAdministrator,
		Remedy:      "Renew the certificate of the proxy or load balancer, and reload it. The console does not watch this certificate.",
	})
}
