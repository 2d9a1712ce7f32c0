package leader

import (
	"context"
	"slices"
	"time"
)

// Both are in election timeouts. A key server may restart without a change of leader, and a cluster
// without any working key server must still accept the batches that authorities sign.
const (
	handOverAfter = 3
	handOverEvery = 60
)

// handOver transfers leadership if the key server has been unavailable for too long. It goes round
// the voters, because Raft's own choice could alternate between two nodes that cannot sign.
func (l *loop) handOver(ctx context.Context, unavailable time.Duration) {
	if t := l.cfg.ElectionTimeout; unavailable < handOverAfter*t || time.Since(l.handedOver) < handOverEvery*t {
		return
	}

	l.handedOver = time.Now()
	voters := slices.Sorted(slices.Values(l.core.Voters()))
	self := slices.Index(voters, l.cfg.NodeID)
	for i := 1; i < len(voters); i++ {
		next := voters[(self+i)%len(voters)]
		if !l.members.Electable(ctx, next) {
			l.cfg.Logger.Warn("leadership is not handed to a node that cannot connect to a majority", "to", next)
			continue
		}

		err := l.core.Transfer(ctx, next)
		l.cfg.Logger.Warn("handing over leadership because the key server is unavailable", "to", next, "error", err)
		if err == nil || !l.core.Leads() {
			return
		}
	}
}
