package consensus

import (
	"testing"
	"testing/synctest"
)

// A node that crashed between the two writes of Raft's bootstrap bootstraps again, alone and as one
// of three.
func TestInterruptedBootstrap(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := startCluster(t, n, func(cfg *Config) {
				// Leave n1 as after the first write: it has a term, but no log entry.
				if last, err := cfg.LogStore.LastIndex(); cfg.NodeID == "n1" && err == nil && last == 0 {
					cfg.LogStore.SetUint64([]byte("CurrentTerm"), 1)
				}
			})

			c.publishInitialLists()
			c.revokeHandleInBatch("a", 1)
			c.assertStatesEqual()
		})
	}
}
