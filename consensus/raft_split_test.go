//go:build integration

package consensus

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// A splitCluster has nodes that refuse the second trust list, as builds with other character tables
// would. Nodes with the same reason decide alike.
type splitCluster struct {
	*cluster
	reasons map[string]trust.RefusalCode // by node; absent: it accepts the list

	mu             sync.Mutex
	publishedHeads map[string]*head.Document // own heads that any node showed to other provinces
}

func startSplitCluster(t *testing.T, nodes int, reasons map[string]trust.RefusalCode) *splitCluster {
	s := &splitCluster{reasons: reasons, publishedHeads: map[string]*head.Document{}}
	s.cluster = startCluster(t, nodes, func(cfg *Config) {
		reason := reasons[cfg.NodeID]
		cfg.CommandFilter = func(command any) error {
			c, publishes := command.(*state.PublishTrustList)
			if !publishes || reason == "" || c.Metadata.Facts.Summary.Number < 2 {
				return nil
			}

			return trust.Refuse(reason, "a character that this build does not know")
		}
	})

	for _, n := range s.nodes {
		s.recordPublishedHeads(n.Registry)
	}

	s.publishInitialLists()
	s.waitForReplication()
	s.waitFor("a head that may leave the cluster", func() bool { return s.lastPublishedSequence() > 0 })
	return s
}

func (s *splitCluster) recordPublishedHeads(r *Registry) {
	go func() {
		for {
			changed := r.Changed()
			tx := r.ReadTx()
			if p := tx.PublishedView().Provinces[local]; p != nil && p.Head != nil {
				s.mu.Lock()
				s.publishedHeads[p.Head.Digest.String()] = p.Head
				s.mu.Unlock()
			}

			tx.Close()
			select {
			case <-changed:
			case <-r.replica.Supervisor().ContextUntilClosed().Done():
				return
			}
		}
	}()
}

// lastPublishedSequence returns the highest sequence that any node showed, and fails the test when
// two heads contradict each other.
func (s *splitCluster) lastPublishedSequence() (last uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, a := range s.publishedHeads {
		last = max(last, a.Sequence)
		for _, b := range s.publishedHeads {
			if why, contradicts := head.Contradicts(a, b); contradicts {
				s.t.Fatalf("the province contradicted itself: %s", why)
			}
		}
	}

	return last
}

// publishDisputedList publishes the second list. The leader may reject it or stop meanwhile.
func (s *splitCluster) publishDisputedList() {
	s.t.Helper()
	second := s.world.Provinces[local].NextList(nil)
	if err := s.leader().PublishTrustList(s.t.Context(), second.Raw); err != nil && !errors.Is(err, ErrStopped) {
		if _, refused := trust.AsRefusal(err); !refused {
			s.t.Fatalf("PublishTrustList() = %v, want the leader's own decision", err)
		}
	}
}

func (s *splitCluster) tryRevokeInBatch(number uint64) error {
	signed := s.world.Provinces[local].SignBatch(number, consensustest.Revocation(fmt.Sprint("split ", number)))
	_, err := s.leader().AppendBatch(s.t.Context(), signed)
	return err
}

// divergedNodeIDs returns the nodes that stopped because they diverged.
func (s *splitCluster) divergedNodeIDs() (ids []string) {
	for _, n := range s.nodes {
		if n.Registry == nil {
			continue
		}

		var stop *StopError
		if err := n.replica.Supervisor().Failure(); errors.As(err, &stop) && stop.Code == ExitDiverged {
			ids = append(ids, n.id)
			if !strings.Contains(err.Error(), "(command PublishTrustList)") {
				s.t.Errorf("%s stopped: %v, want the entry and the command that it decided otherwise", n.id, err)
			}
		} else if err != nil {
			s.t.Errorf("%s stopped: %v", n.id, err)
		}
	}

	return ids
}

// A node that diverges from the majority stops within a minute, names the entry and the command,
// and cannot restart. The others continue, and the province never contradicts itself. The nodes in
// reasons refuse the disputed trust list with that code, and the others accept it.
func TestMinorityStops(t *testing.T) {
	const (
		oneReason   = trust.Malformed
		otherReason = trust.OverClaim
	)
	for _, c := range []struct {
		name    string
		nodes   int
		reasons map[string]trust.RefusalCode
	}{
		{name: "1 of 3", nodes: 3, reasons: map[string]trust.RefusalCode{"n1": oneReason}},
		{name: "another of 3", nodes: 3, reasons: map[string]trust.RefusalCode{"n2": oneReason}},
		{name: "1 of 5", nodes: 5, reasons: map[string]trust.RefusalCode{"n3": oneReason}},
		{
			name:    "2 of 5 alike",
			nodes:   5,
			reasons: map[string]trust.RefusalCode{"n1": oneReason, "n2": oneReason},
		},
		{
			name:    "2 of 5 in two ways",
			nodes:   5,
			reasons: map[string]trust.RefusalCode{"n1": oneReason, "n5": otherReason},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startSplitCluster(t, c.nodes, c.reasons)
				began := time.Now()
				s.publishDisputedList()
				s.waitFor("the minority to stop", func() bool { return len(s.divergedNodeIDs()) == len(c.reasons) })
				if took := time.Since(began); took > time.Minute {
					t.Errorf("the minority stopped after %s, want within a minute", took)
				}

				for _, n := range s.nodes {
					if _, diverges := c.reasons[n.id]; !diverges {
						continue
					}

					s.stop(n)
					if r, err := Open(s.config(n)); err == nil {
						r.Close()
						t.Errorf("%s started again with a state that the others do not have", n.id)
					} else if stop := new(StopError); !errors.As(err, &stop) || stop.Code != ExitDiverged {
						t.Errorf("starting %s again = %v, want exit code %d", n.id, err, ExitDiverged)
					}
				}

				before := s.lastPublishedSequence()
				if err := s.tryRevokeInBatch(1); err != nil {
					t.Errorf("AppendBatch() on the majority = %v", err)
				}

				s.waitFor("the next head", func() bool { return s.lastPublishedSequence() > before })
			})
		})
	}
}

