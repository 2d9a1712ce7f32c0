package accept

import (
	"context"
	"sync"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// StageLeaves verifies the head, the trust list and the leaves of an update, and proposes the
// leaves. No head is needed for leaves of the local log that the national list pins.
func (v *Verifier) StageLeaves(ctx context.Context, req StageLeavesRequest) (state.Reply, error) {
	if len(req.Head) > 0 {
		return state.Reply{}, v.withParsedUpdate(ctx, UpdateRequest(req), v.stageLeavesOfHead)
	}

	unlock, err := v.LockProvince(ctx, req.Province)
	if err != nil {
		return state.Reply{}, err
	}
	defer unlock()

	return state.Reply{}, v.stageLeaves(ctx, &parsedUpdate{Update: UpdateRequest(req).toUpdate()})
}

func (v *Verifier) stageLeavesOfHead(ctx context.Context, update *parsedUpdate) error {
	if v.lookUpCheckedList(v.cfg.Source.View(), update.head) == nil {
		release, err := v.parseList(ctx, update)
		if err != nil {
			return err
		}
		defer release()
	}

	return v.stageLeaves(ctx, update)
}

func (v *Verifier) stageLeaves(ctx context.Context, update *parsedUpdate) error {
	if len(update.Leaves) == 0 {
		return v.dropStagedLeaves(ctx, update)
	}

	return v.stageChunks(ctx, update, update.FirstLeafIndex, splitBySize(update.Leaves, maxStageBytes))
}

// dropStagedLeaves drops a province's staged leaves in several commands, so that other writes can
// interleave.
func (v *Verifier) dropStagedLeaves(ctx context.Context, update *parsedUpdate) error {
	for {
		reply, err := v.cfg.Proposer.VerifyAndCommit(ctx, func(tx *state.ReadTx) (any, error) {
			return v.verifyChunk(tx, update, update.FirstLeafIndex, nil)
		})
		if err != nil {
			return err
		}

		if err := v.cfg.Source.WaitApplied(ctx, reply.Index); err != nil {
			return err
		}

		tx := v.cfg.Source.ReadTx()
		_ = tx.Close()
		if p := tx.View.Provinces[update.Province]; p == nil || p.StagedLog.Size == 0 {
			return nil
		}
	}
}

const (
	// maxStageBytes bounds the leaves in one command. It amortizes the cost of a command but hardly
	// delays other writes.
	maxStageBytes = 768 << 10
	// documentOverhead is added to the size of each document for its fixed cost. A command thus has
	// at most a thousand small leaves.
	documentOverhead = 512
)

// stageChunks proposes the chunks of leaves in order, starting at firstIndex. It verifies the next
// chunk while the previous one is being applied.
func (v *Verifier) stageChunks(ctx context.Context, update *parsedUpdate, firstIndex uint64, chunks [][][]byte) error {
	type verifyResult struct {
		command any
		err     error
	}
	verifyCtx, cancel := context.WithCancel(ctx)
	resultCh := make(chan verifyResult, 1)
	var wg sync.WaitGroup

	// The goroutine owns update and nextIndex.
	retryUpdate := *update
	nextIndex := firstIndex
	wg.Go(func() {
		for _, chunk := range chunks {
			tx := v.cfg.Source.ReadTx()
			command, err := v.verifyChunk(tx, update, nextIndex, chunk)
			nextIndex += uint64(len(chunk))
			_ = tx.Close()
			select {
			case resultCh <- verifyResult{command, err}:
			case <-verifyCtx.Done():
				return
			}
		}
	})

	defer wg.Wait()
	defer cancel()

	for _, chunk := range chunks {
		isFirstAttempt := true
		_, err := v.cfg.Proposer.VerifyAndCommit(ctx, func(tx *state.ReadTx) (any, error) {
			if isFirstAttempt {
				isFirstAttempt = false
				select {
				case result := <-resultCh:
					if command, ok := result.command.(*state.StageLeaves); ok {
						command.Now = v.cfg.Now() // the command has waited for the earlier chunks
					}

					return result.command, result.err
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}

			return v.verifyChunk(tx, &retryUpdate, firstIndex, chunk)
		})
		if err != nil {
			return err
		}

		firstIndex += uint64(len(chunk))
	}

	return nil
}

func (v *Verifier) verifyChunk(
	tx *state.ReadTx,
	update *parsedUpdate,
	firstIndex uint64,
	leaves [][]byte,
) (any, error) {
	province, trustList, err := v.verifyPinningDocument(tx, update, firstIndex+uint64(len(leaves)))
	if err != nil {
		return nil, err
	}

	unverifiedIndexes, err := v.verifyLeaves(tx, province, update.head, trustList, firstIndex, leaves)
	if err != nil {
		return nil, err
	}

	return &state.StageLeaves{
		Now:               v.cfg.Now(),
		Province:          update.Province,
		ListDigest:        trustList.Digest,
		FirstIndex:        firstIndex,
		Leaves:            leaves,
		UnverifiedIndexes: unverifiedIndexes,
	}, nil
}

// verifyPinningDocument verifies the document that pins the first logSize leaves: the head of
// update or, if there is none, the national list. It returns the trust list under which to verify
// the leaves. Without a head this is the stored trust list, if any; leaves that fail under it are
// later verified under the first list of the epoch.
func (v *Verifier) verifyPinningDocument(
	tx *state.ReadTx,
	update *parsedUpdate,
	logSize uint64,
) (*registry.Province, *pinnedList, error) {
	if update.head == nil {
		_, province, err := tx.View.Member(update.Province)
		switch {
		case err != nil:
			return nil, nil, err
		case province.MissingLog == nil || logSize > province.MissingLog.Size:
			return nil, nil, trust.Refuse(trust.Malformed,
				"the leaves of %s were sent without a head, and the national list does not pin them as missing",
				update.Province)
		case province.List == nil:
			return province, &pinnedList{receivedKeys: statuslog.NewCounter(new(list.List))}, nil
		}

		return province, &pinnedList{Digest: province.List.Digest, storedList: province.List}, nil
	}

	province, equivocationCommand, err := v.verifyHead(tx, update)
	if err != nil {
		return nil, nil, err
	}

	if equivocationCommand != nil {
		return nil, nil, trust.Refuse(trust.Equivocation, "the head contradicts the accepted head")
	}

	trustList, err := v.verifyPinnedList(tx, province, update)
	return province, trustList, err
}

// splitBySize divides documents into chunks of at most limit bytes. A larger document gets a chunk
// of its own.
func splitBySize(documents [][]byte, limit int) (chunks [][][]byte) {
	for len(documents) > 0 {
		n := 0
		size := 0
		for n < len(documents) && (n == 0 || size+len(documents[n]) <= limit) {
			size += len(documents[n]) + documentOverhead
			n++
		}

		chunks = append(chunks, documents[:n])
		documents = documents[n:]
	}

	return chunks
}
