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
	// leaderless is how long the cluster may lack a leader before unreachable members are logged,
	// and repeatWarning is the interval after that.
	leaderless    = 5 * time.Second
	repeatWarning = time.Minute
)

// Remedies for unreachable nodes. RemedyDown is for nodes that appear not to run.
const (
	RemedyDown = "start them, and check that no firewall blocks them; if they have new addresses, run `hutong province node move` for each, " +
		"and install all bundles"
	remedyExpired = "a certificate of the cluster has expired, or a clock is wrong: issue new ones with `hutong province key rotate certificates` and install " +
		"each node's bundle; no restart is needed"
	remedyKeys    = "run `hutong doctor` on each node and start the key server that fails; do not restart the nodes"
	remedyMixed   = "restart the remaining nodes with cluster in tlcp.connections"
	remedyRefused = "they are running and reject this node: check whether `hutong status members --node URL` of one of them lists it. A node that was left out of a restore " +
		"cannot return: add a new one with `hutong province node add`"
)

// errRefused is recorded for a node that responds but does not know this one as a member.
var errRefused = errors.New("it rejects this node")

// unreached stores the error of the last handshake with each address.
type unreached struct {
	mu  sync.Mutex
	why map[raft.ServerAddress]error
}

func (s *unreached) record(at raft.ServerAddress, end result, err error) {
	if err == nil && end.Status == statusUnknown {
		err = fmt.Errorf("%w: %s", errRefused, end.Text)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if err == nil {
		delete(s.why, at)
		return
	}

	if s.why == nil {
		s.why = map[raft.ServerAddress]error{}
	}

	s.why[at] = err
}

// An UnreachableMember is a member that could not be reached.
type UnreachableMember struct {
	ID, Remedy string
	Text       string // with address and reason
}

// Unreached returns the members whose last handshake failed, sorted by id.
func (n *Peers) Unreached() []UnreachableMember {
	expired := n.certificateExpired()
	n.unreached.mu.Lock()
	defer n.unreached.mu.Unlock()

	var all []UnreachableMember
	for _, s := range n.Servers() {
		if why := n.unreached.why[s.Address]; why != nil && string(s.ID) != n.cfg.NodeID {
			all = append(all, UnreachableMember{
				string(s.ID),
				remedyFor(why, expired),
				fmt.Sprintf("%s at %s: %v", s.ID, s.Address, why),
			})
		}
	}

	slices.SortFunc(all, func(a, b UnreachableMember) int { return strings.Compare(a.ID, b.ID) })
	return all
}

// remedyFor returns the remedy for a handshake error. expired refers to this node's own certificate.
func remedyFor(why error, expired bool) string {
	var invalid x509.CertificateInvalidError
	var network *net.OpError

	// a TLS alert
	refused := errors.Is(why, errRefused) ||
		errors.Is(why, transport.ErrRejected) ||
		(errors.As(why, &network) && network.Op == "remote error")
	const protocolVersion = tls.AlertError(70) // TLCP's response to TLS; crypto/tls returns it in an unexported type
	switch {
	case errors.Is(why, transport.ErrNoKeys):
		return remedyKeys
	case errors.Is(why, transport.ErrOtherProtocol), network != nil && network.Err.Error() == protocolVersion.Error():
		return remedyMixed
	case errors.As(why, &invalid) && invalid.Reason == x509.Expired, errors.Is(why, transport.ErrExpired),
		refused && expired:
		return remedyExpired
	case refused:
		return remedyRefused
	}

	return RemedyDown
}

// certificateExpired reports whether this node's certificate has expired.
func (n *Peers) certificateExpired() bool {
	if n.cfg.TLCP != nil {
		return time.Now().After(n.cfg.TLCP.Expires())
	}

	if n.cfg.TLS == nil {
		return false
	}

	own, _, err := n.cfg.TLS.Current()
	if err != nil {
		return false // each connection logs this error
	}

	c, err := x509.ParseCertificate(own.Certificate[0])
	return err == nil && time.Now().After(c.NotAfter)
}

// logUnreachable logs the unreachable members while the cluster has no leader. It returns nil when
// ctx is done.
func (n *Peers) logUnreachable(ctx context.Context) error {
	for pause := leaderless; n.core.Supervisor().Sleep(ctx, pause); {
		pause = leaderless
		if leader, _, _ := n.core.Leader(); leader != "" {
			continue
		}

		var texts, advice []string
		for _, m := range n.Unreached() {
			texts = append(texts, m.Text)
			if !slices.Contains(advice, m.Remedy) {
				advice = append(advice, m.Remedy)
			}
		}

		if len(texts) > 0 {
			pause = repeatWarning
			n.cfg.Logger.Warn("the cluster has no leader, and some of its nodes are unreachable",
				"unreached", strings.Join(texts, "; "), "remedy", strings.Join(advice, "; "))
		}
	}

	return nil
}
