package state

import (
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/compaction"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/registry"
)

// next is how far a log has come on the way to another generation. First every node makes the generation beside applying (Making).
// Then one command puts it in force, or notes why it is refused. What was dropped is removed afterwards, little by little.
type transition struct {
	since   uint64 // index of the entry that took the statement
	digest  trust.Digest
	lists   []trust.Digest // under which what may go is judged: the first that lets it is enough
	local   bool           // the log is written here
	refusal *trust.Refusal // why the generation was refused; nil: it was not
	sweep   uint64         // 1 + the position from which on dropped batches are still stored; 0: the generation is not in force yet

	making *Builder // nil: it is refused or in force
}

// nextRecord is how next is stored. The statement itself is stored as all that started a generation are.
type nextRecord struct {
	_          struct{} `cbor:",toarray"`
	Since      uint64
	Digest     trust.Digest
	Generation uint64
	Lists      []trust.Digest
	Local      bool
	Code       trust.RefusalCode
	Detail     string
	Sweep      uint64
}

func (l *statusLog) saveNext(b *store.Batch) {
	n := l.next
	r := nextRecord{Since: n.since, Digest: n.digest, Lists: n.lists, Local: n.local, Sweep: n.sweep}
	if n.making != nil {
		r.Generation = n.making.Statement.New.Generation
	}
	if n.refusal != nil {
		r.Code, r.Detail = n.refusal.Code, n.refusal.Detail
	}
	b.Set(store.NextKey(l.code), encode(r))
	l.dirty = true
}

func (l *statusLog) loadNext(v *store.View) error {
	var r nextRecord
	found, err := loadOptional(v, store.NextKey(l.code), &r)
	if err != nil || !found {
		return err
	}
	l.next = &transition{since: r.Since, digest: r.Digest, lists: r.Lists, local: r.Local, sweep: r.Sweep}
	switch {
	case r.Code != "":
		l.next.refusal = &trust.Refusal{Code: r.Code, Detail: r.Detail}
	case r.Sweep == 0:
		raw, err := v.Load(store.CompactionKey(l.code, r.Generation))
		if err != nil {
			return err
		}
		d, err := compaction.Read(raw)
		if err != nil {
			return fault(err)
		}
		l.next.making = newMaking(l.compaction, d, r.Since, r.Lists)
	}
	return nil
}

// next appends how far a log has come on the way to another generation. It stands last in a summary, and mostly there is nothing.
func (c canon) next(n *transition) canon {
	if n == nil {
		return c
	}
	c = c.number(n.since).digest(n.digest).flag(n.local).number(n.sweep).flag(n.refusal != nil)
	if n.refusal != nil {
		c = c.text(string(n.refusal.Code))
	}
	return c
}

// picture returns it as others see it.
func (n *transition) picture() *registry.NextGeneration {
	if n == nil {
		return nil
	}
	return &registry.NextGeneration{Statement: n.digest, List: n.lists[0], Since: n.since, Refusal: n.refusal, InForce: n.sweep > 0}
}

// startMaking takes a statement that every cheap check has passed.
func (m *Machine) startMaking(b *store.Batch, p *province, c *Compact, d *compaction.Document, l *list.Summary) error {
	switch n := p.log.next; {
	case n == nil, n.refusal != nil, n.local && m.recovery.active(): // the last was taken before the cluster lost what it had published
	case n.sweep > 0:
		return trust.Refuse(trust.NotReady, "what generation %d of the log of %s dropped is still being removed", p.log.generation, p.code)
	default:
		return trust.Refuse(trust.NotReady, "generation %d of the log of %s is being made by another statement", d.New.Generation, p.code)
	}
	p.log.stopMaking(b)
	lists := []trust.Digest{l.Digest}
	if c.List != nil {
		b.Set(store.ListKey(p.code, l.Digest), c.List)
	}
	if p.list != nil && p.list.Digest != l.Digest {
		lists = append(lists, p.list.Digest) // a later list may have closed the span of a key that signed what was dropped
	}
	b.Set(store.CompactionKey(p.code, d.New.Generation), d.Raw)
	p.log.next = &transition{since: m.entry, digest: d.Digest, lists: lists, local: p.local && !m.recovery.active(), making: newMaking(p.log.compaction, d, m.entry, lists)}
	p.log.saveNext(b)
	return nil
}

