package leader

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

const (
	// maxAttempts bounds how often a write is verified again because the state changed concurrently.
	maxAttempts = 16
	// maxEntryBytes bounds an entry of the Raft log. Merged or staged documents fill up to 1 MiB of
	// it.
	maxEntryBytes = 1<<20 + 64<<10
	// flushTimeout is how long a merged entry may take before its callers get state.ErrUnknownOutcome.
	flushTimeout = 10 * time.Second
	// maxBatchEntriesInFlight is the number of entries of signed batches in flight: one is written
	// while followers acknowledge the other.
	maxBatchEntriesInFlight = 2
)

// A Proposer proposes commands. It is safe for concurrent use.
type Proposer struct {
	replica            *replica.Replica
	clockMonitor       *ClockMonitor
	mergedEntryTimeout time.Duration

	ready         atomic.Bool
	largeWriteSem *semaphore.Weighted // held while a command is proposed in fragments
	queue         mergeQueue
	updateBatcher updateBatcher
}

// newProposer returns the Proposer of a replica.
func newProposer(cfg replica.Config, rep *replica.Replica, clockMonitor *ClockMonitor) *Proposer {
	return &Proposer{
		replica:            rep,
		clockMonitor:       clockMonitor,
		mergedEntryTimeout: max(cfg.Timeout(), flushTimeout),
		largeWriteSem:      semaphore.NewWeighted(1),
		queue: mergeQueue{
			supervisor: rep.Supervisor(),
			maxQueued:  cfg.MaxQueuedWrites,
			groups:     map[string]*mergeGroup{},
		},
	}
}

// setReady records whether this node is the leader and has applied all entries of earlier leaders.
func (p *Proposer) setReady(ready bool) { p.ready.Store(ready) }

// IsReady returns the last value given to setReady.
func (p *Proposer) IsReady() bool { return p.ready.Load() }

// VerifyAndCommit calls verify with the newest read transaction and proposes the command that it
// returns; nil means that there is nothing to do. VerifyAndCommit calls verify again if the state
// changed in between. It also does so once if verify fails on a new leader, which may not have
// applied all committed entries yet.
func (p *Proposer) VerifyAndCommit(ctx context.Context, verify func(*state.ReadTx) (any, error)) (state.Reply, error) {
	caughtUp := p.IsReady()
	for range maxAttempts {
		if err := p.replica.Supervisor().CheckRunning(); err != nil {
			return state.Reply{}, err
		}

		tx := p.replica.StateSource().ReadTx()
		command, err := verify(tx)
		_ = tx.Close()
		if err != nil && !caughtUp {
			if barrierErr := p.replica.Barrier(ctx); barrierErr != nil {
				return state.Reply{}, fmt.Errorf("%w (this node, which may be behind, would have rejected the write: %v)",
					barrierErr, err)
			}

			caughtUp = true
			continue
		}

		if err != nil {
			return state.Reply{}, err
		}

		if command == nil {
			return state.Reply{}, nil // nothing to propose
		}

		reply, err := p.proposeGrouped(ctx, command)
		if err != nil {
			return reply, err
		}

		if reply.Outcome != state.Stale {
			return reply, reply.Err()
		}

		if err := p.replica.StateSource().WaitApplied(ctx, reply.Index); err != nil {
			return reply, fmt.Errorf("%w: waiting for entry %d: %v", state.ErrBusy, reply.Index, err)
		}
	}

	return state.Reply{}, fmt.Errorf("%w: concurrent changes to the registry interrupted all %d attempts",
		state.ErrBusy, maxAttempts)
}

// proposeGrouped is Propose, but status batches share an entry and foreign heads share an fsync.
func (p *Proposer) proposeGrouped(ctx context.Context, command any) (state.Reply, error) {
	switch c := command.(type) {
	case *state.AppendBatches:
		group := mergeGroup{
			name:        "batches",
			maxInFlight: maxBatchEntriesInFlight,
			maxItems:    state.MaxBatchesPerCommand,
			maxBytes:    maxMergedBytes,
			flush:       p.flushBatches,
		}
		return p.queue.submit(ctx, group, &queuedWrite{appendCommand: c, itemCount: 1, size: len(c.Batches[0])})
	case *state.AcceptUpdate:
		if err := p.updateBatcher.waitForRelease(ctx); err != nil {
			return state.Reply{}, err
		}

		defer p.updateBatcher.recordDuration(time.Now())
	}

	return p.Propose(ctx, command)
}

