package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// MaxInFlight bounds the writes that Raft has not completed.
const MaxInFlight = 256

// A Node wraps Raft with operations that honor a context and return the errors of package state. It is safe for concurrent use.
// Only Raft, Servers, Voters, Met and StepDown may be called before Replica.Start.
type Node struct {
	cfg       Config
	life      *Supervisor
	running   atomic.Pointer[raft.Raft]
	slots     chan struct{} // one element for each write in flight
	queued    atomic.Int64  // writes that wait for a slot
	readyTerm atomic.Uint64 // the last term in which this node, as leader, applied an entry of that term

	// For patientTransport.
	absent       sync.Map      // has the ids of the members whose last heartbeat failed
	transferTerm atomic.Uint64 // the last term in which a leadership transfer began
}

// Raft returns the library's node, or nil before Replica.Start. Use Await to wait for its futures.
func (n *Node) Raft() *raft.Raft { return n.running.Load() }

// Leader returns the id and Raft address of the leader, and whether it is this node. Both strings are empty if no leader is known.
func (n *Node) Leader() (id, address string, self bool) {
	role := n.Raft().State()
	if role == raft.Candidate { // the target of a leadership transfer names the old leader until it is elected
		return "", "", false
	}
	a, i := n.Raft().LeaderWithID()
	return string(i), string(a), role == raft.Leader
}

// Leads reports whether this node is the leader.
func (n *Node) Leads() bool { return n.Raft().State() == raft.Leader }

// LeadsAfter waits for d and reports whether this node is the leader then. It returns false early if ctx is done or the node ends.
func (n *Node) LeadsAfter(ctx context.Context, d time.Duration) bool {
	return n.life.Sleep(ctx, d) && n.Leads()
}

// Servers returns the members in Raft's latest configuration, committed or not.
func (n *Node) Servers() []raft.Server {
	if running := n.Raft(); running != nil {
		return running.GetConfiguration().Configuration().Servers
	}
	return nil
}

// Voters returns the ids of the voters among Servers.
func (n *Node) Voters() []string { return Voters(n.Servers()) }

// Server returns one of Servers, or an UnknownMember refusal.
func (n *Node) Server(id string) (raft.Server, error) { return Find(n.Servers(), id) }

// Await calls start and waits for its future, for ctx, or for the node to stop. Nothing else may wait for a future: it blocks forever
// if Raft shuts down while it is queued.
func (n *Node) Await(ctx context.Context, start func(*raft.Raft) raft.Future) error {
	return n.await(ctx, start, func() {})
}

