package files

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// stageBytes is the size from which fetched leaves are staged.
const stageBytes = 4 << 20

// acceptLog accepts the head with the leaves that the registry lacks.
func (j *job) acceptLog(ctx context.Context) error {
	held := j.held()
	if have := held.Log.Size; len(j.Leaves) > 0 && j.FirstNewLeaf <= have && have < j.head.Log.Size {
		update := j.update
		update.FirstLeafIndex = have
		update.Leaves = j.Leaves[have-j.FirstNewLeaf:]
		if err := j.cfg.Registry.AcceptUpdate(ctx, update); refusalCode(err) != trust.RootMismatch {
			return err
		}

		// Subtrees tell whether the source or the province is at fault.
	}

	remote := j.remote()
	if held.StagedLog.Size > held.Log.Size {
		if err := j.extend(ctx, remote, held.StagedLog); refusalCode(err) != trust.RootMismatch {
			return err
		}

		if err := j.cfg.Registry.StageLeaves(ctx, j.update); err != nil { // they belong to another log
			return err
		}
	}

	err := j.extend(ctx, remote, held.Log)
	if refusalCode(err) == trust.RootMismatch && held.Head != nil && !held.IsLocal && held.Head.Epoch == j.head.Epoch {
		return errors.Join(j.proveFork(ctx, remote, held), err)
	}

	return err
}

// extend fetches the leaves after have and accepts the head. The refusal is RootMismatch if have is
// not the start of the head's log.
func (j *job) extend(ctx context.Context, remote *remoteLog, have registry.LogInfo) error {
	run := j.update
	size := j.head.Log.Size
	if run.FirstLeafIndex = min(have.Size, size); 0 < run.FirstLeafIndex && run.FirstLeafIndex < size {
		before, err := remote.nodes(ctx).Tree(0, run.FirstLeafIndex)
		if err != nil {
			return err
		}

		if before.Root() != have.Root {
			return trust.Refuse(trust.RootMismatch, "the log that head %d pins does not start with the %d held leaves",
				j.head.Sequence, have.Size)
		}
	}

	if err := j.download(ctx, remote, &run); err != nil {
		return err
	}

	return j.cfg.Registry.AcceptUpdate(ctx, run)
}

// download appends the leaves of the head's log from run.From on to run, and stages run whenever it
// is large.
func (j *job) download(ctx context.Context, remote *remoteLog, run *registry.Update) error {
	from, to := run.FirstLeafIndex, j.head.Log.Size
	for size := 0; from < to; {
		leaves, err := remote.leavesFrom(ctx, from)
		if err != nil {
			return errors.Join(err, j.stage(ctx, run)) // the next attempt need not fetch them
		}

		run.Leaves = append(run.Leaves, leaves...)
		from = from + uint64(len(leaves))
		size = size + leaves.TotalBytes()
		j.mu.Lock()
		j.progress = &Progress{Province: j.code, Have: from, Of: to}
		j.mu.Unlock()
		if size >= stageBytes {
			if err := j.stage(ctx, run); err != nil {
				return err
			}

			size = 0
		}
	}

	return nil
}

// stage stages the leaves of run and removes them from it.
func (j *job) stage(ctx context.Context, run *registry.Update) error {
	if len(run.Leaves) == 0 {
		return nil
	}

	err := j.cfg.Registry.StageLeaves(ctx, *run)
	run.FirstLeafIndex = run.FirstLeafIndex + uint64(len(run.Leaves))
	run.Leaves = nil
	return err
}

// stagePinned completes the own log that the national list pins, if the log of the step's head begins
// with it. That head is of an earlier epoch and is not verified: it only says where the leaves are.
func (j *job) stagePinned(ctx context.Context, held *registry.Province) error {
	remote := j.remote()
	want := *held.MissingLog
	if j.head.Log.Size < want.Size {
		return nil
	}

	for size, root := range map[uint64]trust.Digest{held.Log.Size: held.Log.Root, want.Size: want.Root} {
		if tree, err := remote.nodes(ctx).Tree(0, size); err != nil || tree.Root() != root {
			return err
		}
	}

	for from := held.Log.Size; from < want.Size; {
		leaves, err := remote.leavesFrom(ctx, from)
		if err != nil {
			return err
		}

		run := registry.Update{Province: j.code, FirstLeafIndex: from, Leaves: leaves[:min(uint64(len(leaves)), want.Size-from)]}
		if err := j.cfg.Registry.StageLeaves(ctx, run); err != nil {
			return err
		}

		from += uint64(len(run.Leaves))
	}

	return nil
}

