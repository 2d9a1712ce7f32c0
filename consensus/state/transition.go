package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

// A transition tracks a change of generation. First every node runs a Builder. Then ChangeGeneration switches to the result or records
// a refusal. Finally SweepLog commands delete the dropped data.
type transition struct {
	since   uint64 // index of the entry with the Compact command
	digest  trust.Digest
	lists   []trust.Digest // the statement must be valid under one of these trust lists
	local   bool           // the log is written here
	refusal *trust.Refusal // nil unless the statement was rejected
	sweep   uint64         // 1 + the first position that is not swept yet; 0: the generation is not in force yet

	builder *Builder // nil once rejected or in force
}

// nextRecord is the stored form of a transition. The statement is stored under its store.CompactionKey.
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
	if n.builder != nil {
		r.Generation = n.builder.Statement.New.Generation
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
		l.next.builder = NewBuilder(l.compaction, d, r.Since, r.Lists)
	}
	return nil
}

// next appends nothing for nil, so it must come last in a summary.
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

func (n *transition) view() *registry.NextGeneration {
	if n == nil {
		return nil
	}
	return &registry.NextGeneration{Statement: n.digest, List: n.lists[0], Since: n.since, Refusal: n.refusal, InForce: n.sweep > 0}
}

// startBuilding starts a transition for a statement that has passed the cheap checks.
func (m *Machine) startBuilding(b *store.Batch, p *province, c *Compact, d *compaction.Document, l *list.Summary) error {
	switch n := p.log.next; {
	case n == nil, n.refusal != nil, n.local && m.recovery.active(): // in the last case, the transition predates the loss of state
	case n.sweep > 0:
		return trust.Refuse(trust.NotReady, "the leaves that generation %d of the log of %s dropped are still being removed", p.log.generation, p.code)
	default:
		return trust.Refuse(trust.NotReady, "generation %d of the log of %s is being built from another statement", d.New.Generation, p.code)
	}
	p.log.stopBuilding(b)
	lists := []trust.Digest{l.Digest}
	if c.List != nil {
		b.Set(store.ListKey(p.code, l.Digest), c.List)
	}
	if p.list != nil && p.list.Digest != l.Digest {
		lists = append(lists, p.list.Digest) // a later list may have closed the span of a key that signed dropped leaves
	}
	b.Set(store.CompactionKey(p.code, d.New.Generation), d.Raw)
	p.log.next = &transition{since: m.entry, digest: d.Digest, lists: lists, local: p.local && !m.recovery.active(), builder: NewBuilder(p.log.compaction, d, m.entry, lists)}
	p.log.saveNext(b)
	return nil
}

// stopBuilding abandons a generation in progress, because the log or the trust list has changed. The statement must be proposed again.
func (l *statusLog) stopBuilding(b *store.Batch) {
	if l.next == nil || l.next.builder == nil {
		return
	}
	l.next.discard(b)
	b.Delete(store.NextKey(l.code))
	l.next, l.dirty = nil, true
}

// discard stops the builder and deletes its output.
func (n *transition) discard(b *store.Batch) {
	built := n.builder.target()
	n.builder.End()
	n.builder = nil
	b.Delete(store.CompactionKey(built.code, built.generation))
	built.dropAll(b)
}

// changeGeneration switches to the generation that a majority has built. A slower node finishes it here, and stops if its result
// differs.
func (m *Machine) changeGeneration(b *store.Batch, c *ChangeGeneration) error {
	p := m.provinces[c.Province]
	if p == nil || p.log.next == nil || p.log.next.since != c.Since || p.log.next.builder == nil {
		return nil // already switched or abandoned
	}
	if p.log.next.local && m.recovery.active() { // peers may have heads of the old generation that this cluster lacks
		p.log.stopBuilding(b)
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
	made := p.log.next.builder
	if err := made.finish(b); err != nil {
		return err
	}
	return p.log.switchGeneration(b, made)
}

func (l *statusLog) switchGeneration(b *store.Batch, made *Builder) error {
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
	l.checkpointCount(b)
	return nil
}

// sweepSteps bounds the deletions of one command. A key counts 1, and a search for a leaf counts 16.
const sweepSteps = 4096

// sweepLog deletes a part of the dropped events. The last call also deletes the old generation.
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
			if err := settleCut(b, l, old, index); err != nil {
				return err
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