// If nodes apply a command differently and no result has a majority, no node stops. The cluster
// refuses writes and publishes no heads, even after a restart. The nodes in reasons refuse the
// disputed trust list with that code, and the others accept it.
func TestNoMajority(t *testing.T) {
	const (
		oneReason   = trust.Malformed
		otherReason = trust.OverClaim
	)
	for _, c := range []struct {
		name    string
		nodes   int
		reasons map[string]trust.RefusalCode
	}{
		{name: "1 to 1", nodes: 2, reasons: map[string]trust.RefusalCode{"n2": oneReason}},
		{name: "2 to 2", nodes: 4, reasons: map[string]trust.RefusalCode{"n1": oneReason, "n2": oneReason}},
		{
			name:    "2 to 2 to 1",
			nodes:   5,
			reasons: map[string]trust.RefusalCode{"n1": oneReason, "n2": oneReason, "n3": otherReason},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startSplitCluster(t, c.nodes, c.reasons)
				before := s.lastPublishedSequence()
				s.publishDisputedList()
				allNodesReportSplit := func() bool {
					return !slices.ContainsFunc(s.nodes, func(n *node) bool { return n.View().SplitReason == "" })
				}

				s.waitFor("every node to know of the split", allNodesReportSplit)
				if ids := s.divergedNodeIDs(); len(ids) > 0 {
					t.Errorf("%v stopped, want that nobody does without a majority", ids)
				}

				if text := s.nodes[0].View().SplitReason; !strings.Contains(text, "(command PublishTrustList)") {
					t.Errorf("the split is told as %q, want the entry and the command", text)
				}

				refusal, _ := trust.AsRefusal(s.tryRevokeInBatch(1))
				if refusal == nil || refusal.Code != trust.NotReady {
					t.Errorf("AppendBatch() in a split cluster = %v, want %s", refusal, trust.NotReady)
				}

				n := s.nodes[1]
				s.stop(n)
				s.start(n)
				s.recordPublishedHeads(n.Registry)
				s.waitFor("the restarted node to know of the split", allNodesReportSplit)
				time.Sleep(10 * time.Minute) // heads would be due again and again
				if last := s.lastPublishedSequence(); last != before {
					t.Errorf("head %d left a cluster whose nodes disagree, the last one before was %d", last, before)
				}
			})
		})
	}
}

// A diverged node copies the majority's state and participates again, even if the others no longer
// have the digest of its last entry. Node n1 diverges by refusing a trust list that the others
// accept.
func TestResync(t *testing.T) {
	for name, digestsPruned := range map[string]bool{"at once": false, "days later": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startSplitCluster(t, 3, map[string]trust.RefusalCode{"n1": trust.Malformed})
				s.publishDisputedList()
				s.waitFor("the minority to stop", func() bool { return len(s.divergedNodeIDs()) == 1 })
				n := s.nodes[0]
				stoppedIndex := n.replica.StateSource().View().AppliedIndex
				s.stop(n)
				for _, other := range s.nodes[1:] {
					if !digestsPruned {
						break
					}

					b := other.replica.Store().NewBulkBatch()
					b.DeleteRange(store.EntryDigestKey(0), store.EntryDigestKey(stoppedIndex+1))
					if err := b.Commit(); err != nil {
						t.Fatal(err)
					}
				}

				if err := s.tryRevokeInBatch(1); err != nil {
					t.Fatal(err)
				}

				s.waitForReplication()
				delete(s.reasons, n.id) // the right version is installed
				_, n.transport = raft.NewInmemTransport(n.address())
				s.reachable.Store(n.id, &Registry{replica: replica.New(Config{})}) // it calls but does not serve
				result, err := repair.Resync(t.Context(), s.config(n), "", nil)
				if err != nil {
					t.Fatalf("Resync() = %v, want nil", err)
				}

				if result.From == "" {
					t.Fatal("Resync().From is empty, want the ID of another node")
				}

				if result.Entry <= stoppedIndex {
					t.Fatalf("Resync().Entry = %v, want more than %v", result.Entry, stoppedIndex)
				}

				s.start(n)
				s.waitForReplication()
				got := n.View().Provinces[local]
				if got.List.Number != 2 {
					t.Errorf("after the resync: trust list number = %d, want 2", got.List.Number)
				}

				if got.Log.Size != 1 {
					t.Errorf("after the resync: log size = %d, want 1", got.Log.Size)
				}

				s.assertStatesEqual()
			})
		})
	}
}
