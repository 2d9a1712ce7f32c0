package state

import (
	"cmp"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// stagedTree returns the tree with the staged leaves, which is at least the log's tree.
func (l *statusLog) stagedTree() (*statuslog.Tree, logEnd) {
	if l.staged == nil {
		return l.tree, l.end
	}
	return l.staged, l.stagedEnd
}

// stageLeaves stores leaves that no adopted head pins yet. They lie beyond the log's size, where nothing reads them,
// and stay until a head that pins them is adopted, or one that proves that they are of another log.
func (m *Machine) stageLeaves(b *store.Batch, c *StageLeaves) error {
	p, err := m.adoptable(c.Province)
	if err != nil {
		return err
	}
	return p.log.stage(b, c, p.earliestLeaf(), c.Now.Add(m.national.skew()))
}

// stage stores the leaves of c, which must be recorded between notBefore and until.
func (l *statusLog) stage(b *store.Batch, c *StageLeaves, notBefore, until trust.Time) error {
	if len(c.Leaves) == 0 {
		_, err := l.dropStaged(b) // who asked for it asks again
		return err
	}
	base, end := l.stagedTree()
	if c.Generation != l.generation && base.Size() > 0 {
		return trust.Refuse(trust.Incomplete, "leaves of generation %d of %s, held is %d", c.Generation, l.code, l.generation)
	}
	if c.Generation > 0 && (l.compaction == nil || l.compaction.New.Generation != c.Generation) {
		return trust.Refuse(trust.Incomplete, "the statement that started generation %d of the log of %s is not held", c.Generation, l.code)
	}
	if c.From > base.Size() {
		return trust.Refuse(trust.Incomplete, "leaves of %s from %d, the log is held up to %d", l.code, c.From, base.Size())
	}
	held := min(uint64(len(c.Leaves)), base.Size()-c.From)
	if err := l.db().checkHeld(b, c.From, c.Leaves[:held]); err != nil {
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
	l.generation = c.Generation
	l.putLeaves(b, leaves, c.Unverified)
	longer := base.Clone()
	for _, raw := range raws {
		longer.AppendNoting(raw, l.db().putNodes(b))
	}
	switch {
	case l.staged == nil:
		l.stagedList = c.List
	case l.stagedList != c.List:
		l.stagedList = trust.Digest{}
	}
	l.staged, l.stagedEnd = longer, end
	return nil
}

// withinStaged returns the log up to the size that h pins, when that lies within what is staged and has the pinned
// root. Nil: what is staged is of another log than the one that h pins.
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
		return nil, trust.Refuse(trust.FromFuture, "leaf %d of %s recorded %s, after its head (%s)", h.Log.Size-1, l.code, end.Recorded, h.Issued)
	}
	next, err := l.db().leaf(b, h.Log.Size)
	if err != nil {
		return nil, err
	}
	stays := next.Recorded >= h.Issued
	if !stays { // a leaf that is older than the head that lacks it must not follow it
		if done, err := l.trimStaged(b, h.Log.Size); err != nil || !done {
			return nil, cmp.Or(err, errMoved)
		}
	}
	return &tail{base: h.Log.Size, tree: tree, end: end, stays: stays}, nil
}

// dropStaged removes leaves that no head has pinned, as many as one command may, and reports whether none is left.
func (l *statusLog) dropStaged(b *store.Batch) (done bool, err error) {
	return l.trimStaged(b, l.tree.Size())
}

// trimStaged removes staged leaves from the last one on, until size leaves are left or as much has gone as one command may remove:
// another province decides how much is staged, and every write would wait for it. It reports whether size leaves are left.
func (l *statusLog) trimStaged(b *store.Batch, size uint64) (done bool, err error) {
	if l.staged == nil || l.staged.Size() <= size {
		return true, nil
	}
	l.stopMaking(b)
	to := l.staged.Size()
	from := to
	for keys := 0; from > size && keys < sweepSteps; from-- {
		n, err := l.db().dropLeaf(b, from-1)
		if err != nil {
			return false, err
		}
		keys += n
	}
	l.db().dropNodes(b, from, to)
	l.dirty = true
	if from == l.tree.Size() {
		l.staged, l.stagedEnd, l.stagedList = nil, logEnd{}, trust.Digest{}
		return true, nil
	}
	l.staged, l.stagedEnd, err = l.db().prefix(b, from)
	return from == size, err
}
