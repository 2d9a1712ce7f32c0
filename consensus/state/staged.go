package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// treeWithStaged returns the tree and the end of the log including staged leaves.
func (l *statusLog) treeWithStaged() (*statuslog.Tree, logEnd) {
	if l.stagedTree == nil {
		return l.tree, l.end
	}

	return l.stagedTree, l.stagedEnd
}

// stageLeaves stores leaves beyond the log's size, where readers ignore them. They remain until a
// head pins them or a different log, or until they complete the local log that the national list
// pins.
func (m *Machine) stageLeaves(b *store.Batch, cmd *StageLeaves) error {
	p, err := m.provinceForUpdate(cmd.Province)
	if err != nil {
		return err
	}

	if err := p.log.stage(b, cmd, p.earliestLeafTime(), cmd.Now.Add(m.nationalChain.maxSkew())); err != nil {
		return err
	}

	if pinnedState := p.missingPinnedLog(); pinnedState != nil {
		return p.log.promoteStaged(b, *pinnedState)
	}

	return nil
}

// stage stores the leaves of cmd, which must be recorded between notBefore and notAfter.
func (l *statusLog) stage(b *store.Batch, cmd *StageLeaves, notBefore, notAfter trust.Time) error {
	if len(cmd.Leaves) == 0 {
		_, err := l.dropSomeStaged(b) // the leader repeats the command until none is left
		return err
	}

	baseTree, end := l.treeWithStaged()
	if cmd.FirstIndex > baseTree.Size() {
		return trust.Refuse(trust.Incomplete, "the leaves of %s start at index %d, but the stored log ends at %d",
			l.province, cmd.FirstIndex, baseTree.Size())
	}

	overlapCount := min(uint64(len(cmd.Leaves)), baseTree.Size()-cmd.FirstIndex)
	if err := l.db().checkLeavesMatch(b, cmd.FirstIndex, cmd.Leaves[:overlapCount]); err != nil {
		return err
	}

	rawLeaves := cmd.Leaves[overlapCount:]
	if len(rawLeaves) == 0 {
		return nil
	}

	leaves, end, err := l.parseLeaves(rawLeaves, baseTree.Size(), end, notBefore, notAfter)
	if err != nil {
		return err
	}

	l.putLeaves(b, leaves, cmd.UnverifiedIndexes)
	extendedTree := baseTree.Clone()
	for _, raw := range rawLeaves {
		extendedTree.AppendWithVisitor(raw, l.db().treeNodeWriter(b))
	}

	switch {
	case l.stagedTree == nil:
		l.stagedListDigest = cmd.ListDigest
	case l.stagedListDigest != cmd.ListDigest:
		l.stagedListDigest = trust.Digest{}
	}

	l.stagedTree = extendedTree
	l.stagedEnd = end
	return nil
}

// extensionWithinStaged returns the extension for a head that pins only a part of the staged
// leaves, or nil if the head pins a different log.
func (l *statusLog) extensionWithinStaged(b *store.Batch, h *head.Document) (*logExtension, error) {
	if h.Log.Size < l.tree.Size() {
		return nil, nil
	}

	tree, err := l.db().loadTree(b, h.Log.Size)
	if err != nil {
		return nil, err
	}

	if tree.Root() != h.Log.Root {
		return nil, nil
	}

	end := l.end
	if h.Log.Size > l.tree.Size() {
		lastLeaf, err := l.db().loadLeaf(b, h.Log.Size-1)
		if err != nil {
			return nil, err
		}

		end = endAfter(lastLeaf)
	}

	if end.RecordedAt > h.Issued {
		return nil, trust.Refuse(trust.FromFuture, "leaf %d of %s was recorded at %s, after its head was issued (%s)",
			h.Log.Size-1, l.province, end.RecordedAt, h.Issued)
	}

	nextLeaf, err := l.db().loadLeaf(b, h.Log.Size)
	if err != nil {
		return nil, err
	}

	restStaysStaged := nextLeaf.Recorded >= h.Issued
	if !restStaysStaged { // a leaf must not predate a head that does not include it (rule L1 of docs/spec.md)
		if err := l.requireStagedTrimmed(b, h.Log.Size); err != nil {
			return nil, err
		}
	}

	return &logExtension{baseSize: h.Log.Size, tree: tree, end: end, keepsStaged: restStaysStaged}, nil
}

// dropSomeStaged is trimStaged for all staged leaves.
func (l *statusLog) dropSomeStaged(b *store.Batch) (done bool, err error) {
	return l.trimStaged(b, l.tree.Size())
}

// dropAllStaged is dropSomeStaged without a bound on the work.
func (l *statusLog) dropAllStaged(b *store.Batch) error {
	for {
		done, err := l.dropSomeStaged(b)
		if err != nil {
			return err
		}

		if done {
			return nil
		}
	}
}

// requireStagedTrimmed is trimStaged for a command that needs the leaves gone. It returns errStale
// while some remain. The deletions are kept, so the next attempt continues them.
func (l *statusLog) requireStagedTrimmed(b *store.Batch, size uint64) error {
	done, err := l.trimStaged(b, size)
	if err != nil {
		return err
	}

	if !done {
		return errStale
	}

	return nil
}

// maxTrimmedKeys bounds the keys that one command deletes from a staged log.
const maxTrimmedKeys = 4096

// trimStaged deletes staged leaves from the end and reports whether the log is down to size. It
// stops after maxTrimmedKeys keys, because another province controls the amount and could otherwise
// stall all writes.
func (l *statusLog) trimStaged(b *store.Batch, size uint64) (done bool, err error) {
	if l.stagedTree == nil || l.stagedTree.Size() <= size {
		return true, nil
	}

	oldSize := l.stagedTree.Size()
	newSize := oldSize
	for keyCount := 0; newSize > size && keyCount < maxTrimmedKeys; newSize-- {
		n, err := l.db().dropLeaf(b, newSize-1)
		if err != nil {
			return false, err
		}

		keyCount += n
	}

	l.db().dropTreeNodes(b, newSize, oldSize)
	l.dirty = true
	if newSize == l.tree.Size() {
		l.stagedTree = nil
		l.stagedEnd = logEnd{}
		l.stagedListDigest = trust.Digest{}
		return true, nil
	}

	l.stagedTree, l.stagedEnd, err = l.db().loadPrefix(b, newSize)
	return newSize == size, err
}
