package members

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/transport"
)

const (
	// noLeaderWarningDelay is how long the cluster may be without a leader before unreachable
	// members are logged, and noLeaderWarningInterval is how often the warning is then repeated.
	noLeaderWarningDelay    = 5 * time.Second
	noLeaderWarningInterval = time.Minute
)

// Remedies for unreachable nodes. RemedyNodesDown is for nodes that appear to be down.
const (
	RemedyNodesDown = "start them, and check that no firewall blocks them; if they have new addresses, run `hutong province node move` for each, " +
		"and install all bundles"
	remedyExpiredCertificate = "a certificate of the cluster has expired, or a clock is wrong: issue new certificates with `hutong province key rotate certificates` and install " +
		"each node's bundle; no restart is needed"
	remedyKeyServer      = "run `hutong doctor` on each node and start whichever key server is down; do not restart the nodes"
	remedyMixedProtocols = "restart the remaining nodes with cluster listed in tlcp.connections"
	remedyRefused        = "they are running but reject this node: run `hutong status members --node URL` against one of them and check whether this node is listed. A node that was left out of a restore " +
		"cannot rejoin: add a new one with `hutong province node add`"
)

// errRefusedByMember is recorded for a node that responds but does not recognize this node as a
// member.
var errRefusedByMember = errors.New("the member rejects this node")

// handshakeErrors stores the error of the last handshake with each address.
type handshakeErrors struct {
	mu        sync.Mutex
	byAddress map[raft.ServerAddress]error
}

func (e *handshakeErrors) record(addr raft.ServerAddress, res handshakeResult, err error) {
	if err == nil && res.Status == statusUnknownNode {
		err = fmt.Errorf("%w: %s", errRefusedByMember, res.Text)
	}

	e.mu.Lock()
	defer e.mu.Unlock()

	if err == nil {
		delete(e.byAddress, addr)
		return
	}

	if e.byAddress == nil {
		e.byAddress = map[raft.ServerAddress]error{}
	}

	e.byAddress[addr] = err
}

// An UnreachableMember is a member that could not be reached.
type UnreachableMember struct {
	ID, Remedy  string
	Description string // includes the address and the reason
}

// UnreachableMembers returns the members whose last handshake failed, sorted by id.
func (n *Network) UnreachableMembers() []UnreachableMember {
	isCertExpired := n.isCertificateExpired()
	n.handshakeErrors.mu.Lock()
	defer n.handshakeErrors.mu.Unlock()

	var members []UnreachableMember
	for _, s := range n.Servers() {
		if err := n.handshakeErrors.byAddress[s.Address]; err != nil && string(s.ID) != n.cfg.NodeID {
			members = append(members, UnreachableMember{
				string(s.ID),
				remedyFor(err, isCertExpired),
				fmt.Sprintf("%s at %s: %v", s.ID, s.Address, err),
			})
		}
	}

	slices.SortFunc(members, func(a, b UnreachableMember) int { return strings.Compare(a.ID, b.ID) })
	return members
}

// remedyFor returns the remedy for a handshake error. isCertExpired refers to this node's own
// certificate.
func remedyFor(err error, isCertExpired bool) string {
	var certErr x509.CertificateInvalidError
	var opErr *net.OpError

	// A "remote error" is a TLS alert.
	isRefused := errors.Is(err, errRefusedByMember) ||
		errors.Is(err, transport.ErrHandshakeRejected) ||
		(errors.As(err, &opErr) && opErr.Op == "remote error")
	// TLCP's response to TLS; crypto/tls returns it in an unexported type.
	const alertProtocolVersion = tls.AlertError(70)
	switch {
	case errors.Is(err, transport.ErrKeysUnavailable):
		return remedyKeyServer
	case errors.Is(err, transport.ErrProtocolMismatch),
		opErr != nil && opErr.Err.Error() == alertProtocolVersion.Error():
		return remedyMixedProtocols
	case errors.As(err, &certErr) && certErr.Reason == x509.Expired, errors.Is(err, transport.ErrCertificateNotInForce),
		isRefused && isCertExpired:
		return remedyExpiredCertificate
	case isRefused:
		return remedyRefused
	}

	return RemedyNodesDown
}

// isCertificateExpired reports whether this node's certificate has expired.
func (n *Network) isCertificateExpired() bool {
	if n.cfg.TLCP != nil {
		return time.Now().After(n.cfg.TLCP.ExpiresAt())
	}

	if n.cfg.TLS == nil {
		return false
	}

	tlsCert, _, err := n.cfg.TLS.Current()
	if err != nil {
		return false // each connection logs this error
	}

	cert, err := x509.ParseCertificate(tlsCert.Certificate[0])
	return err == nil && time.Now().After(cert.NotAfter)
}

// logUnreachable logs the unreachable members while the cluster has no leader. It returns nil when
// ctx is done.
func (n *Network) logUnreachable(ctx context.Context) error {
	for pause := noLeaderWarningDelay; n.replica.Supervisor().Sleep(ctx, pause); {
		pause = noLeaderWarningDelay
		if leaderID, _, _ := n.replica.Leader(); leaderID != "" {
			continue
		}

		var descriptions, remedies []string
		for _, m := range n.UnreachableMembers() {
			descriptions = append(descriptions, m.Description)
			if !slices.Contains(remedies, m.Remedy) {
				remedies = append(remedies, m.Remedy)
			}
		}

		if len(descriptions) > 0 {
			pause = noLeaderWarningInterval
			n.cfg.Logger.Warn("the cluster has no leader, and some of its nodes are unreachable",
				"unreached", strings.Join(descriptions, "; "), "remedy", strings.Join(remedies, "; "))
		}
	}

	return nil
}