// proveFork finds the first leaf in which the head's log differs from the held one, and has the
// registry accept the proof.
func (j *job) proveFork(ctx context.Context, remote *remoteLog, held *registry.Province) error {
	log := held.Head.Log
	ours := statuslog.LogSide{
		Log: log,
		Leaf: func(index uint64) (none statuslog.Inclusion, _ error) {
			s, err := j.cfg.Registry.Subtree(j.code, log.Size, 0, index, statuslog.MaxLeafBytes)
			if err != nil || s == nil {
				return none, errors.Join(fmt.Errorf("reading leaf %d", index), err)
			}

			return statuslog.Inclusion{Leaf: s.Leaves[0], Path: s.Path}, nil
		},
	}

	theirs := statuslog.LogSide{
		Log: j.head.Log,
		Leaf: func(index uint64) (none statuslog.Inclusion, _ error) {
			leaves, err := remote.leavesFrom(ctx, index)
			if err != nil {
				return none, err
			}

			path, err := statuslog.SubtreePath(0, index, j.head.Log.Size, remote.nodes(ctx))
			return statuslog.Inclusion{Leaf: leaves[0], Path: path}, err
		},
	}

	fork, err := statuslog.FindFork(ours, theirs)
	if err != nil || fork == nil {
		return err
	}

	found := registry.Evidence{A: held.Head, B: j.head, Fork: fork}
	if err := j.cfg.Registry.AcceptProof(ctx, found.Proof()); err != nil {
		return err
	}

	return trust.Refuse(trust.Equivocation, "two logs differ in leaf %d", fork.Index)
}

// A remoteLog reads the log that a head pins from the subtrees of a source. All that it returns
// belongs to that log.
type remoteLog struct {
	*job
	path []openSubtree // from a subtree of the edge down to the last one read
}

type openSubtree struct {
	statuslog.Node
	file *delta.Subtree
}

func (j *job) remote() *remoteLog { return &remoteLog{job: j} }

// descend follows the subtrees that contain a leaf, until one is at most of the given level or has
// a file that reaches down to it. The file is nil in the first case.
func (r *remoteLog) descend(ctx context.Context, leaf uint64, level int) (openSubtree, error) {
	for depth, nodes := 0, r.edge; ; depth++ {
		n := nodes[slices.IndexFunc(nodes, func(n statuslog.Node) bool { return leaf < end(n) })]
		if int(n.Level) <= level {
			return openSubtree{Node: n}, nil
		}

		if depth == len(r.path) || r.path[depth].Node != n {
			name := delta.SubtreeName(r.code, n)
			file, err := fetch(ctx, r, name, func(raw []byte) (*delta.Subtree, error) {
				return delta.ReadSubtree(n, raw)
			})
			if err != nil {
				return openSubtree{}, err
			}

			r.path = append(r.path[:depth], openSubtree{n, file})
		}

		s := r.path[depth]
		if nodes = s.file.Children(n); len(nodes) == 0 || int(nodes[0].Level) <= level {
			return s, nil
		}
	}
}

// leavesFrom returns at least one leaf from an index on, which must be in the log.
func (r *remoteLog) leavesFrom(ctx context.Context, index uint64) (delta.Leaves, error) {
	s, err := r.descend(ctx, index, -1)
	if err != nil {
		return nil, err
	}

	return s.file.Leaves[index-s.Start():], nil
}

// nodes returns the roots of the log's perfect subtrees.
func (r *remoteLog) nodes(ctx context.Context) statuslog.NodeLookup {
	return func(level uint, index uint64) (trust.Digest, error) {
		s, err := r.descend(ctx, index<<level, int(level))
		if err != nil || s.file == nil {
			return s.Hash, err
		}

		return s.file.Root(s.Node, level, index), nil
	}
}
