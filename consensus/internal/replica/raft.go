package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// The methods in this file wrap Raft with operations that honor a context and return the errors of
// package state. Only Raft, Servers, Voters and StepDown may be called before Start.

// MaxWritesInFlight bounds the writes that Raft has not completed.
const MaxWritesInFlight = 256

// Raft returns the library's node, or nil before Start. Use Await to wait for its futures.
func (r *Replica) Raft() *raft.Raft { return r.raftNode.Load() }

// Leader returns the id and Raft address of the leader, and whether it is this node. Both strings
// are empty if no leader is known.
func (r *Replica) Leader() (id, address string, isSelf bool) {
	role := r.Raft().State()
	if role == raft.Candidate { // the target of a leadership transfer names the old leader until it is elected
		return "", "", false
	}

	leaderAddr, leaderID := r.Raft().LeaderWithID()
	return string(leaderID), string(leaderAddr), role == raft.Leader
}

// IsLeader reports whether this node is the leader.
func (r *Replica) IsLeader() bool { return r.Raft().State() == raft.Leader }

// IsLeaderAfter waits for d and reports whether this node is the leader then. It returns false
// early if ctx is done or the node shuts down.
func (r *Replica) IsLeaderAfter(ctx context.Context, d time.Duration) bool {
	return r.supervisor.Sleep(ctx, d) && r.IsLeader()
}

// Servers returns the members in Raft's latest configuration, committed or not.
func (r *Replica) Servers() []raft.Server {
	if node := r.Raft(); node != nil {
		return node.GetConfiguration().Configuration().Servers
	}

	return nil
}

// Voters returns the ids of the voters among Servers.
func (r *Replica) Voters() []string { return Voters(r.Servers()) }

// Server returns one of Servers, or an UnknownMember refusal.
func (r *Replica) Server(id string) (raft.Server, error) { return FindServer(r.Servers(), id) }

// Await calls start and waits for its future, for ctx, or for the node to stop. Nothing else may
// wait for a future, because the wait blocks forever if Raft shuts down while the future is queued.
func (r *Replica) Await(ctx context.Context, start func(*raft.Raft) raft.Future) error {
	return r.await(ctx, start, func() {})
}

// await is like Await, but also calls onComplete when Raft is done with the future, which may be
// after await has returned.
func (r *Replica) await(ctx context.Context, start func(*raft.Raft) raft.Future, onComplete func()) error {
	done, err := r.supervisor.BeginTask()
	if err != nil {
		onComplete()
		return err
	}

	future := start(r.Raft())
	errCh := make(chan error, 1)
	go func() {
		defer done()
		errCh <- future.Error()
		onComplete()
	}()

	select {
	case err = <-errCh:
	case <-ctx.Done():
		err = ctx.Err()
	case <-r.supervisor.stopNotify():
		return fmt.Errorf("%w: %w", state.ErrUnknownOutcome, state.ErrStopped)
	}

	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return fmt.Errorf("%w: %v", state.ErrNoLeader, err)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %v", state.ErrBusy, err)
	}

	return fmt.Errorf("%w: %v", state.ErrUnknownOutcome, err) // the entry may be in the log
}

// Apply appends one entry to the leader's log and returns the reply of the state machine.
func (r *Replica) Apply(ctx context.Context, entry []byte) (state.Reply, error) {
	if err := r.acquireWriteSlot(ctx); err != nil {
		return state.Reply{}, err
	}

	var future raft.ApplyFuture
	err := r.await(ctx, func(node *raft.Raft) raft.Future {
		future = node.Apply(entry, r.cfg.Timeout())
		return future
	}, func() { <-r.writeSlots })
	if err != nil {
		return state.Reply{}, err
	}

	switch response := future.Response().(type) {
	case state.Reply:
		return response, nil
	case error:
		return state.Reply{}, fmt.Errorf("%w: %w", state.ErrUnknownOutcome, response)
	}

	return state.Reply{}, fmt.Errorf("%w: unexpected response type %T from Raft",
		state.ErrUnknownOutcome, future.Response())
}

