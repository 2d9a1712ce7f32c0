package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// absentPoll is the interval at which a delayed error checks whether its member is back.
const absentPoll = 10 * time.Millisecond

// A delayingTransport delays the error of a replication request while the member's heartbeats fail too.
//
// Raft sleeps longer after each such error, up to 10 s, and nothing ends that sleep. A member that
// returns would get no entries meanwhile, and could not replace another that fails. A single late
// error keeps the sleep at 10 ms.
//
// It delays nothing for the rest of a term in which a leadership transfer began. Raft refuses all
// writes until the waiting goroutine has accepted the transfer's request.
type delayingTransport struct {
	fullTransport
	of *Replica
}

// AppendEntries implements raft.Transport.
func (t delayingTransport) AppendEntries(
	id raft.ServerID,
	to raft.ServerAddress,
	q *raft.AppendEntriesRequest,
	r *raft.AppendEntriesResponse,
) error {
	heartbeat := isHeartbeat(q)
	err := t.fullTransport.AppendEntries(id, to, q, r)
	switch {
	case heartbeat && err == nil:
		t.of.absent.Delete(string(id))
	case heartbeat:
		t.of.absent.Store(string(id), true)
	case err != nil:
		for t.awaits(string(id), q.Term) && t.of.supervisor.Sleep(context.Background(), absentPoll) {
		}
	}

	return err
}

// awaits reports whether this node leads in a term and has an absent member with that id.
func (t delayingTransport) awaits(id string, term uint64) bool {
	running := t.of.Raft()
	if _, absent := t.of.absent.Load(id); !absent || running == nil || t.of.transferTerm.Load() == term {
		return false
	}

	_, err := t.of.Server(id)
	return err == nil && t.of.Leads() && running.CurrentTerm() == term
}

// Met records a contact with a member. If the member was absent, a leader resumes replication to it
// and sends its heartbeats early: a node that has started is not ready until it hears from the
// leader. The heartbeats help only after a short absence, because they do not end Raft's growing
// pause after a failed one. Met does not block.
func (r *Replica) Met(id string) {
	if _, wasAbsent := r.absent.LoadAndDelete(id); wasAbsent && r.Raft() != nil && r.Leads() {
		r.supervisor.Go(func() error {
			// Raft's only way to ask for heartbeats; the result does not matter
			_ = r.Await(r.supervisor.Context(), (*raft.Raft).VerifyLeader)
			return nil
		})
	}
}
