package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// stagedTree returns the tree and the end of the log including staged leaves.
func (l *statusLog) stagedTree() (*statuslog.Tree, logEnd) {
	if l.staged == nil {
		return l.tree, l.end
	}

	return l.staged, l.stagedEnd
}

// stageLeaves stores leaves beyond the log's size, where readers ignore them. They remain until a head
// pins them or a different log, or until they complete the own log that the national list pins.
func (m *Machine) stageLeaves(b *store.Batch, c *StageLeaves) error {
	p, err := m.acceptableProvince(c.Province)
	if err != nil {
		return err
	}

	if err := p.log.stage(b, c, p.earliestLeaf(), c.Now.Add(m.national.skew())); err != nil {
		return err
	}

	if pinned := p.missingLog(); pinned != nil {
		return p.log.reachPinned(b, *pinned)
	}

	return nil
}

// stage stores the leaves of c, which must be recorded between notBefore and until.
func (l *statusLog) stage(b *store.Batch, c *StageLeaves, notBefore, until trust.Time) error {
	if len(c.Leaves) == 0 {
		_, err := l.dropStaged(b) // the leader repeats the command until none is left
		return err
	}

	base, end := l.stagedTree()
	if c.From > base.Size() {
		return trust.Refuse(trust.Incomplete, "leaves of %s from %d, the log is stored up to %d",
			l.code, c.From, base.Size())
	}

	held := min(uint64(len(c.Leaves)), base.Size()-c.From)
	if err := l.db().checkSame(b, c.From, c.Leaves[:held]); err != nil {
		return err
	}

	raws := c.Leaves[held:]
	if len(raws) == 0 {
		return nil
	}

	leaves, end, err := l.readLeaves(raws, base.Size(), end, notBefore, until)
	if err != nil {
		return err
	}

	l.putLeaves(b, leaves, c.Unverified)
	longer := base.Clone()
	for _, raw := range raws {
		longer.AppendWithVisitor(raw, l.db().putNodes(b))
	}

	switch {
	case l.staged == nil:
		l.stagedList = c.List
	case l.stagedList != c.List:
		l.stagedList = trust.Digest{}
	}

	l.staged = longer
	l.stagedEnd = end
	return nil
}

// withinStaged returns the tail for a head that pins only a part of the staged leaves, or nil if
// the head pins a different log.
func (l *statusLog) withinStaged(b *store.Batch, h *head.Document) (*tail, error) {
	if h.Log.Size < l.tree.Size() {
		return nil, nil
	}

	tree, err := l.db().tree(b, h.Log.Size)
	if err != nil {
		return nil, err
	}

	if tree.Root() != h.Log.Root {
		return nil, nil
	}

	end := l.end
	if h.Log.Size > l.tree.Size() {
		last, err := l.db().leaf(b, h.Log.Size-1)
		if err != nil {
			return nil, err
		}

		end = endAfter(last)
	}

	if end.Recorded > h.Issued {
		return nil, trust.Refuse(trust.FromFuture, "leaf %d of %s recorded %s, after its head (%s)",
			h.Log.Size-1, l.code, end.Recorded, h.Issued)
	}

	next, err := l.db().leaf(b, h.Log.Size)
	if err != nil {
		return nil, err
	}

	restStaysStaged := next.Recorded >= h.Issued
	if !restStaysStaged { // a leaf must not predate a head that lacks it (rule L1 of docs/spec.md)
		if err := l.trimStagedOrStale(b, h.Log.Size); err != nil {
			return nil, err
		}
	}

	return &tail{base: h.Log.Size, tree: tree, end: end, stays: restStaysStaged}, nil
}

// dropStaged is trimStaged for all staged leaves.
func (l *statusLog) dropStaged(b *store.Batch) (done bool, err error) {
	return l.trimStaged(b, l.tree.Size())
}

// dropAllStaged is dropStaged without a bound on the work.
func (l *statusLog) dropAllStaged(b *store.Batch) error {
	for {
		done, err := l.dropStaged(b)
		if err != nil || done {
			return err
		}
	}
}

// trimStagedOrStale is trimStaged for a command that needs the leaves gone. It returns errStale
// while some remain. The deletions are kept, so the next attempt continues them.
func (l *statusLog) trimStagedOrStale(b *store.Batch, size uint64) error {
	done, err := l.trimStaged(b, size)
	if err != nil {
		return err
	}

	if !done {
		return errStale
	}

	return nil
}

// trimKeys bounds the keys that one command deletes from a staged log.
const trimKeys = 4096

// trimStaged deletes staged leaves from the end and reports whether the log is down to size. It
// stops after trimKeys keys, because another province controls the amount and could otherwise stall
// all writes.
func (l *statusLog) trimStaged(b *store.Batch, size uint64) (done bool, err error) {
	if l.staged == nil || l.staged.Size() <= size {
		return true, nil
	}

	to := l.staged.Size()
	from := to
	for keys := 0; from > size && keys < trimKeys; from-- {
		n, err := l.db().dropLeaf(b, from-1)
		if err != nil {
			return false, err
		}

		keys += n
	}

	l.db().dropNodes(b, from, to)
	l.dirty = true
	if from == l.tree.Size() {
		l.staged = nil
		l.stagedEnd = logEnd{}
		l.stagedList = trust.Digest{}
		return true, nil
	}

	l.staged, l.stagedEnd, err = l.db().prefix(b, from)
	return from == size, err
}
