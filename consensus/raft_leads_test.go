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

// A logRecorder is a slog.Handler that records the messages.
type logRecorder struct {
	slog.Handler
	mu       sync.Mutex
	messages []string
}

func newLogRecorder() *logRecorder { return &logRecorder{Handler: slog.DiscardHandler} }

// Enabled implements slog.Handler.
func (m *logRecorder) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements slog.Handler.
func (m *logRecorder) Handle(_ context.Context, r slog.Record) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.messages = append(m.messages, r.Message)
	return nil
}

func (m *logRecorder) count(text string) int {
	m.mu.Lock()
	defer m.mu.Unlock()

	n := 0
	for _, s := range m.messages {
		if strings.Contains(s, text) {
			n++
		}
	}

	return n
}

// A leader whose barrier fails retries every second, because no election would prompt it.
func TestLeaderTriesAgain(t *testing.T) {
	for _, failures := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d failures", failures), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := newLogRecorder()
				c := startCluster(t, 1, func(cfg *Config) { cfg.Logger = slog.New(log) })
				m := c.nodes[0]
				m.cancelRun() // before the first election
				<-m.runErr
				var allowed atomic.Bool
				m.leader.Barrier = func(ctx context.Context) error {
					if !allowed.Load() { // as if Raft's queue were full
						return ErrBusy
					}

					return m.replica.Barrier(ctx)
				}

				m.startRun()
				c.waitFor("failures to lead",
					func() bool { return log.count("the leader loop ended early") == failures })
				if m.leader.Proposer.IsReady() {
					t.Error("the leader settled without a barrier")
				}

				allowed.Store(true)
				start := time.Now()
				c.waitFor("the leader to be ready", func() bool { return m.leader.Proposer.IsReady() })
				if took := time.Since(start); took > leader.RetryInterval+100*time.Millisecond {
					t.Errorf("it led %s after it could, want within %s", took, leader.RetryInterval)
				}

				c.publishInitialLists()
				c.waitFor("a head", func() bool { return m.View().Provinces[local].Head != nil })
				if got := log.count("the leader loop ended early"); got != failures {
					t.Errorf("it failed to lead %d times, want %d", got, failures)
				}
			})
		})
	}
}

// IsLeaderAfter returns false on a follower, after cancellation and after Close.
func TestIsLeaderAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		first := c.leader()
		for _, m := range c.nodes {
			start := time.Now()
			if got := m.replica.IsLeaderAfter(t.Context(), leader.RetryInterval); got != (m == first) {
				t.Errorf("IsLeaderAfter() on %s = %v, want %v", m.id, got, m == first)
			}

			if took := time.Since(start); took != leader.RetryInterval {
				t.Errorf("IsLeaderAfter() took %s, want %s", took, leader.RetryInterval)
			}
		}

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if first.replica.IsLeaderAfter(ctx, time.Hour) {
			t.Error("IsLeaderAfter(a context that ended) = true")
		}

		waited := make(chan bool)
		r := first.Registry
		go func() { waited <- r.replica.IsLeaderAfter(t.Context(), time.Hour) }()
		synctest.Wait()
		c.stop(first)
		if <-waited {
			t.Error("IsLeaderAfter() on a node that was closed = true")
		}
	})
}
