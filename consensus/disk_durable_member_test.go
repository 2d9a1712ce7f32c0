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

// A failingMember is a node that exits when a step of its Raft log fails.
type failingMember struct {
	network  *partitionNetwork
	injector faultInjector
	node     *node
	exitCode atomic.Int64
	fs       *vfs.MemFS
	logs     *raft.InmemStore
}

// exit is Config.Exit. It disconnects the node and copies its files, so later work of its
// goroutines has no effect. Raft would panic if it could not write its term.
func (f *failingMember) exit(code int) {
	f.injector.mu.Lock()
	defer f.injector.mu.Unlock()

	if f.injector.exited {
		return
	}

	f.injector.exited = true
	f.exitCode.Store(int64(code))
	f.network.mu.Lock()
	delete(f.network.nodes, f.node.id)
	f.network.mu.Unlock()
	f.network.cluster.disconnect(f.node)
	f.fs = f.node.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(1, 1))})
	f.logs = copyLogs(f.node.logs)
	if strings.HasPrefix(f.injector.failedStep, "set ") {
		runtime.Goexit()
	}
}

// failNextStep makes the next step of a kind fail.
func (f *failingMember) failNextStep(kind string, fault consensustest.Fault) {
	f.injector.mu.Lock()
	defer f.injector.mu.Unlock()

	f.injector.kind = kind
	f.injector.occurrence = f.injector.stepCounts[kind] + 1
	f.injector.fault = fault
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
			for _, isLeader := range []bool{true, false} {
				if isLeader && strings.HasPrefix(kind, "set ") {
					continue // a leader does not rewrite its term or vote
				}

				t.Run(fmt.Sprintf("%s %s, leading=%v", kind, fault, isLeader), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						member := startThreeNodesWithFailingMember(t, kind, isLeader)
						c := member.network.cluster
						load := member.network.startWorkload()
						time.Sleep(2 * time.Second)
						member.failNextStep(kind, fault)
						c.waitFor("the process to exit", func() bool {
							if strings.HasPrefix(kind, "set ") && member.exitCode.Load() == 0 {
								// Force elections, so that sooner or later the member has to vote.
								next := c.nodes[1+rand.IntN(2)]
								_ = c.waitForLeaderExcept(nil).Cluster().TransferLeader(t.Context(), next.id)
							}

							return member.exitCode.Load() != 0
						})

						if got := member.exitCode.Load(); got != ExitStorage {
							t.Errorf("exit code %d, want %d", got, ExitStorage)
						}

						before := load.acked.Load()
						c.waitFor("writes without the node", func() bool { return load.acked.Load() > before+3 })
						member.restartFromCrashImage()
						load.startReader(member.node)
						load.refusedReads.Add(1) // this test does not require a refused read
						load.healAndAssertConsistent()
					})
				})
			}
		}
	}
}

// startThreeNodesWithFailingMember starts a cluster in which n1 can fail at a step of the given kind.
func startThreeNodesWithFailingMember(t *testing.T, kind string, isLeader bool) *failingMember {
	f := &failingMember{}
	f.network = startPartitionableCluster(t, 3, func(cfg *Config) {
		if cfg.NodeID == "n1" && f.exitCode.Load() == 0 {
			cfg.LogStore = faultyLogStore{cfg.LogStore, &f.injector}
			cfg.Exit = f.exit
		}

		cfg.SnapshotThreshold = 32
		cfg.SnapshotInterval = time.Second
		cfg.TrailingLogs = 2 * replica.MaxWritesInFlight
		if kind == "truncate log" {
			cfg.TrailingLogs = 16
		}
	})

	c := f.network.cluster
	f.node = c.nodes[0]
	c.publishInitialLists()
	wantLeader := c.nodes[1]
	if isLeader {
		wantLeader = f.node
	}

	c.waitFor("the leader", func() bool {
		_, _, self := wantLeader.Leader()
		if !self {
			_ = c.leader().Cluster().TransferLeader(t.Context(), wantLeader.id)
		}

		return self
	})

	return f
}

// restartFromCrashImage restarts the node with the files that it had when it exited.
func (f *failingMember) restartFromCrashImage() {
	c := f.network.cluster
	c.stop(f.node)
	f.node.fs = f.fs
	f.node.logs = f.logs
	c.start(f.node)
	f.network.addNode(f.node)
}
