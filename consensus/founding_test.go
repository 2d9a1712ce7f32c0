package consensus

import (
	"testing"
	"testing/synctest"
)

// TestFoundingThatWasCutOff: a node that ended between the two writes with which Raft founds a cluster, its term and its
// members, founds it when it starts again, alone and as one of three.
func TestFoundingThatWasCutOff(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := startCluster(t, n, func(cfg *Config) {
				if last, err := cfg.Logs.LastIndex(); cfg.NodeID == "n1" && err == nil && last == 0 {
					cfg.Logs.SetUint64([]byte("CurrentTerm"), 1)
				}
			})
			c.begin()
			c.push(1, "a")
			c.checkEqual()
		})
	}
}
