package standalone

import (
	"context"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
)

// ErrReadOnly is returned for a write to a registry that was opened with OpenReadOnly.
var ErrReadOnly = errors.New("the mirror's folder is open for reading only")

const (
	// maxAttempts bounds how often a write is verified again because the state changed concurrently.
	maxAttempts = 16
	// fixedTerm is the Raft term of all entries.
	fixedTerm = 1
)

// A directProposer applies commands at once. It implements accept.Proposer.
type directProposer struct{ registry *Registry }

// VerifyAndCommit implements accept.Proposer. It verifies without a lock, so a large trust list
// does not delay the heads of other provinces.
func (p directProposer) VerifyAndCommit(
	ctx context.Context,
	verify func(*state.ReadTx) (any, error),
) (state.Reply, error) {
	for range maxAttempts {
		if err := context.Cause(p.registry.runningCtx); err != nil {
			return state.Reply{}, err
		}

		if err := ctx.Err(); err != nil {
			return state.Reply{}, err
		}

		tx := p.registry.ReadTx()
		command, err := verify(tx)
		_ = tx.Close()
		if err != nil {
			return state.Reply{}, err
		}

		if command == nil {
			return state.Reply{}, nil // nothing to apply
		}

		reply, err := p.registry.apply(command)
		if err != nil {
			return reply, err
		}

		if reply.Outcome != state.Stale {
			return reply, reply.Err()
		}
	}

	return state.Reply{}, fmt.Errorf("%w: concurrent changes to the registry interrupted all %d attempts",
		state.ErrBusy, maxAttempts)
}

// Commit implements accept.Proposer.
func (p directProposer) Commit(ctx context.Context, command any) (state.Reply, error) {
	return p.VerifyAndCommit(ctx, func(*state.ReadTx) (any, error) { return command, nil })
}

func (r *Registry) apply(command any) (state.Reply, error) {
	data, err := state.EncodeCommand(command)
	if err != nil {
		return state.Reply{}, err
	}

	commit := (*store.Batch).CommitDurably
	switch command.(type) {
	case *state.StageLeaves, *state.MarkLeavesVerified, *state.PutListBlocks:
		commit = (*store.Batch).Commit // no verdict depends on them before the next durable commit
	}

	return r.writeEntry(commit, func(b *store.Batch, index uint64) (state.Reply, error) {
		return r.machine.Apply(b, index, fixedTerm, data)
	})
}

// writeEntry creates the next entry: fillBatch fills a batch, commit stores it, and only then do
// readers see it. An error from either function stops the registry, because the state machine no
// longer matches the database.
func (r *Registry) writeEntry(
	commit func(*store.Batch) error,
	fillBatch func(b *store.Batch, index uint64) (state.Reply, error),
) (state.Reply, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if err := r.prepareWrite(); err != nil {
		return state.Reply{}, err
	}

	b := r.store.Load().NewBatch()
	reply, err := fillBatch(b, r.machine.AppliedIndex()+1)
	if err != nil {
		b.Discard()
		return state.Reply{}, r.stop(err)
	}

	// The mark keeps a build that does not support the version from opening the database, so it
	// must be written first.
	if err := r.dataDir.RaiseClusterVersion(r.machine.ClusterVersion()); err != nil {
		b.Discard()
		return state.Reply{}, r.stop(err)
	}

	if err := commit(b); err != nil {
		return state.Reply{}, r.stop(err)
	}

	if err := r.publish(); err != nil {
		return state.Reply{}, r.stop(err)
	}

	return reply, nil
}

// prepareWrite returns nil if a write may begin. The caller holds mu.
func (r *Registry) prepareWrite() error {
	if err := context.Cause(r.runningCtx); err != nil {
		return err
	}

	if r.mode == modeReadOnly {
		return ErrReadOnly
	}

	if err := replica.CheckFormatSupported(r.View()); err != nil {
		return err
	}

	if err := r.checkFreeSpace(); err != nil {
		return err
	}

	if r.mode == modeWritable {
		return nil
	}

	if err := r.openWritable(); err != nil {
		return r.stop(err)
	}

	return nil
}
