//go:build integration

package consensus

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/trust"
)

// registriesByID are the registries of one process.
type registriesByID map[string]*Registry

// runningNodes tracks the running registries of a test.
type runningNodes struct {
	mu    sync.Mutex
	nodes registriesByID // the writer may read it without mu
}

func (b *runningNodes) add(id string, r *Registry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.nodes[id] = r
}

func (b *runningNodes) remove(id string) *Registry {
	b.mu.Lock()
	defer b.mu.Unlock()

	r := b.nodes[id]
	delete(b.nodes, id)
	return r
}

// retryWrite retries an idempotent write until its outcome is known, because a busy machine can cause
// elections at any time.
func retryWrite(ctx context.Context, do func() error) error {
	for {
		err := do()
		if !errors.Is(err, ErrUnknownOutcome) && !errors.Is(err, ErrNoLeader) && !errors.Is(err, ErrBusy) {
			return err
		}

		select {
		case <-time.After(5 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

// On real disks and ports, the cluster survives the loss of its leader, which catches up after a
// restart.
func TestThreeNodesOverTCP(t *testing.T) {
	w := consensustest.NewWorld()
	configs, started := openThreeTCPNodes(t, w)
	nodes := started.nodes
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	var running sync.WaitGroup
	run := func(r *Registry) { running.Go(func() { r.Run(ctx) }) }
	for _, r := range nodes {
		run(r)
	}

	leader := waitForLeaderID(t, ctx, nodes)
	acceptLists := func() error { return nodes[leader].AcceptNationalLists(ctx, w.RawNationalLists()) }
	if err := retryWrite(ctx, acceptLists); err != nil {
		t.Fatal(err)
	}

	list := w.Provinces[local].NextList(nil).Raw
	if err := retryWrite(ctx, func() error { return nodes[leader].PublishTrustList(ctx, list) }); err != nil {
		t.Fatal(err)
	}

	for number := range uint64(6) {
		if number == 3 {
			if err := nodes[leader].Close(); err != nil {
				t.Fatal(err)
			}

			started.remove(leader)
		}

		for id, r := range nodes { // any node
			batch := w.Provinces[local].SignBatch(number+1, consensustest.Revocation(string('a'+rune(number))))
			err := retryWrite(ctx, func() error {
				_, err := r.AppendBatch(ctx, batch)
				return err
			})
			if err != nil {
				t.Fatalf("batch %d through %s: %v", number+1, id, err)
			}

			break
		}
	}

	r, err := Open(configs[leader])
	if err != nil {
		t.Fatal(err)
	}

	started.add(leader, r)
	run(r)
	newest := nodes[waitForLeaderID(t, ctx, nodes)].ReadTx()
	defer newest.Close()

	if err := r.WaitApplied(ctx, newest.View.AppliedIndex); err != nil {
		t.Fatal(err)
	}

	tx := r.ReadTx()
	defer tx.Close()

	if got := tx.View.Provinces[local].Log.Size; got != 6 {
		t.Errorf("log size on the node that came back = %d, want 6", got)
	}

	for _, r := range nodes {
		if err := r.Close(); err != nil && !errors.Is(err, ErrClosed) {
			t.Error(err)
		}
	}

	running.Wait()
}

func openThreeTCPNodes(t testing.TB, w *consensustest.World) (map[string]Config, *runningNodes) {
	t.Helper()
	configs := map[string]Config{}
	started := &runningNodes{nodes: registriesByID{}}
	var members []Member
	for _, id := range []string{"n1", "n2", "n3"} {
		members = append(members, Member{ID: id, Address: freeports.Address()})
	}

	for _, m := range members {
		cfg := newDiskConfig(t, w, filepath.Join(t.TempDir(), "node"))
		cfg.NodeID = m.ID
		cfg.BindAddr = m.Address
		cfg.Members = members
		cfg.OperatorKey = w.Provinces[local].OperatorKey()
		cfg.HeartbeatTimeout = 150 * time.Millisecond
		configs[m.ID] = cfg
		r, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}

		started.add(m.ID, r)
	}

	return configs, started
}

func waitForLeaderID(t testing.TB, ctx context.Context, nodes registriesByID) string {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()

	for {
		for id, r := range nodes {
			if _, _, self := r.Leader(); self {
				return id
			}
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatal("no leader")
		}
	}
}

// Three nodes with mutual TLS elect a leader and replicate a write.
func TestThreeNodesOverTLS(t *testing.T) {
	w := consensustest.NewWorld()
	ca := consensustest.NewCA()
	started := &runningNodes{nodes: registriesByID{}}
	nodes := started.nodes
	var members []Member
	for _, id := range []string{"n1", "n2", "n3"} {
		members = append(members, Member{ID: id, Address: freeports.Address()})
	}

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	var running sync.WaitGroup
	for _, m := range members {
		cfg := newDiskConfig(t, w, filepath.Join(t.TempDir(), "node"))
		cfg.NodeID = m.ID
		cfg.BindAddr = m.Address
		cfg.Members = members
		cfg.HeartbeatTimeout = 150 * time.Millisecond
		cfg.TLS = ca.Issue(transport.NodeURI(local, m.ID), nil)
		cfg.ClusterNonce = trust.Digest{5}
		r, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}

		started.add(m.ID, r)
	}

	for _, r := range nodes {
		running.Go(func() { r.Run(ctx) })
	}

	leader := waitForLeaderID(t, ctx, nodes)
	acceptLists := func() error { return nodes[leader].AcceptNationalLists(ctx, w.RawNationalLists()) }
	if err := retryWrite(ctx, acceptLists); err != nil {
		t.Fatal(err)
	}

	tx := nodes[leader].ReadTx()
	applied := tx.View.AppliedIndex
	tx.Close()
	for id, r := range nodes {
		if err := r.WaitApplied(ctx, applied); err != nil {
			t.Errorf("%s did not get what was written: %v", id, err)
		}
	}

	for _, r := range nodes {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}

	running.Wait()
}
