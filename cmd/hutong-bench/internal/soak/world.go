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
	clock       clock
	protector   keyfile.Protector
	coordinator *founding.Coordinator
	members     []*member // the nodes of the first never restart, so a leak accumulates there
	report      *Report
	plan        []project
	due         map[item]int // working days since a node announced the item
	fault       *fault       // nil if there is none
	faults      int

	// A verification holds mu for reading, so its right verdict cannot change while it runs.
	mu    sync.RWMutex
	today int
	pool  []*held
}

// A member is a province.
type member struct {
	*founding.Province
	servers   []*server
	authority *authority.Authority
	forger    *authority.Authority // has the same name and other keys
	issuers   int                  // number of anchors so far
	token     string               // of the authority
	operator  string               // token
	cookies   []*http.Cookie       // of the last console session
	backup    []byte               // the last one
	written   uint64               // Raft index of the last receipt
	suspended []*held

	// Guarded by world.mu.
	lostOn     int  // the day on which all its nodes were lost, until it is back; else 0
	recovering bool // its data may or may not be usable
}

func (w *world) now() trust.Time { return trust.TimeOf(w.clock.now()) }

// change runs f between verifications.
func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// awake returns the nodes that can respond.
func (m *member) awake() []*server {
	return slices.DeleteFunc(slices.Clone(m.servers), func(s *server) bool { return !s.IsRunning() || s.frozen })
}

// cluster returns those nodes as a cluster. A search for the leader would wait for a frozen node.
func (m *member) cluster() *localnet.Cluster {
	c := &localnet.Cluster{Province: m.Code}
	for _, s := range m.awake() {
		c.Nodes = append(c.Nodes, s.Node)
	}

	return c
}

// up returns the provinces that have such nodes.
func (w *world) up() []*member {
	return slices.DeleteFunc(slices.Clone(w.members), func(m *member) bool { return len(m.awake()) == 0 })
}

func (w *world) servers() (all []*server) {
	for _, m := range w.members {
		all = append(all, m.servers...)
	}

	return all
}

// withdraw takes the load off a node, as a load balancer would. settle gives it back.
func (w *world) withdraw(s *server) { w.change(func() { s.serving = false }) }

func (w *world) close() error {
	return localnet.Parallel(w.servers(), func(s *server) error { return errors.Join(s.thaw(), s.Stop()) })
}

// retry repeats try until it succeeds. It fails if a node exits.
func (w *world) retry(ctx context.Context, what string, try func(context.Context) error) error {
	var nodes []*localnet.Node
	for _, s := range w.servers() {
		nodes = append(nodes, s.Node)
	}

	return localnet.Retry(ctx, what, waitTimeout, func(ctx context.Context) error {
		err := try(ctx)
		if err != nil {
			_ = delay.Sleep(ctx, 40*time.Millisecond) // leaves the processor to the nodes
		}

		return err
	}, nodes...)
}

// settle waits until all nodes that are awake are ready and have the same data, with a head of
// today from each running province.
func (w *world) settle(ctx context.Context) error {
	var all []*server
	for _, m := range w.up() {
		all = append(all, m.awake()...)
	}

	err := w.retry(ctx, "all nodes to agree", func(ctx context.Context) (err error) {
		for _, s := range all {
			if s.state, err = s.Client.Node(ctx); err != nil {
				return err
			}

			if err := w.current(s, all[0]); err != nil {
				return fmt.Errorf("node %s: %w", s.Name, err)
			}
		}

		return localnet.Parallel(all, func(s *server) error { return s.CheckReady(ctx) })
	})
	if err != nil {
		return err
	}

	w.change(func() {
		for _, s := range all {
			s.serving = true
		}
	})

	return nil
}

// current returns an error unless s has all that was published, and the same logs as other.
func (w *world) current(s, other *server) error {
	if n := s.state.National; n == nil || n.Digest != w.coordinator.LastPublished().Digest {
		return errors.New("it lacks the national list")
	}

	for _, m := range w.up() {
		p := s.province(m.Code)
		if (p.Local && s.state.Applied < m.written) ||
			p.TrustListDigest != m.TrustList.LastPublished().Digest ||
			p.Issued < w.now().Add(-day/2) ||
			p.Freshness != "fresh" ||
			p.Log.Root != other.province(m.Code).Log.Root {
			return fmt.Errorf("it is behind, or %s is: %+v", other.Name, p)
		}
	}

	return nil
}
