package files

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// stageThresholdBytes is the size at which fetched leaves are staged.
const stageThresholdBytes = 4 << 20

// acceptLog accepts the head with the leaves that the registry is missing.
func (j *syncJob) acceptLog(ctx context.Context) error {
	storedState := j.storedState()
	storedSize := storedState.Log.Size
	canUseAttachedLeaves := len(j.Leaves) > 0 && j.FirstNewLeaf <= storedSize && storedSize < j.head.Log.Size
	if canUseAttachedLeaves {
		update := j.update
		update.FirstLeafIndex = storedSize
		update.Leaves = j.Leaves[storedSize-j.FirstNewLeaf:]
		if err := j.cfg.Registry.AcceptUpdate(ctx, update); refusalCode(err) != trust.RootMismatch {
			return err
		}

		// Subtrees tell whether the source or the province is at fault.
	}

	remote := j.newRemoteLog()
	if storedState.StagedLog.Size > storedState.Log.Size {
		if err := j.extendLog(ctx, remote, storedState.StagedLog); refusalCode(err) != trust.RootMismatch {
			return err
		}

		// The staged leaves belong to a different log, so drop them.
		if err := j.cfg.Registry.StageLeaves(ctx, j.update); err != nil {
			return err
		}
	}

	err := j.extendLog(ctx, remote, storedState.Log)
	if refusalCode(err) == trust.RootMismatch && storedState.Head != nil && !storedState.IsLocal &&
		storedState.Head.Epoch == j.head.Epoch {
		return errors.Join(j.proveLogFork(ctx, remote, storedState), err)
	}

	return err
}

// extendLog fetches the leaves that follow prefix and accepts the head. The refusal is RootMismatch
// if the head's log does not start with prefix.
func (j *syncJob) extendLog(ctx context.Context, remote *remoteLog, prefix registry.LogInfo) error {
	update := j.update
	size := j.head.Log.Size
	if update.FirstLeafIndex = min(prefix.Size, size); 0 < update.FirstLeafIndex && update.FirstLeafIndex < size {
		prefixTree, err := remote.subtreeRoots(ctx).Tree(0, update.FirstLeafIndex)
		if err != nil {
			return err
		}

		if prefixTree.Root() != prefix.Root {
			return trust.Refuse(trust.RootMismatch,
				"the log that head %d pins does not start with the %d stored leaves", j.head.Sequence, prefix.Size)
		}
	}

	if err := j.downloadLeaves(ctx, remote, &update); err != nil {
		return err
	}

	return j.cfg.Registry.AcceptUpdate(ctx, update)
}

// downloadLeaves appends the leaves of the head's log to update, starting at update.FirstLeafIndex,
// and stages them whenever enough have accumulated.
func (j *syncJob) downloadLeaves(ctx context.Context, remote *remoteLog, update *registry.Update) error {
	nextIndex, logSize := update.FirstLeafIndex, j.head.Log.Size
	for pendingBytes := 0; nextIndex < logSize; {
		leaves, err := remote.leavesFrom(ctx, nextIndex)
		if err != nil {
			// Stage the leaves so far, so that the next attempt need not fetch them.
			return errors.Join(err, j.stageLeaves(ctx, update))
		}

		update.Leaves = append(update.Leaves, leaves...)
		nextIndex += uint64(len(leaves))
		pendingBytes += leaves.TotalBytes()
		j.mu.Lock()
		j.progress = &Progress{Province: j.province, FetchedLeaves: nextIndex, TotalLeaves: logSize}
		j.mu.Unlock()
		if pendingBytes >= stageThresholdBytes {
			if err := j.stageLeaves(ctx, update); err != nil {
				return err
			}

			pendingBytes = 0
		}
	}

	return nil
}

// stageLeaves stages the leaves of update and removes them from it.
func (j *syncJob) stageLeaves(ctx context.Context, update *registry.Update) error {
	if len(update.Leaves) == 0 {
		return nil
	}

	err := j.cfg.Registry.StageLeaves(ctx, *update)
	update.FirstLeafIndex += uint64(len(update.Leaves))
	update.Leaves = nil
	return err
}

// stagePinnedLog completes the local log that the national list pins, if the log of the entry's
// head begins with it. That head is of an earlier epoch and is not verified: it only says where the
// leaves are.
func (j *syncJob) stagePinnedLog(ctx context.Context, storedState *registry.Province) error {
	remote := j.newRemoteLog()
	pinnedLog := *storedState.MissingLog
	if j.head.Log.Size < pinnedLog.Size {
		return nil
	}

	rootsBySize := map[uint64]trust.Digest{
		storedState.Log.Size: storedState.Log.Root,
		pinnedLog.Size:       pinnedLog.Root,
	}

	for size, root := range rootsBySize {
		tree, err := remote.subtreeRoots(ctx).Tree(0, size)
		if err != nil {
			return err
		}

		if tree.Root() != root {
			return nil // this source has a different log
		}
	}

	for nextIndex := storedState.Log.Size; nextIndex < pinnedLog.Size; {
		leaves, err := remote.leavesFrom(ctx, nextIndex)
		if err != nil {
			return err
		}

		update := registry.Update{
			Province:       j.province,
			FirstLeafIndex: nextIndex,
			Leaves:         leaves[:min(uint64(len(leaves)), pinnedLog.Size-nextIndex)],
		}
		if err := j.cfg.Registry.StageLeaves(ctx, update); err != nil {
			return err
		}

		nextIndex += uint64(len(update.Leaves))
	}

	return nil
}

