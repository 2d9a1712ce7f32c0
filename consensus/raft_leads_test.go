package consensus

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/leader"
)

// messages notes the messages that were logged.
type messages struct {
	slog.Handler
	mu   sync.Mutex
	seen []string
}

func newMessages() *messages { return &messages{Handler: slog.DiscardHandler} }

// Enabled implements slog.Handler.
func (m *messages) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements slog.Handler.
func (m *messages) Handle(_ context.Context, r slog.Record) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.seen = append(m.seen, r.Message)
	return nil
}

func (m *messages) count(text string) int {
	m.mu.Lock()
	defer m.mu.Unlock()

	n := 0
	for _, s := range m.seen {
		if strings.Contains(s, text) {
			n++
		}
	}

	return n
}

// A leader whose barrier fails retries every second, because no election would prompt it.
func TestLeaderTriesAgain(t *testing.T) {
	for _, tries := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d failures", tries), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := newMessages()
				c := startCluster(t, 1, func(cfg *Config) { cfg.Logger = slog.New(log) })
				m := c.nodes[0]
				m.stop() // before the first election
				<-m.ran
				var allowed atomic.Bool
				m.leader.Barrier = func(ctx context.Context) error {
					if !allowed.Load() { // as if Raft's queue were full
						return ErrBusy
					}

					return m.replica.Barrier(ctx)
				}

				m.run()
				c.eventually("failures to lead",
					func() bool { return log.count("the leader loop ended early") == tries })
				if m.leader.Proposer.IsReady() {
					t.Error("the leader settled without a barrier")
				}

				allowed.Store(true)
				begin := time.Now()
				c.eventually("a leader that leads", func() bool { return m.leader.Proposer.IsReady() })
				if took := time.Since(begin); took > leader.RetryInterval+100*time.Millisecond {
					t.Errorf("it led %s after it could, want within %s", took, leader.RetryInterval)
				}

				c.begin()
				c.eventually("a head", func() bool { return m.View().Provinces[own].Head != nil })
				if got := log.count("the leader loop ended early"); got != tries {
					t.Errorf("it failed to lead %d times, want %d", got, tries)
				}
			})
		})
	}
}

// IsLeaderAfter returns false on a follower, after cancellation and after Close.
func TestLeadsAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		first := c.leader()
		for _, m := range c.nodes {
			begin := time.Now()
			if got := m.replica.IsLeaderAfter(t.Context(), leader.RetryInterval); got != (m == first) {
				t.Errorf("leadsAfter() on %s = %v, want %v", m.id, got, m == first)
			}

			if took := time.Since(begin); took != leader.RetryInterval {
				t.Errorf("leadsAfter() took %s, want %s", took, leader.RetryInterval)
			}
		}

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if first.replica.IsLeaderAfter(ctx, time.Hour) {
			t.Error("leadsAfter(a context that ended) = true")
		}

		waited := make(chan bool)
		r := first.Registry
		go func() { waited <- r.replica.IsLeaderAfter(t.Context(), time.Hour) }()
		synctest.Wait()
		c.stop(first)
		if <-waited {
			t.Error("leadsAfter() on a node that was closed = true")
		}
	})
}