// acquireWriteSlot waits until another write may be in flight. It fails immediately if too many
// writes are already waiting.
func (r *Replica) acquireWriteSlot(ctx context.Context) error {
	defer r.queuedWriteCount.Add(-1)
	if r.queuedWriteCount.Add(1) > int64(r.cfg.MaxQueuedWrites) {
		return fmt.Errorf("%w: %d writes are waiting", state.ErrBusy, r.cfg.MaxQueuedWrites)
	}

	select {
	case r.writeSlots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: %d writes are in flight: %v", state.ErrBusy, MaxWritesInFlight, ctx.Err())
	}
}

// WritesInFlight returns the number of writes that Raft has not completed.
func (r *Replica) WritesInFlight() int { return len(r.writeSlots) }

// Barrier waits until the leader has applied all earlier entries. Errors wrap state.ErrNoLeader.
func (r *Replica) Barrier(ctx context.Context) error {
	return wrapNoLeader(r.Await(ctx, func(node *raft.Raft) raft.Future { return node.Barrier(r.cfg.Timeout()) }))
}

func wrapNoLeader(err error) error {
	if err != nil {
		return fmt.Errorf("%w: %v", state.ErrNoLeader, err)
	}

	return nil
}

// CommitIndex returns, on the leader, an index at or above every write that was acknowledged before
// the call. It is the read index of a linearizable read. Each step excludes one way in which the
// index could be too low:
//  1. A new leader has all committed entries, but does not know that they are committed until an
//     entry of its own term is. So the first call in a term waits for a barrier.
//  2. A deposed leader may not know of its successor, which acknowledges writes meanwhile. So a
//     majority must confirm the leadership. That happens after the index is read, so that the
//     confirmation covers the moment of reading however long this process pauses in between.
//  3. This node may have lost the leadership and won it again during the call. The confirmation
//     then belongs to a different term than the index, and the call fails.
func (r *Replica) CommitIndex(ctx context.Context) (uint64, error) {
	term := r.Raft().CurrentTerm()
	if r.readyTerm.Load() != term {
		if err := r.Barrier(ctx); err != nil {
			return 0, err
		}
	}

	index := r.Raft().CommitIndex()
	if err := r.VerifyLeader(ctx); err != nil {
		return 0, err
	}

	if currentTerm := r.Raft().CurrentTerm(); currentTerm != term {
		return 0, fmt.Errorf("%w: the term changed from %d to %d", state.ErrNoLeader, term, currentTerm)
	}

	r.readyTerm.Store(term)
	return index, nil
}

// SetServer adds s to Raft's configuration, promotes it or changes its address. It never demotes a
// voter.
func (r *Replica) SetServer(ctx context.Context, s raft.Server) error {
	return r.Await(ctx, func(node *raft.Raft) raft.Future {
		if s.Suffrage == raft.Voter {
			return node.AddVoter(s.ID, s.Address, 0, r.cfg.Timeout())
		}

		return node.AddNonvoter(s.ID, s.Address, 0, r.cfg.Timeout())
	})
}

// TransferLeadership makes the voter id the leader. An empty id selects the most up-to-date one.
func (r *Replica) TransferLeadership(ctx context.Context, id string) error {
	switch id {
	case r.cfg.NodeID:
		return nil
	case "":
		return r.Await(ctx, func(*raft.Raft) raft.Future { return r.beginLeadershipTransfer().LeadershipTransfer() })
	}

	s, err := r.Server(id)
	if err != nil {
		return err
	}

	if s.Suffrage != raft.Voter {
		return trust.Refuse(trust.NoQuorum, "%s is not a voter and cannot become the leader", id)
	}

	return r.Await(ctx, func(*raft.Raft) raft.Future {
		return r.beginLeadershipTransfer().LeadershipTransferToServer(s.ID, s.Address)
	})
}

// beginLeadershipTransfer must precede each leadership transfer.
func (r *Replica) beginLeadershipTransfer() *raft.Raft {
	r.transferTerm.Store(r.Raft().CurrentTerm())
	return r.Raft()
}

// StepDown transfers leadership if this node has it, which spares the cluster an election timeout.
// It also works on a node that is closing or has stopped.
func (r *Replica) StepDown() {
	if len(r.Servers()) < 2 || !r.IsLeader() {
		return
	}

	if err := r.beginLeadershipTransfer().LeadershipTransfer().Error(); err != nil {
		r.cfg.Logger.Info("leadership was not transferred", "error", err)
	}
}
