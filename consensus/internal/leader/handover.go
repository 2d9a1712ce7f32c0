package leader

import (
	"context"
	"slices"
	"time"
)

// These durations are multiples of the election timeout. They let a key server restart without a
// change of leader, and let a cluster without any working key server still accept the batches that
// authorities sign.
const (
	handoverDelayFactor    = 3
	handoverIntervalFactor = 60
)

// maybeHandOverLeadership transfers leadership if the key server has been unavailable for too long.
// It tries the voters in round-robin order, because Raft's own choice could alternate between two
// nodes that cannot sign.
func (l *leaderLoop) maybeHandOverLeadership(ctx context.Context, keyServerDowntime time.Duration) {
	isOutageShort := keyServerDowntime < handoverDelayFactor*l.cfg.ElectionTimeout
	isLastHandoverRecent := time.Since(l.lastHandoverAt) < handoverIntervalFactor*l.cfg.ElectionTimeout
	if isOutageShort || isLastHandoverRecent {
		return
	}

	l.lastHandoverAt = time.Now()
	voters := slices.Sorted(slices.Values(l.replica.Voters()))
	selfIndex := slices.Index(voters, l.cfg.NodeID)
	for i := 1; i < len(voters); i++ {
		candidate := voters[(selfIndex+i)%len(voters)]
		if !l.memberManager.IsElectable(ctx, candidate) {
			l.cfg.Logger.Warn("not handing over leadership to a node that cannot connect to a majority", "to",
				candidate)
			continue
		}

		err := l.replica.TransferLeadership(ctx, candidate)
		l.cfg.Logger.Warn("handing over leadership because the key server is unavailable", "to", candidate, "error",
			err)
		if err == nil {
			return
		}

		if !l.replica.IsLeader() {
			return // the transfer failed, but this node has lost the leadership anyway
		}
	}
}
