//go:build integration

package consensus

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// A frail is a node that exits when a step of its Raft log fails.
type frail struct {
	w    *network
	i    injector
	node *node
	code atomic.Int64
	fs   *vfs.MemFS
	logs *raft.InmemStore
}

// exit is Config.Exit. It disconnects the node and copies its files, so later work of its
// goroutines has no effect. Raft would panic if it could not write its term.
func (f *frail) exit(code int) {
	f.i.mu.Lock()
	defer f.i.mu.Unlock()

	if f.i.ended {
		return
	}

	f.i.ended = true
	f.code.Store(int64(code))
	f.w.mu.Lock()
	delete(f.w.nodes, f.node.id)
	f.w.mu.Unlock()
	f.w.c.disconnect(f.node)
	f.fs = f.node.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(1, 1))})
	f.logs = copyLogs(f.node.logs)
	if strings.HasPrefix(f.i.hit, "set ") {
		runtime.Goexit()
	}
}

// fail makes the next step of a kind fail.
func (f *frail) fail(kind string, fault consensustest.Fault) {
	f.i.mu.Lock()
	defer f.i.mu.Unlock()

	f.i.kind = kind
	f.i.at = f.i.steps[kind] + 1
	f.i.fault = fault
}

// A write to one member's Raft log or vote fails under load, with or without effect. The member
// exits, the others continue, and after a restart all have the same state.
func TestRaftLogOfAMemberFails(t *testing.T) {
	for _, kind := range []string{
		"store logs",
		"truncate log",
		"set CurrentTerm",
		"set LastVoteTerm",
		"set LastVoteCand",
	} {
		for _, fault := range []consensustest.Fault{consensustest.FailBefore, consensustest.FailAfter} {
			for _, leading := range []bool{true, false} {
				if leading && strings.HasPrefix(kind, "set ") {
					continue // a leader does not rewrite its term or vote
				}

				t.Run(fmt.Sprintf("%s %s, leading=%v", kind, fault, leading), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { failMember(t, kind, fault, leading) })
				})
			}
		}
	}
}

func failMember(t *testing.T, kind string, fault consensustest.Fault, leading bool) {
	f := &frail{}
	f.w = startNetwork(t, 3, func(cfg *Config) {
		if cfg.NodeID == "n1" && f.code.Load() == 0 {
			cfg.LogStore = stepLogs{cfg.LogStore, &f.i}
			cfg.Exit = f.exit
		}

		cfg.SnapshotThreshold = 32
		cfg.SnapshotInterval = time.Second
		cfg.TrailingLogs = 2 * replica.MaxWritesInFlight
		if kind == "truncate log" {
			cfg.TrailingLogs = 16
		}
	})

	c := f.w.c
	f.node = c.nodes[0]
	c.begin()
	lead := c.nodes[1]
	if leading {
		lead = f.node
	}

	c.eventually("the leader", func() bool {
		_, _, self := lead.Leader()
		if !self {
			_ = c.leader().Cluster().TransferLeader(t.Context(), lead.id)
		}

		return self
	})

	l := f.w.work()
	time.Sleep(2 * time.Second)
	f.fail(kind, fault)
	c.eventually("the end of the process", func() bool {
		if strings.HasPrefix(kind, "set ") && f.code.Load() == 0 { // sooner or later it votes for one of the others
			next := c.nodes[1+rand.IntN(2)]
			_ = c.leading(nil).Cluster().TransferLeader(t.Context(), next.id)
		}

		return f.code.Load() != 0
	})

	if got := f.code.Load(); got != ExitStorage {
		t.Errorf("exit code %d, want %d", got, ExitStorage)
	}

	before := l.acked.Load()
	c.eventually("writes without the node", func() bool { return l.acked.Load() > before+3 })
	c.stop(f.node)
	f.node.fs = f.fs
	f.node.logs = f.logs
	c.start(f.node)
	f.w.add(f.node)
	l.read(f.node)
	l.none.Add(1) // nobody need be refused here
	l.healed()
}