// stopMaking gives up a generation that is being made: the log is no longer the one that it is made of, or what may go is
// judged otherwise now. Whoever wants it proposes the statement again.
func (l *statusLog) stopMaking(b *store.Batch) {
	if l.next == nil || l.next.making == nil {
		return
	}
	l.next.discard(b)
	b.Delete(store.NextKey(l.code))
	l.next, l.dirty = nil, true
}

// discard stops the builder and deletes its output.
func (n *transition) discard(b *store.Batch) {
	built := n.making.target()
	n.making.End()
	n.making = nil
	b.Delete(store.CompactionKey(built.code, built.generation))
	built.dropAll(b)
}

// changeGeneration puts the generation in force that most nodes have made. A node that has not finished finishes here, by
// itself: the others do not wait for it. One that comes to something else stops.
func (m *Machine) changeGeneration(b *store.Batch, c *ChangeGeneration) error {
	p := m.provinces[c.Province]
	if p == nil || p.log.next == nil || p.log.next.since != c.Since || p.log.next.making == nil {
		return nil // it was changed, or given up
	}
	if p.log.next.local && m.recovery.active() { // others may hold heads of the old generation that this cluster lacks
		p.log.stopMaking(b)
		return nil
	}
	if c.Code != "" {
		p.log.next.discard(b)
		p.log.next.refusal = &trust.Refusal{Code: c.Code, Detail: c.Detail}
		p.log.saveNext(b)
		return nil
	}
	if p.pending != nil {
		return trust.Refuse(trust.NotReady, "a head of %s waits for its signature", p.code)
	}
	made := p.log.next.making
	if err := made.finish(b); err != nil {
		return err
	}
	return p.log.putInForce(b, made)
}

func (l *statusLog) putInForce(b *store.Batch, made *Builder) error {
	d := made.Statement
	staged := l.staged != nil
	size := l.tree.Size() - d.DropsBelow(l.end.Position)
	l.generation, l.compaction, l.tree = d.New.Generation, d, made.tree
	if staged {
		var err error
		if l.tree, err = l.db().tree(b, size); err != nil {
			return err
		}
		l.staged = made.tree
	}
	l.next = &transition{since: l.next.since, digest: d.Digest, lists: l.next.lists, local: l.next.local, sweep: 1}
	l.saveNext(b)
	if err := made.recount(b, l); err != nil {
		return err
	}
	l.keepCount(b)
	return nil
}

// sweepSteps bounds what one command removes of what was dropped: events, and 16 for each search for a leaf.
const sweepSteps = 4096

// sweepLog removes a part of what the last compaction dropped, and in the end the old generation.
func (m *Machine) sweepLog(b *store.Batch, c *SweepLog) error {
	p := m.provinces[c.Province]
	if p == nil || p.log.next == nil || p.log.next.sweep == 0 {
		return nil
	}
	return p.log.sweep(b)
}

func (l *statusLog) sweep(b *store.Batch) error {
	old, from, steps := logStore{l.code, l.compaction.Old.Generation}, l.next.sweep-1, 0
	for _, r := range l.compaction.Dropped {
		if r.Until <= from {
			continue
		}
		position := max(r.From, from)
		index, k, err := old.find(b, position, 0, anySize)
		if err != nil {
			return err
		}
		steps += 16
		for ; k != nil && position < r.Until; position, index = position+1, index+1 {
			if steps >= sweepSteps {
				l.next.sweep = 1 + position
				l.saveNext(b)
				return nil
			}
			n, err := old.sweepLeaf(b, index)
			if err != nil {
				return err
			}
			steps += n
		}
	}
	old.dropAll(b)
	b.Delete(store.NextKey(l.code))
	l.next, l.dirty = nil, true
	return nil
}
