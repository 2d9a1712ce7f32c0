package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// verifyPause limits the heartbeats while only members without a vote respond.
const verifyPause = time.Millisecond

// A heartbeatStamp dates a heartbeat: by its term, and by the number of calls of VerifyLeader
// before it was sent.
type heartbeatStamp struct{ term, calls uint64 }

// A stampingTransport notes the last heartbeat that each member has accepted.
type stampingTransport struct {
	fullTransport
	of *Replica
}

// AppendEntries implements raft.Transport.
func (t stampingTransport) AppendEntries(
	id raft.ServerID,
	to raft.ServerAddress,
	q *raft.AppendEntriesRequest,
	r *raft.AppendEntriesResponse,
) error {
	stamp := heartbeatStamp{q.Term, t.of.verifications.Load()}
	err := t.fullTransport.AppendEntries(id, to, q, r)
	if err == nil && r.Success && isHeartbeat(q) {
		t.of.accepted.Store(string(id), stamp)
	}

	return err
}

func isHeartbeat(q *raft.AppendEntriesRequest) bool {
	return q.PrevLogEntry == 0 && len(q.Entries) == 0
}

// VerifyLeader waits until a majority of the voters has accepted a Raft heartbeat that this node
// sent after the call (Ongaro, "Consensus: Bridging Theory and Practice", section 6.4). None of
// them had then voted in a later term, so no other leader can have committed anything before the
// call. Errors wrap state.ErrNoLeader.
//
// The library's own VerifyLeader is not enough. In hashicorp/raft v1.7.3 it counts each response
// that arrives after the call, however old its request is, and also those of members without a vote
// (followerReplication.notifyAll). A leader that was frozen and replaced wakes up to such old
// responses, and would serve a stale read. So each call takes a number, stampingTransport notes the
// current number with each Raft heartbeat before sending it, and the library's method is repeated
// until a majority has accepted one with this call's number or a later one.
func (r *Replica) VerifyLeader(ctx context.Context) error {
	call := r.verifications.Add(1)
	for attempt := 0; ; attempt++ {
		err := r.Await(ctx, (*raft.Raft).VerifyLeader)
		if err != nil || r.acceptedSince(heartbeatStamp{r.Raft().CurrentTerm(), call}) {
			return noLeader(err)
		}

		if attempt > 0 {
			r.supervisor.Sleep(ctx, verifyPause) // if that ends early, Await says why
		}
	}
}

// acceptedSince reports whether a majority of the voters has accepted a heartbeat of the same term
// that is not older than want.
func (r *Replica) acceptedSince(want heartbeatStamp) bool {
	voters := r.Voters()
	votes := 0
	for _, id := range voters {
		last, _ := r.accepted.Load(id)
		if got, _ := last.(heartbeatStamp); id == r.cfg.NodeID || (got.term == want.term && got.calls >= want.calls) {
			votes++
		}
	}

	return votes >= Majority(voters)
}