// flushBatches proposes the batches as one entry. Applying stops at the first rejected batch. Its
// caller gets the refusal, and the batches after it are proposed again.
func (p *Proposer) flushBatches(writes []*queuedWrite) {
	for len(writes) > 0 {
		var command state.AppendBatches
		for _, w := range writes {
			command.Now = max(command.Now, w.appendCommand.Now)
			command.Batches = append(command.Batches, w.appendCommand.Batches[0])
			command.Submitters = append(command.Submitters, w.appendCommand.Submitters[0])
		}

		reply, err := p.proposeMerged(&command)
		if err != nil {
			finishWrites(writes, reply, err)
			return
		}

		doneCount := min(len(reply.Receipts), len(writes))
		for i := range doneCount {
			finishWrites(writes[i:i+1], replyForWrite(reply, i), nil)
		}

		if writes = writes[doneCount:]; len(writes) > 0 { // even if the reply gives no reason, so that the loop ends
			reply.Receipts = nil
			finishWrites(writes[:1], reply, nil)
			writes = writes[1:]
		}
	}
}

// replyForWrite returns the reply to the i-th write of a merged entry.
func replyForWrite(reply state.Reply, i int) state.Reply {
	return state.Reply{Index: reply.Index, Receipts: reply.Receipts[i : i+1]}
}

// proposeMerged proposes for several callers, so none of their contexts may cancel it.
func (p *Proposer) proposeMerged(command any) (state.Reply, error) {
	if err := p.replica.Supervisor().CheckRunning(); err != nil {
		return state.Reply{}, err
	}

	ctx, cancel := context.WithTimeout(context.Background(), p.mergedEntryTimeout)
	defer cancel()

	return p.Propose(ctx, command)
}

// Commit is Propose, but it returns an error unless the command took effect.
func (p *Proposer) Commit(ctx context.Context, command any) (state.Reply, error) {
	reply, err := p.Propose(ctx, command)
	if err != nil {
		return reply, err
	}

	if reply.Outcome == state.Stale {
		return reply, errors.New("the national list changed during the write")
	}

	return reply, reply.Err()
}

// Propose appends a command to the Raft log and returns the reply of the state machine. Commands
// carry the leader's time, so Propose fails unless ClockMonitor accepts its clock.
func (p *Proposer) Propose(ctx context.Context, command any) (state.Reply, error) {
	data, err := state.EncodeCommand(command)
	if err != nil {
		return state.Reply{}, err
	}

	if splitReason := p.replica.DivergenceDetector().SplitReason(); splitReason != "" {
		return state.Reply{}, trust.Refuse(trust.NotReady, "the nodes of the cluster disagree: %s", splitReason)
	}

	if err := p.clockMonitor.CheckLeaderClock(ctx); err != nil {
		return state.Reply{}, err
	}

	if err := p.clockMonitor.checkTimestamp(command); err != nil {
		return state.Reply{}, err
	}

	if len(data) > maxEntryBytes {
		return p.proposeFragments(ctx, data)
	}

	return p.replica.Apply(ctx, data)
}

// proposeFragments splits a large command, so that it does not delay other writes and Raft
// heartbeats on a slow link.
func (p *Proposer) proposeFragments(ctx context.Context, command []byte) (reply state.Reply, err error) {
	if err := p.largeWriteSem.Acquire(ctx, 1); err != nil {
		return reply, fmt.Errorf("%w: another large write is in progress: %v", state.ErrBusy, err)
	}

	defer p.largeWriteSem.Release(1)

	for _, fragment := range state.SplitCommand(command) {
		entry, err := state.EncodeCommand(fragment)
		if err != nil {
			return state.Reply{}, err
		}

		reply, err = p.replica.Apply(ctx, entry)
		// Only the last fragment has an effect.
		if fragment.Index+1 < fragment.Count && errors.Is(err, state.ErrUnknownOutcome) {
			err = fmt.Errorf("%w: fragment %d of %d of a large write: %v",
				state.ErrNoLeader, fragment.Index+1, fragment.Count, err)
		}

		if err != nil {
			return reply, err
		}

		if reply.Outcome != state.Applied {
			return reply, nil // the reply says why the fragment was not applied
		}
	}

	return reply, nil
}
