package adopt

import (
	"context"
	"sync"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// StageLeaves verifies the head, the trust list and the leaves of an update, and proposes the leaves.
func (a *Adopter) StageLeaves(ctx context.Context, q Leaves) (state.Reply, error) {
	return state.Reply{}, a.withUpdate(ctx, Update(q), nil, a.stageLeaves)
}

func (a *Adopter) stageLeaves(ctx context.Context, u *parsedUpdate) error {
	if len(u.Leaves) == 0 {
		return a.dropStaged(ctx, u)
	}
	return a.stageRuns(ctx, u, u.From, split(u.Leaves, stageBytes))
}

// dropStaged drops a province's staged leaves in several commands, so that other writes can interleave.
func (a *Adopter) dropStaged(ctx context.Context, u *parsedUpdate) error {
	for {
		reply, err := a.cfg.Proposer.Write(ctx, func(d *state.Reading) (any, error) { return a.verifyStage(d, u, u.From, nil) })
		if err == nil {
			err = a.cfg.Source.WaitApplied(ctx, reply.Index)
		}
		if err != nil {
			return err
		}
		d := a.cfg.Source.Reading()
		d.Close()
		if p := d.View.Provinces[u.Province]; p == nil || p.Staged.Size == 0 {
			return nil
		}
	}
}

const (
	// stageBytes bounds the leaves in one command. It amortizes the cost of a command but hardly delays other writes.
	stageBytes = 768 << 10
	// documentBytes is added to the size of each document for its fixed cost. A command thus has at most a thousand small leaves.
	documentBytes = 512
)

// stageRuns proposes the runs in order, starting at index from. It verifies the next run while one is applied.
func (a *Adopter) stageRuns(ctx context.Context, u *parsedUpdate, from uint64, runs [][][]byte) error {
	type verified struct {
		command any
		err     error
	}
	ahead, cancel := context.WithCancel(ctx)
	ready := make(chan verified, 1)
	var group sync.WaitGroup
	retry, next := *u, from // the goroutine owns u and next
	group.Go(func() {
		for _, run := range runs {
			d := a.cfg.Source.Reading()
			command, err := a.verifyStage(d, u, next, run)
			next += uint64(len(run))
			d.Close()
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
		_, err := a.cfg.Proposer.Write(ctx, func(d *state.Reading) (any, error) {
			if first {
				first = false
				select {
				case v := <-ready:
					return v.command, v.err
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}
			return a.verifyStage(d, &retry, from, run)
		})
		if err != nil {
			return err
		}
		from += uint64(len(run))
	}
	return nil
}

func (a *Adopter) verifyStage(d *state.Reading, u *parsedUpdate, from uint64, leaves [][]byte) (any, error) {
	p, contradiction, err := a.verifyHead(d, u)
	if err != nil {
		return nil, err
	}
	if contradiction != nil {
		return nil, trust.Refuse(trust.Equivocation, "the head contradicts the adopted one")
	}
	pinned, err := a.verifyList(d, p, u.head, u.list)
	if err != nil {
		return nil, err
	}
	unverified, err := a.verifyLeaves(d, p, u.head, pinned, from, leaves)
	if err != nil {
		return nil, err
	}
	return &state.StageLeaves{Now: a.cfg.Now(), Province: u.Province, List: pinned.Digest, From: from, Leaves: leaves, Unverified: unverified}, nil
}

// split divides documents into runs of at most limit bytes. A larger document gets a run of its own.
func split(documents [][]byte, limit int) (runs [][][]byte) {
	for len(documents) > 0 {
		n, size := 0, 0
		for n < len(documents) && (n == 0 || size+len(documents[n]) <= limit) {
			size += len(documents[n]) + documentBytes
			n++
		}
		runs, documents = append(runs, documents[:n]), documents[n:]
	}
	return runs
}
