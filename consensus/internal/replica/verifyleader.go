package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// verifyLeaderPause limits the rate of heartbeats while only non-voters respond.
const verifyLeaderPause = time.Millisecond

// A heartbeatStamp records when a heartbeat was sent: in which term, and after how many calls to
// VerifyLeader.
type heartbeatStamp struct{ term, verifyLeaderCount uint64 }

// A stampingTransport records the last heartbeat that each member has accepted.
type stampingTransport struct {
	fullTransport
	replica *Replica
}

// AppendEntries implements raft.Transport.
func (t stampingTransport) AppendEntries(
	id raft.ServerID,
	target raft.ServerAddress,
	req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	stamp := heartbeatStamp{req.Term, t.replica.verifyLeaderCount.Load()}
	if err := t.fullTransport.AppendEntries(id, target, req, resp); err != nil {
		return err
	}

	if resp.Success && isHeartbeat(req) {
		t.replica.acceptedHeartbeats.Store(string(id), stamp)
	}

	return nil
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) == 0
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
	callNumber := r.verifyLeaderCount.Add(1)
	for attempt := 0; ; attempt++ {
		if err := r.Await(ctx, (*raft.Raft).VerifyLeader); err != nil {
			return wrapNoLeader(err)
		}

		if r.hasQuorumSince(heartbeatStamp{r.Raft().CurrentTerm(), callNumber}) {
			return nil
		}

		if attempt > 0 {
			r.supervisor.Sleep(ctx, verifyLeaderPause) // if the sleep ends early, the next Await reports why
		}
	}
}

// hasQuorumSince reports whether a majority of the voters has accepted a heartbeat of the same term
// that is not older than minStamp.
func (r *Replica) hasQuorumSince(minStamp heartbeatStamp) bool {
	voters := r.Voters()
	votes := 0
	for _, id := range voters {
		value, _ := r.acceptedHeartbeats.Load(id)
		stamp, _ := value.(heartbeatStamp)
		isRecent := stamp.term == minStamp.term && stamp.verifyLeaderCount >= minStamp.verifyLeaderCount
		if id == r.cfg.NodeID || isRecent {
			votes++
		}
	}

	return votes >= QuorumSize(voters)
}