// await calls completed when Raft is done with the future, which may be after await has returned.
func (n *Node) await(ctx context.Context, start func(*raft.Raft) raft.Future, completed func()) error {
	leave, err := n.life.Enter()
	if err != nil {
		completed()
		return err
	}
	future := start(n.Raft())
	result := make(chan error, 1)
	go func() {
		defer leave()
		result <- future.Error()
		completed()
	}()
	select {
	case err = <-result:
	case <-ctx.Done():
		err = ctx.Err()
	case <-n.life.Stopped():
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
func (n *Node) Apply(ctx context.Context, entry []byte) (state.Reply, error) {
	if err := n.acquireSlot(ctx); err != nil {
		return state.Reply{}, err
	}
	var future raft.ApplyFuture
	err := n.await(ctx, func(r *raft.Raft) raft.Future {
		future = r.Apply(entry, n.cfg.Timeout())
		return future
	}, func() { <-n.slots })
	if err != nil {
		return state.Reply{}, err
	}
	switch response := future.Response().(type) {
	case state.Reply:
		return response, nil
	case error:
		return state.Reply{}, fmt.Errorf("%w: %w", state.ErrUnknownOutcome, response)
	}
	return state.Reply{}, fmt.Errorf("%w: Raft returned a %T", state.ErrUnknownOutcome, future.Response())
}

// acquireSlot fails immediately if too many writes are waiting.
func (n *Node) acquireSlot(ctx context.Context) error {
	defer n.queued.Add(-1)
	if n.queued.Add(1) > int64(n.cfg.MaxQueued) {
		return fmt.Errorf("%w: %d writes are waiting", state.ErrBusy, n.cfg.MaxQueued)
	}
	select {
	case n.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: %d writes are in flight: %v", state.ErrBusy, MaxInFlight, ctx.Err())
	}
}

// InFlight returns the number of writes that Raft has not completed.
func (n *Node) InFlight() int { return len(n.slots) }

// Barrier waits until the leader has applied all earlier entries. Errors wrap state.ErrNoLeader.
func (n *Node) Barrier(ctx context.Context) error {
	return noLeader(n.Await(ctx, func(r *raft.Raft) raft.Future { return r.Barrier(n.cfg.Timeout()) }))
}

// VerifyLeader waits until a majority confirms that this node is the leader. Errors wrap state.ErrNoLeader.
func (n *Node) VerifyLeader(ctx context.Context) error {
	return noLeader(n.Await(ctx, (*raft.Raft).VerifyLeader))
}

func noLeader(err error) error {
	if err != nil {
		return fmt.Errorf("%w: %v", state.ErrNoLeader, err)
	}
	return nil
}

// CommitIndex returns, on the leader, an index at or above every write that was acknowledged before the call.
//
// The order matters. The index is read before leadership is confirmed. Otherwise this process could pause in between, lose leadership,
// and return an index that another leader has passed. A new leader does not know the commit index until it has applied an entry of its
// own term. If the term changed, the confirmation belongs to another term. Raft counts a response that was already in transit as a
// confirmation, so it may be one round trip old.
func (n *Node) CommitIndex(ctx context.Context) (uint64, error) {
	term := n.Raft().CurrentTerm()
	if n.readyTerm.Load() != term {
		if err := n.Barrier(ctx); err != nil {
			return 0, err
		}
	}
	index := n.Raft().CommitIndex()
	if err := n.VerifyLeader(ctx); err != nil {
		return 0, err
	}
	if now := n.Raft().CurrentTerm(); now != term {
		return 0, fmt.Errorf("%w: the term changed from %d to %d", state.ErrNoLeader, term, now)
	}
	n.readyTerm.Store(term)
	return index, nil
}

// SetServer adds s to Raft's configuration, promotes it or changes its address. It never demotes a voter.
func (n *Node) SetServer(ctx context.Context, s raft.Server) error {
	return n.Await(ctx, func(r *raft.Raft) raft.Future {
		if s.Suffrage == raft.Voter {
			return r.AddVoter(s.ID, s.Address, 0, n.cfg.Timeout())
		}
		return r.AddNonvoter(s.ID, s.Address, 0, n.cfg.Timeout())
	})
}

// Transfer makes the voter id the leader. An empty id selects the most up-to-date one.
func (n *Node) Transfer(ctx context.Context, id string) error {
	switch id {
	case n.cfg.NodeID:
		return nil
	case "":
		return n.Await(ctx, func(*raft.Raft) raft.Future { return n.beginTransfer().LeadershipTransfer() })
	}
	s, err := n.Server(id)
	if err != nil {
		return err
	}
	if s.Suffrage != raft.Voter {
		return trust.Refuse(trust.NoQuorum, "%s has no vote and cannot lead", id)
	}
	return n.Await(ctx, func(*raft.Raft) raft.Future { return n.beginTransfer().LeadershipTransferToServer(s.ID, s.Address) })
}

// beginTransfer must precede each leadership transfer.
func (n *Node) beginTransfer() *raft.Raft {
	n.transferTerm.Store(n.Raft().CurrentTerm())
	return n.Raft()
}

// StepDown transfers leadership if this node has it, which spares the cluster an election timeout. It also works on a node that is
// closing or has stopped.
func (n *Node) StepDown() {
	if len(n.Servers()) < 2 || !n.Leads() {
		return
	}
	if err := n.beginTransfer().LeadershipTransfer().Error(); err != nil {
		n.cfg.Logger.Info("leadership was not transferred", "error", err)
	}
}
