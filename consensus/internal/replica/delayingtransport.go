package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// absentPollInterval is how often an errorDelayingTransport checks whether an absent member is
// back.
const absentPollInterval = 10 * time.Millisecond

// An errorDelayingTransport delays the error of a replication request while the member's heartbeats
// fail too.
//
// Raft sleeps longer after each such error, up to 10 s, and nothing ends that sleep. A member that
// returns would get no entries meanwhile, and could not replace another member that fails. A single
// late error keeps the sleep at 10 ms.
//
// The transport delays nothing for the rest of a term in which a leadership transfer began. Raft
// refuses all writes until the waiting goroutine has accepted the transfer's request.
type errorDelayingTransport struct {
	fullTransport
	replica *Replica
}

// AppendEntries implements raft.Transport.
func (t errorDelayingTransport) AppendEntries(
	id raft.ServerID,
	target raft.ServerAddress,
	req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	isHeartbeatRequest := isHeartbeat(req)
	err := t.fullTransport.AppendEntries(id, target, req, resp)
	switch {
	case isHeartbeatRequest && err == nil:
		t.replica.absentMembers.Delete(string(id))
	case isHeartbeatRequest:
		t.replica.absentMembers.Store(string(id), true)
	case err != nil:
		for t.shouldWait(string(id), req.Term) && t.replica.supervisor.Sleep(context.Background(), absentPollInterval) {
		}
	}

	return err
}

// shouldWait reports whether this node is still the leader in term and the member id is still
// absent.
func (t errorDelayingTransport) shouldWait(id string, term uint64) bool {
	node := t.replica.Raft()
	_, isAbsent := t.replica.absentMembers.Load(id)
	if !isAbsent || node == nil || t.replica.transferTerm.Load() == term {
		return false
	}

	_, err := t.replica.Server(id)
	return err == nil && t.replica.IsLeader() && node.CurrentTerm() == term
}

// RecordContact records a contact with a member. If the member was absent, a leader resumes
// replication to it and sends its heartbeats early: a node that has started is not ready until it
// hears from the leader. The heartbeats help only after a short absence, because they do not end
// Raft's growing pause after a failed heartbeat. RecordContact does not block.
func (r *Replica) RecordContact(id string) {
	if _, wasAbsent := r.absentMembers.LoadAndDelete(id); wasAbsent && r.Raft() != nil && r.IsLeader() {
		r.supervisor.Go(func() error {
			// This is the only way to make Raft send heartbeats. The result does not matter.
			_ = r.Await(r.supervisor.Context(), (*raft.Raft).VerifyLeader)
			return nil
		})
	}
}
