//go:build integration

package consensus

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// A follower misses 30 batches and is sent a snapshot. In each round the crasher copies its disk at
// a later write of the installation, as a power loss would leave it. Restarted from that copy, the
// follower has the old or the new state, and catches up.
func TestCrashWhileInstalling(t *testing.T) {
	outcomes := map[string]int{}

	// The stride is small enough to reach writes after the switch.
	for crashAt, completed := 1, false; !completed; crashAt += 1 + min(crashAt, 20)/10 {
		synctest.Test(t, func(t *testing.T) {
			crash := &installCrasher{t: t, atWrite: crashAt}
			c := startCluster(t, 3, func(cfg *Config) {
				cfg.SnapshotThreshold = 10
				cfg.SnapshotInterval = time.Second
				cfg.TrailingLogs = 2
				cfg.FS = errorfs.Wrap(cfg.FS, errorfs.InjectorFunc(crash.inject))
			})

			c.publishInitialLists()
			m := c.follower()
			c.waitForReplication()
			c.disconnect(m)

			// Without a sync, the old state would be empty until the log is replayed.
			if err := m.replica.Store().Sync(); err != nil {
				t.Fatal(err)
			}

			for number := range uint64(30) {
				c.revokeHandleInBatch(fmt.Sprint(number), number+1)
				time.Sleep(200 * time.Millisecond)
			}

			crash.snapshots = m.replica.Snapshots()
			crash.node.Store(m)
			c.reconnect(m)
			c.waitFor("the end of the installation", func() bool { return m.replica.Store().RestoreCount() > 0 })
			crash.node.Store(nil)
			c.disconnect(m)
			c.stop(m)
			if crash.fs != nil {
				m.fs = crash.fs
				m.logs = crash.logs
			}

			c.start(m)
			before := m.View().Provinces[local].Log.Size
			outcomes[fmt.Sprintf("crashed=%v new=%v", crash.fs != nil, before >= 28)]++
			c.assertStatesEqual()
			completed = crash.fs == nil // the installation needed fewer writes
		})
	}

	if outcomes["crashed=true new=false"] == 0 || outcomes["crashed=true new=true"] == 0 {
		t.Errorf("after crashes %v, want the old state and the new one, each seen", outcomes)
	}
}

// An installCrasher copies the files and the Raft log of a node just before write number atWrite of
// a snapshot installation.
type installCrasher struct {
	t       *testing.T
	node    atomic.Pointer[node] // nil: none
	atWrite int

	snapshots *replica.SnapshotStore // of node; the other nodes read it while that one stops

	mu         sync.Mutex
	writeCount int
	fs         *vfs.MemFS
	logs       *raft.InmemStore
}

func (c *installCrasher) inject(op errorfs.Op) error {
	m := c.node.Load()
	if m == nil || op.Kind.ReadOrWrite() != errorfs.OpIsWrite || strings.HasSuffix(op.Path, "canary") {
		return nil
	}

	if c.snapshots.Progress() == nil { // the other nodes write too, but receive no snapshot
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.writeCount++
	if c.writeCount == c.atWrite {
		c.logs = copyLogs(m.logs)
		c.fs = m.fs.CrashClone(vfs.CrashCloneCfg{
			UnsyncedDataPercent: 50,
			RNG:                 rand.New(rand.NewPCG(uint64(c.atWrite), 1)),
		})
	}

	return nil
}
