package peers

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// leaderless is how long a cluster may look for its leader before the log says who does not answer, and how often it is
	// repeated.
	leaderless    = 5 * time.Second
	repeatWarning = time.Minute
)

// What helps when a node cannot be reached. RemedyAway is for nodes that do not run, as far as this one can tell.
const (
	RemedyDown = "start them, and see that no firewall is between them; where they have new addresses, write these into cluster.members of every node " +
		"and start the nodes again"
	remedyExpired = "a certificate of the cluster has ended, or a clock is wrong: make new ones with `hutong province renew --dir DIR` and copy each node's " +
		"cluster.pem to it; no start is needed"
	remedyRefused = "they run and turn this node away: see whether it is in `hutong cluster members --node URL` of one of them. One that was left out of a restore " +
		"does not come back: add a new one with `hutong province add-node`"
)

// errRefused is noted for a node that answers, and does not count this one as a member.
var errRefused = errors.New("it turns this node away")

// unreached is who could not be reached, and why.
type unreached struct {
	mu  sync.Mutex
	why map[raft.ServerAddress]error
}

// reached notes how an attempt to greet the node at an address ended.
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

// An Absence is a member that could not be reached.
type Absence struct {
	ID, Remedy string
	Text       string // with address and reason
}

// Unreached returns the members that could not be reached when they were last greeted, in the order of their ids.
func (n *Node) Unreached() []Absence {
	ended := n.certificateExpired()
	n.unreached.mu.Lock()
	defer n.unreached.mu.Unlock()
	var all []Absence
	for _, s := range n.Servers() {
		if why := n.unreached.why[s.Address]; why != nil && string(s.ID) != n.cfg.NodeID {
			all = append(all, Absence{string(s.ID), remedyFor(why, ended), fmt.Sprintf("%s at %s: %v", s.ID, s.Address, why)})
		}
	}
	slices.SortFunc(all, func(a, b Absence) int { return strings.Compare(a.ID, b.ID) })
	return all
}

// remedyFor returns what helps against the error of a greeting. ended: this node's own certificate is no longer good.
func remedyFor(why error, ended bool) string {
	var invalid x509.CertificateInvalidError
	var network *net.OpError
	refused := errors.Is(why, errRefused) || errors.As(why, &network) && network.Op == "remote error" // an alert of TLS
	switch {
	case errors.As(why, &invalid) && invalid.Reason == x509.Expired, refused && ended:
		return remedyExpired
	case refused:
		return remedyRefused
	}
	return RemedyDown
}

// certificateEnded reports whether the certificate that this node shows to the others is no longer good.
func (n *Node) certificateExpired() bool {
	if n.cfg.TLS == nil {
		return false
	}
	own, _, err := n.cfg.TLS.Current()
	if err != nil {
		return false // the log says so with each connection
	}
	c, err := x509.ParseCertificate(own.Certificate[0])
	return err == nil && time.Now().After(c.NotAfter)
}

// logUnreachable logs the unreachable members while the cluster has no leader. It returns nil when ctx is done.
func (n *Node) logUnreachable(ctx context.Context) error {
	for pause := leaderless; n.life.Sleep(ctx, pause); {
		pause = leaderless
		if leader, _, _ := n.raft.Leader(); leader != "" {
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
			n.cfg.Logger.Warn("the cluster has no leader, and some of its nodes are unreachable", "unreached", strings.Join(texts, "; "), "remedy", strings.Join(advice, "; "))
		}
	}
	return nil
}
