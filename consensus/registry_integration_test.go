//go:build integration

package consensus

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// After a power loss that keeps none, some or all unsynced data, the node replays to the state of
// the others.
func TestCrashReplaysToTheSameState(t *testing.T) {
	for _, percent := range []int{0, 30, 60, 100} {
		for crashAfter := uint64(1); crashAfter <= 40; crashAfter += 6 {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 3, func(cfg *Config) {
					cfg.SnapshotThreshold = 10
					cfg.SnapshotInterval = time.Second
					cfg.TrailingLogs = 10
				})

				c.publishInitialLists()
				m := c.follower()
				var clone *vfs.MemFS
				var logs *raft.InmemStore
				for number := uint64(1); number <= 40; number++ {
					c.revokeHandleInBatch(fmt.Sprint(number), number)
					if number == crashAfter {
						synctest.Wait() // so that state and log are those of one moment
						clone = m.fs.CrashClone(vfs.CrashCloneCfg{
							UnsyncedDataPercent: percent,
							RNG:                 rand.New(rand.NewPCG(crashAfter, uint64(percent))),
						})
						logs = copyLogs(m.logs)
						c.disconnect(m)
						c.stop(m)
					}

					if number%10 == 0 {
						time.Sleep(2 * time.Second)
					}
				}

				m.fs = clone
				m.logs = logs
				c.start(m)
				c.assertStatesEqual()
			})
		}
	}
}
