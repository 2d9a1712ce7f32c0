package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

// compact runs the cheap checks of a compaction statement. A Builder does the work that grows with the log.
func (m *Machine) compact(b *store.Batch, c *Compact) error {
	d, err := compaction.Read(c.Raw)
	if err != nil {
		return err
	}
	p, err := m.member(d.Province)
	if err != nil {
		return err
	}
	if p.log.compaction != nil && p.log.compaction.Digest == d.Digest {
		p.log.setCompaction(b, d) // it may be signed by other keys now
		return nil
	}
	if n := p.log.next; n != nil && n.builder != nil && n.digest == d.Digest {
		return nil
	}
	if d.Session > p.entry.Session {
		return trust.Refuse(trust.WrongSession, "compaction of the log of %s in session %d, want at most %d", d.Province, d.Session, p.entry.Session)
	}
	if err := d.CheckTime(c.Now, m.national.list.Policy.Skew); err != nil {
		return err
	}
	l, err := m.compactionList(p, c, d)
	if err != nil {
		return err
	}
	held, end := p.log.stagedTree()
	if held.Size() == 0 {
		return p.log.startGeneration(b, d)
	}
	if d.Old.Generation > p.log.generation && p.head != nil && p.head.Issued <= d.HistoryFrom {
		return p.log.restart(b, d, p.local) // the missed generations can no longer be followed
	}
	if err := p.log.checkNext(d); err != nil {
		return err
	}
	if held.Size() < d.Old.Size {
		return p.compactPartial(b, d, end)
	}
	return m.startBuilding(b, p, c, d, l)
}

// compactionList returns the trust list under which the old log is checked. For a local log this is the list in force, and the
// compacted part must be published. For a foreign log it is the list that c.Head pins.
func (m *Machine) compactionList(p *province, c *Compact, d *compaction.Document) (*list.Summary, error) {
	if p.local && !m.recovery.active() {
		if err := p.checkWritable(); err != nil {
			return nil, err
		}
		return p.ownCompactionList(d)
	}
	if _, err := m.adoptable(d.Province); err != nil {
		return nil, err
	}
	h, err := head.Read(c.Head)
	if err != nil {
		return nil, err
	}
	if err := h.CheckFollows(p.head, p.entry, c.Now, m.national.list.Policy); err != nil {
		return nil, err
	}
	if p.evidence != nil {
		return nil, trust.Refuse(trust.Equivocation, "%s contradicted itself in session %d; a new session is needed: %s", p.code, p.session, p.evidence.Why)
	}
	if h.Log.Generation < d.New.Generation {
		return nil, trust.Refuse(trust.WrongSuccession, "generation %d of the log of %s, the head pins %d", d.New.Generation, p.code, h.Log.Generation)
	}
	l, err := p.pinnedList(c.Brought, h)
	if err != nil {
		return nil, err
	}
	return l, l.CheckTime(c.Now, m.national.list.Policy.Skew)
}

func (p *province) ownCompactionList(d *compaction.Document) (*list.Summary, error) {
	switch {
	case p.log.diverged || p.list == nil || p.head == nil || p.head.Session != p.session:
		return nil, trust.Refuse(trust.NotReady, "%s has not signed a head in session %d", p.code, p.session)
	case d.Session != p.session:
		return nil, trust.Refuse(trust.WrongSession, "compaction of the log of %s in session %d, want %d", d.Province, d.Session, p.session)
	case d.Old.Generation != p.log.generation:
		return nil, trust.Refuse(trust.WrongSuccession, "compaction of generation %d of the log of %s, it is %d", d.Old.Generation, p.code, p.log.generation)
	case d.Old.Size > p.headSize():
		return nil, trust.Refuse(trust.NotReady, "compaction of %d leaves of %s, its last head pins %d", d.Old.Size, p.code, p.headSize())
	}
	return &p.list.Summary, nil
}

// checkNext checks that the statement continues the stored generation.
func (l *statusLog) checkNext(d *compaction.Document) error {
	if l.compaction != nil {
		return d.CheckFollows(&l.compaction.Statement)
	}
	if d.Old.Generation != l.generation {
		return trust.Refuse(trust.WrongSuccession, "compaction of generation %d of the log of %s, the stored one is %d", d.Old.Generation, l.code, l.generation)
	}
	return nil
}

// startGeneration adopts the statement for an empty log.
func (l *statusLog) startGeneration(b *store.Batch, d *compaction.Document) error {
	if l.compaction != nil && d.New.Generation < l.compaction.New.Generation {
		return trust.Refuse(trust.Rollback, "generation %d of the log of %s, below %d", d.New.Generation, l.code, l.compaction.New.Generation)
	}
	l.useGeneration(b, d.New.Generation, d)
	l.setCompaction(b, d)
	return l.recount(b)
}

// compactPartial handles a statement that covers more leaves than are stored. Normally the missing leaves must be fetched first. If
// some were dropped and this cluster was offline for longer than the retention time, it cannot check the statement and restarts the
// log.
func (p *province) compactPartial(b *store.Batch, d *compaction.Document, end logEnd) error {
	held, _ := p.log.stagedTree()
	if last := d.Dropped[len(d.Dropped)-1].Until; last <= end.Position || p.head == nil || p.head.Issued > d.HistoryFrom {
		return trust.Refuse(trust.Incomplete, "compaction of %d leaves of %s, only %d are stored", d.Old.Size, p.code, held.Size())
	}
	return p.log.restart(b, d, p.local)
}

// restart deletes the log and adopts the statement, like a cluster that has just joined.
func (l *statusLog) restart(b *store.Batch, d *compaction.Document, own bool) error {
	if own {
		if err := l.reservePositions(b); err != nil {
			return err
		}
	}
	l.clear(b)
	return l.startGeneration(b, d)
}

func (l *statusLog) setCompaction(b *store.Batch, d *compaction.Document) {
	l.compaction, l.dirty = d, true
	b.Set(store.CompactionKey(l.code, d.New.Generation), d.Raw)
}

// loadCompaction reads the statement that started the generation in force.
func (l *statusLog) loadCompaction(r store.Reader) (err error) {
	l.compaction, err = loadDocument(r, store.CompactionKey(l.code, l.generation), compaction.Read)
	return err
}

// checkPrefix checks that the generation's statement is stored, and that the log starts with the root in that statement. The log
// consists of the first base stored leaves, followed by raws.
func (l *statusLog) checkPrefix(r store.Reader, generation, base uint64, raws [][]byte) error {
	if generation == 0 {
		return nil
	}
	s := l.compaction
	if s == nil || s.New.Generation != generation {
		return trust.Refuse(trust.Incomplete, "the statement that started generation %d of the log of %s is not stored", generation, l.code)
	}
	size := s.New.Size
	if l.tree.Size() >= size {
		return nil
	}
	if end := base + uint64(len(raws)); end < size {
		return trust.Refuse(trust.RootMismatch, "a head pins %d leaves of generation %d of %s, which began with %d", end, generation, l.code, size)
	}
	tree, err := logStore{l.code, generation}.tree(r, min(base, size))
	if err != nil {
		return err
	}
	for _, raw := range raws[:size-tree.Size()] {
		tree.Append(raw)
	}
	if tree.Root() != s.New.Root {
		return trust.Refuse(trust.RootMismatch, "the first %d leaves of generation %d of %s give root %s, its statement says %s",
			size, generation, l.code, tree.Root().Short(), s.New.Root.Short())
	}
	return nil
}
