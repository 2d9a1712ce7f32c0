package soak

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
)

// waitTimeout bounds each wait, in real time.
const waitTimeout = 2 * time.Minute

// A world is the federation and what the soak knows to be true of it.
type world struct {
	Options
	clock         simulatedClock
	protector     keyfile.Protector
	coordinator   *founding.Coordinator
	members       []*member // the nodes of the first member never restart, so a leak accumulates there
	report        *Report
	plannedEvents []plannedEvent
	daysDue       map[expiringItem]int // working days since a node announced the item
	activeFault   *fault               // nil if there is none
	faultCount    int

	// A verification holds mu for reading, so the correct verdict cannot change while it runs.
	mu          sync.RWMutex
	today       int
	credentials []*trackedCredential
}

// A member is a province.
type member struct {
	*founding.Province
	servers              []*server
	authority            *authority.Authority
	forger               *authority.Authority // has the same name as authority, but different keys
	issuerCount          int                  // number of anchors so far
	authorityToken       string
	operatorToken        string
	cookies              []*http.Cookie // of the last console session
	lastBackup           []byte
	lastReceiptIndex     uint64 // Raft index of the last receipt
	suspendedCredentials []*trackedCredential

	// Guarded by world.mu.
	lostOnDay    int  // the day on which all nodes were lost; 0 before the loss and after the recovery
	isRecovering bool // the province's data may or may not be usable
}

func (w *world) now() trust.Time { return trust.TimeOf(w.clock.now()) }

// withLock runs f with mu locked, and therefore between verifications.
func (w *world) withLock(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// liveServers returns the nodes that can respond.
func (m *member) liveServers() []*server {
	return slices.DeleteFunc(slices.Clone(m.servers), func(s *server) bool { return !s.IsRunning() || s.isFrozen })
}

// cluster returns the live nodes as a cluster. It omits frozen nodes, because a search for the
// leader would wait for them.
func (m *member) cluster() *localnet.Cluster {
	c := &localnet.Cluster{Province: m.Code}
	for _, s := range m.liveServers() {
		c.Nodes = append(c.Nodes, s.Node)
	}

	return c
}

// liveMembers returns the provinces that have at least one live node.
func (w *world) liveMembers() []*member {
	return slices.DeleteFunc(slices.Clone(w.members), func(m *member) bool { return len(m.liveServers()) == 0 })
}

func (w *world) servers() (servers []*server) {
	for _, m := range w.members {
		servers = append(servers, m.servers...)
	}

	return servers
}

// drain takes the load off a node, as a load balancer would. waitForAgreement puts the node back
// into service.
func (w *world) drain(s *server) { w.withLock(func() { s.isServing = false }) }

func (w *world) close() error {
	return localnet.Parallel(w.servers(), func(s *server) error { return errors.Join(s.unfreeze(), s.Stop()) })
}

// retry repeats try until it succeeds. It fails if a node exits.
func (w *world) retry(ctx context.Context, description string, try func(context.Context) error) error {
	var nodes []*localnet.Node
	for _, s := range w.servers() {
		nodes = append(nodes, s.Node)
	}

	return localnet.Retry(ctx, description, waitTimeout, func(ctx context.Context) error {
		err := try(ctx)
		if err != nil {
			_ = delay.Sleep(ctx, 40*time.Millisecond) // leaves the processor to the nodes
		}

		return err
	}, nodes...)
}

// waitForAgreement waits until all live nodes are ready and have the same data, with a head of
// today from each running province.
func (w *world) waitForAgreement(ctx context.Context) error {
	var servers []*server
	for _, m := range w.liveMembers() {
		servers = append(servers, m.liveServers()...)
	}

	err := w.retry(ctx, "all nodes to agree", func(ctx context.Context) (err error) {
		for _, s := range servers {
			if s.state, err = s.Client.Node(ctx); err != nil {
				return err
			}

			if err := w.checkUpToDate(s, servers[0]); err != nil {
				return fmt.Errorf("node %s: %w", s.Name, err)
			}
		}

		return localnet.Parallel(servers, func(s *server) error { return s.CheckReady(ctx) })
	})
	if err != nil {
		return err
	}

	w.withLock(func() {
		for _, s := range servers {
			s.isServing = true
		}
	})

	return nil
}

// checkUpToDate returns an error unless s has everything that was published, and the same logs as
// reference.
func (w *world) checkUpToDate(s, reference *server) error {
	if n := s.state.National; n == nil || n.Digest != w.coordinator.LastPublished().Digest {
		return errors.New("the latest national list is missing")
	}

	for _, m := range w.liveMembers() {
		p := s.provinceState(m.Code)
		isMissingWrites := p.Local && s.state.Applied < m.lastReceiptIndex
		if isMissingWrites || p.TrustListDigest != m.TrustList.LastPublished().Digest ||
			p.Issued < w.now().Add(-day/2) || p.Freshness != "fresh" ||
			p.Log.Root != reference.provinceState(m.Code).Log.Root {
			return fmt.Errorf("either this node or %s is behind: %+v", reference.Name, p)
		}
	}

	return nil
}