// proveLogFork finds the first leaf in which the head's log differs from the stored log, and has
// the registry accept the proof.
func (j *syncJob) proveLogFork(ctx context.Context, remote *remoteLog, storedState *registry.Province) error {
	storedLog := storedState.Head.Log
	localSide := statuslog.LogSide{
		Log: storedLog,
		FetchLeaf: func(index uint64) (none statuslog.Inclusion, _ error) {
			s, err := j.cfg.Registry.Subtree(j.province, storedLog.Size, 0, index, statuslog.MaxLeafBytes)
			if err != nil || s == nil {
				return none, errors.Join(fmt.Errorf("reading leaf %d", index), err)
			}

			return statuslog.Inclusion{Leaf: s.Leaves[0], Path: s.Path}, nil
		},
	}

	remoteSide := statuslog.LogSide{
		Log: j.head.Log,
		FetchLeaf: func(index uint64) (none statuslog.Inclusion, _ error) {
			leaves, err := remote.leavesFrom(ctx, index)
			if err != nil {
				return none, err
			}

			path, err := statuslog.SubtreePath(0, index, j.head.Log.Size, remote.subtreeRoots(ctx))
			return statuslog.Inclusion{Leaf: leaves[0], Path: path}, err
		},
	}

	fork, err := statuslog.FindFork(localSide, remoteSide)
	if err != nil {
		return err
	}

	if fork == nil {
		return nil // one log extends the other
	}

	forkEvidence := registry.Evidence{A: storedState.Head, B: j.head, Fork: fork}
	if err := j.cfg.Registry.AcceptProof(ctx, forkEvidence.Proof()); err != nil {
		return err
	}

	return trust.Refuse(trust.Equivocation, "the two logs differ at leaf %d", fork.Index)
}

// A remoteLog reads the log that a head pins from the subtrees of a source. Everything it returns
// belongs to that log.
type remoteLog struct {
	*syncJob
	descentPath []loadedSubtree // from a subtree of the edge down to the last one read
}

type loadedSubtree struct {
	statuslog.Node
	file *mirrorfile.Subtree
}

func (j *syncJob) newRemoteLog() *remoteLog { return &remoteLog{syncJob: j} }

// descendToLevel walks down the subtrees that contain a leaf. It stops at the first subtree that is
// at or below the given level, or whose file reaches down to that level. In the first case the
// result's file is nil.
func (r *remoteLog) descendToLevel(ctx context.Context, leafIndex uint64, level int) (loadedSubtree, error) {
	for depth, nodes := 0, r.edge; ; depth++ {
		n := nodes[slices.IndexFunc(nodes, func(n statuslog.Node) bool { return leafIndex < subtreeEnd(n) })]
		if int(n.Level) <= level {
			return loadedSubtree{Node: n}, nil
		}

		if depth == len(r.descentPath) || r.descentPath[depth].Node != n {
			name := mirrorfile.SubtreeName(r.province, n)
			file, err := fetchAndParse(ctx, r, name, func(raw []byte) (*mirrorfile.Subtree, error) {
				return mirrorfile.ReadSubtree(n, raw)
			})
			if err != nil {
				return loadedSubtree{}, err
			}

			r.descentPath = append(r.descentPath[:depth], loadedSubtree{n, file})
		}

		s := r.descentPath[depth]
		if nodes = s.file.Children(n); len(nodes) == 0 || int(nodes[0].Level) <= level {
			return s, nil
		}
	}
}

// leavesFrom returns at least one leaf starting at index, which must be in the log.
func (r *remoteLog) leavesFrom(ctx context.Context, index uint64) (mirrorfile.Leaves, error) {
	s, err := r.descendToLevel(ctx, index, -1)
	if err != nil {
		return nil, err
	}

	return s.file.Leaves[index-s.Start():], nil
}

// subtreeRoots returns the roots of the log's perfect subtrees.
func (r *remoteLog) subtreeRoots(ctx context.Context) statuslog.NodeLookup {
	return func(level uint, index uint64) (trust.Digest, error) {
		s, err := r.descendToLevel(ctx, index<<level, int(level))
		if err != nil {
			return s.Hash, err
		}

		if s.file == nil {
			return s.Hash, nil
		}

		return s.file.RootAt(s.Node, level, index), nil
	}
}
