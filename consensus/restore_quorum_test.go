//go:build integration

package consensus

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// newStoppedClusterWithThreeBatches runs three nodes, appends three batches and stops the nodes. It
// also returns the configuration of n3, which the tests treat as the survivor.
func newStoppedClusterWithThreeBatches(t *testing.T) (*tcpCluster, Config) {
	t.Helper()
	c := newTCPCluster(t, "n1", "n2", "n3")
	c.start("n1", "n2", "n3")
	c.publishInitialLists()
	for number := range uint64(3) {
		c.appendBatch(number+1, consensustest.Revocation(string('a'+rune(number))))
	}

	c.waitFor("n3 holds all batches", func() bool { return c.logSize("n3") == 3 })
	for _, id := range []string{"n1", "n2", "n3"} {
		c.stop(id)
	}

	return c, c.configs["n3"]
}

func (c *tcpCluster) view(id string) *registry.View {
	tx := c.nodes[id].ReadTx()
	defer tx.Close()
	return tx.View
}

func (c *tcpCluster) logSize(id string) uint64 {
	if p := c.view(id).Provinces[local]; p != nil {
		return p.Log.Size
	}

	return 0
}

// The last of three nodes becomes a recovering cluster of one, keeps its data and accepts new
// nodes. The lost nodes learn that they were removed.
func TestRecoverFromLostQuorum(t *testing.T) {
	// cfg is the configuration of the survivor, n3.
	c, cfg := newStoppedClusterWithThreeBatches(t)
	found, err := repair.Inspect(cfg)
	if err != nil {
		t.Fatalf("Inspect() = %v, want nil", err)
	}

	if found.LastIndex == 0 {
		t.Fatal("LastIndex = 0, want more")
	}

	if found.LastTerm == 0 {
		t.Fatal("LastTerm = 0, want more")
	}

	if len(found.Members) != 3 {
		t.Fatalf("number of members = %d, want 3", len(found.Members))
	}

	if !found.Members[0].Voter {
		t.Fatal("Members[0].Voter = false, want true")
	}

	_, err = repair.Recover(c.ctx, cfg, repair.RecoverOptions{LostIDs: []string{"n1", "n2"}, NoOtherProvince: true})
	if err != nil {
		t.Fatalf("Recover() = %v", err)
	}

	if _, err := os.Stat(cfg.Dir + ".before-recover"); err != nil {
		t.Errorf("the directory from before is not kept: %v", err)
	}

	c.start("n3")
	v := c.view("n3")
	if v.Recovery == nil {
		t.Fatal("Recovery is nil")
	}

	if want := "n1, n2"; !strings.Contains(v.Recovery.Reason, want) {
		t.Errorf("Recovery.Reason = %q, want it to contain %q", v.Recovery.Reason, want)
	}

	if !v.Recovery.NoOtherProvince {
		t.Error("Recovery.NoOtherProvince = false, want true")
	}

	c.waitFor("n3 has recovered", func() bool { return c.view("n3").Recovery == nil })
	if got := c.logSize("n3"); got != 3 {
		t.Errorf("log size after the recovery = %d, want 3", got)
	}

	c.appendBatch(4, consensustest.Revocation("d"))
	c.start("n1")
	c.waitForIsolation("n1", "n1 was removed") // by one of the three that it knows
	c.stop("n1")

	m := Member{ID: "n4", Address: freeports.Address()}
	c.configure(m, append([]Member{m}, cfg.Members...))
	joining := c.configs["n4"]
	joining.Bootstrap = false
	c.configs["n4"] = joining
	c.waitFor("a token is made", func() bool {
		return c.leader().Cluster().AddJoinToken(c.ctx, trust.Digest{1}, c.leader().cfg.Now().Add(time.Hour)) == nil
	})

	request := JoiningMember{ID: m.ID, Address: m.Address}
	c.waitFor("n4 is let in", func() bool { return c.leader().Cluster().Join(c.ctx, trust.Digest{1}, request) == nil })
	c.start("n4")
	c.waitFor("n4 holds all batches", func() bool { return c.nodes["n4"].HasCaughtUp() && c.logSize("n4") == 4 })
	c.waitFor("n4 has a vote", func() bool { return c.leader().Cluster().Promote(c.ctx, "n4", noForce) == nil })
}

// A crash between the two renames of a recovery leaves no data directory. The node must not
// bootstrap a rival cluster. Repeating the recovery works, even after an attempted start.
func TestInterruptedRecovery(t *testing.T) {
	// cfg is the configuration of the survivor, n3.
	c, cfg := newStoppedClusterWithThreeBatches(t)
	options := repair.RecoverOptions{LostIDs: []string{"n1", "n2"}, NoOtherProvince: true}
	interruptRecovery := func() {
		t.Helper()
		cfg := cfg
		moved := false
		cfg.FS = consensustest.NewFaultyFS(store.DiskFS, func(op consensustest.Op) consensustest.Fault {
			if moved {
				return consensustest.FailBefore // and so does everything that follows
			}

			moved = op.Kind == "rename" && op.Path == cfg.Dir+".before-recover"
			return consensustest.NoFault
		})

		if _, err := repair.Recover(c.ctx, cfg, options); !errors.Is(err, consensustest.ErrInjected) {
			t.Fatalf("Recover() = %v, want ErrInjected", err)
		}

		if !moved {
			t.Fatal("Recover() failed before the first rename, want it interrupted between the two")
		}

		if _, err := os.Stat(cfg.Dir); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("the directory after the cut: %v, want none", err)
		}
	}

	interruptRecovery()
	_, err := repair.Inspect(cfg)
	if !errors.Is(err, ErrWrongDir) || !strings.Contains(err.Error(), "interrupted; run it again") {
		t.Errorf("Inspect() after a recovery that was cut off = %v, want ErrWrongDir and a remedy", err)
	}

	interruptRecovery() // again: the first cut is undone
	alone := cfg
	alone.Members = []Member{{ID: cfg.NodeID, Address: cfg.MemberAddress(cfg.NodeID)}}
	alone.Bootstrap = true
	if r, err := Open(alone); !errors.Is(err, ErrWrongDir) {
		if err == nil {
			r.Close()
		}

		t.Fatalf("Open() after a recovery that was cut off = %v, want ErrWrongDir", err)
	}

	if _, err := repair.Recover(c.ctx, cfg, options); err != nil {
		t.Fatalf("Recover() again = %v", err)
	}

	c.start("n3")
	c.waitFor("n3 has recovered", func() bool { return c.view("n3").Recovery == nil })
	if got := c.logSize("n3"); got != 3 {
		t.Errorf("log size after the second recovery = %d, want 3", got)
	}
}
