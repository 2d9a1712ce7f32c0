package accept

import (
	"context"
	"sync"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// StageLeaves verifies the head, the trust list and the leaves of an update, and proposes the
// leaves. Leaves of the own log that the national list pins need no head.
func (a *Verifier) StageLeaves(ctx context.Context, q Leaves) (state.Reply, error) {
	if len(q.Head) > 0 {
		return state.Reply{}, a.withUpdate(ctx, Update(q), nil, a.stageLeaves)
	}

	unlock, err := a.Lock(ctx, q.Province)
	if err != nil {
		return state.Reply{}, err
	}
	defer unlock()

	return state.Reply{}, a.stageLeaves(ctx, &parsedUpdate{Update: Update(q).value()})
}

func (a *Verifier) stageLeaves(ctx context.Context, u *parsedUpdate) error {
	if len(u.Leaves) == 0 {
		return a.dropStaged(ctx, u)
	}

	return a.stageRuns(ctx, u, u.FirstLeafIndex, split(u.Leaves, stageBytes))
}

// dropStaged drops a province's staged leaves in several commands, so that other writes can interleave.
func (a *Verifier) dropStaged(ctx context.Context, u *parsedUpdate) error {
	for {
		reply, err := a.cfg.Proposer.Write(ctx, func(tx *state.ReadTx) (any, error) {
			return a.verifyStage(tx, u, u.FirstLeafIndex, nil)
		})
		if err == nil {
			err = a.cfg.Source.WaitApplied(ctx, reply.Index)
		}

		if err != nil {
			return err
		}

		tx := a.cfg.Source.ReadTx()
		tx.Close()
		if p := tx.View.Provinces[u.Province]; p == nil || p.StagedLog.Size == 0 {
			return nil
		}
	}
}

const (
	// stageBytes bounds the leaves in one command. It amortizes the cost of a command but hardly
	// delays other writes.
	stageBytes = 768 << 10
	// documentBytes is added to the size of each document for its fixed cost. A command thus has at
	// most a thousand small leaves.
	documentBytes = 512
)

// stageRuns proposes the runs in order, starting at index from. It verifies the next run while one
// is applied.
func (a *Verifier) stageRuns(ctx context.Context, u *parsedUpdate, from uint64, runs [][][]byte) error {
	type verified struct {
		command any
		err     error
	}
	ahead, cancel := context.WithCancel(ctx)
	ready := make(chan verified, 1)
	var group sync.WaitGroup

	// the goroutine owns u and next
	retry := *u
	next := from
	group.Go(func() {
		for _, run := range runs {
			tx := a.cfg.Source.ReadTx()
			command, err := a.verifyStage(tx, u, next, run)
			next += uint64(len(run))
			tx.Close()
			select {
			case ready <- verified{command, err}:
			case <-ahead.Done():
				return
			}
		}
	})

	defer group.Wait()
	defer cancel()

	for _, run := range runs {
		first := true
		_, err := a.cfg.Proposer.Write(ctx, func(tx *state.ReadTx) (any, error) {
			if first {
				first = false
				select {
				case v := <-ready:
					return v.command, v.err
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}

			return a.verifyStage(tx, &retry, from, run)
		})
		if err != nil {
			return err
		}

		from += uint64(len(run))
	}

	return nil
}

func (a *Verifier) verifyStage(tx *state.ReadTx, u *parsedUpdate, from uint64, leaves [][]byte) (any, error) {
	p, pinned, err := a.verifyPin(tx, u, from+uint64(len(leaves)))
	if err != nil {
		return nil, err
	}

	unverified, err := a.verifyLeaves(tx, p, u.head, pinned, from, leaves)
	if err != nil {
		return nil, err
	}

	return &state.StageLeaves{
		Now:        a.cfg.Now(),
		Province:   u.Province,
		List:       pinned.Digest,
		From:       from,
		Leaves:     leaves,
		Unverified: unverified,
	}, nil
}

// verifyPin verifies what pins the first size leaves: the head of u, or else the national list. It
// returns the trust list under which to verify them. Without a head that is the stored one, if any;
// the first list of the epoch then verifies the leaves that fail.
func (a *Verifier) verifyPin(tx *state.ReadTx, u *parsedUpdate, size uint64) (*registry.Province, *pinnedList, error) {
	if u.head == nil {
		_, p, err := tx.View.Member(u.Province)
		switch {
		case err != nil:
			return nil, nil, err
		case p.MissingLog == nil || size > p.MissingLog.Size:
			return nil, nil, trust.Refuse(
				trust.Malformed,
				"leaves of %s without a head, and the national list does not pin them as missing",
				u.Province,
			)
		case p.List == nil:
			return p, &pinnedList{brought: new(list.Document)}, nil
		}

		return p, &pinnedList{Digest: p.List.Digest, held: p.List}, nil
	}

	p, contradiction, err := a.verifyHead(tx, u)
	if err != nil {
		return nil, nil, err
	}

	if contradiction != nil {
		return nil, nil, trust.Refuse(trust.Equivocation, "the head contradicts the accepted one")
	}

	pinned, err := a.verifyList(tx, p, u.head, u.list)
	return p, pinned, err
}

// split divides documents into runs of at most limit bytes. A larger document gets a run of its own.
func split(documents [][]byte, limit int) (runs [][][]byte) {
	for len(documents) > 0 {
		n := 0
		size := 0
		for n < len(documents) && (n == 0 || size+len(documents[n]) <= limit) {
			size += len(documents[n]) + documentBytes
			n++
		}

		runs = append(runs, documents[:n])
		documents = documents[n:]
	}

	return runs
}
