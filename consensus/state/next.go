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
type next struct {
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

func (p *province) saveNext(b *store.Batch) {
	n := p.next
	r := nextRecord{Since: n.since, Digest: n.digest, Lists: n.lists, Local: n.local, Sweep: n.sweep}
	if n.making != nil {
		r.Generation = n.making.Statement.New.Generation
	}
	if n.refusal != nil {
		r.Code, r.Detail = n.refusal.Code, n.refusal.Detail
	}
	b.Set(store.NextKey(p.code), encode(r))
	p.dirty = true
}

func (p *province) loadNext(v *store.View) error {
	var r nextRecord
	found, err := loadOptional(v, store.NextKey(p.code), &r)
	if err != nil || !found {
		return err
	}
	p.next = &next{since: r.Since, digest: r.Digest, lists: r.Lists, local: r.Local, sweep: r.Sweep}
	switch {
	case r.Code != "":
		p.next.refusal = &trust.Refusal{Code: r.Code, Detail: r.Detail}
	case r.Sweep == 0:
		raw, err := v.Load(store.CompactionKey(p.code, r.Generation))
		if err != nil {
			return err
		}
		d, err := compaction.Read(raw)
		if err != nil {
			return fault(err)
		}
		p.next.making = newMaking(p, d, r.Since, r.Lists)
	}
	return nil
}

// next appends how far a log has come on the way to another generation. It stands last in a summary, and mostly there is nothing.
func (c canon) next(n *next) canon {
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
func (n *next) picture() *registry.NextGeneration {
	if n == nil {
		return nil
	}
	return &registry.NextGeneration{Statement: n.digest, List: n.lists[0], Since: n.since, Refusal: n.refusal, InForce: n.sweep > 0}
}

// startMaking takes a statement that every cheap check has passed.
func (m *Machine) startMaking(b *store.Batch, p *province, c *Compact, d *compaction.Document, l *list.Summary, local bool) error {
	switch n := p.next; {
	case n == nil, n.refusal != nil, n.local && m.unsettled != nil: // the last was taken before the cluster lost what it had published
	case n.sweep > 0:
		return trust.Refuse(trust.NotReady, "what generation %d of the log of %s dropped is still being removed", p.generation, p.code)
	default:
		return trust.Refuse(trust.NotReady, "generation %d of the log of %s is being made by another statement", d.New.Generation, p.code)
	}
	p.stopMaking(b)
	lists := []trust.Digest{l.Digest}
	if c.List != nil {
		b.Set(store.ListKey(p.code, l.Digest), c.List)
	}
	if p.list != nil && p.list.Digest != l.Digest {
		lists = append(lists, p.list.Digest) // a later list may have closed the span of a key that signed what was dropped
	}
	b.Set(store.CompactionKey(p.code, d.New.Generation), d.Raw)
	p.next = &next{since: m.entry, digest: d.Digest, lists: lists, local: local, making: newMaking(p, d, m.entry, lists)}
	p.saveNext(b)
	return nil
}

// stopMaking gives up a generation that is being made: the log is no longer the one that it is made of, or what may go is
// judged otherwise now. Whoever wants it proposes the statement again.
func (p *province) stopMaking(b *store.Batch) {
	if p.next == nil || p.next.making == nil {
		return
	}
	p.dropMade(b)
	b.Delete(store.NextKey(p.code))
	p.next, p.dirty = nil, true
}

func (p *province) dropMade(b *store.Batch) {
	generation := p.next.making.Statement.New.Generation
	p.next.making.End()
	p.next.making = nil
	b.Delete(store.CompactionKey(p.code, generation))
	for _, bounds := range store.Generation(p.code, generation) {
		b.DeleteRange(bounds[0], bounds[1])
	}
}

// changeGeneration puts the generation in force that most nodes have made. A node that has not finished finishes here, by
// itself: the others do not wait for it. One that comes to something else stops.
func (m *Machine) changeGeneration(b *store.Batch, c *ChangeGeneration) error {
	p := m.provinces[c.Province]
	if p == nil || p.next == nil || p.next.since != c.Since || p.next.making == nil {
		return nil // it was changed, or given up
	}
	if p.next.local && m.unsettled != nil { // others may hold heads of the old generation that this cluster lacks
		p.stopMaking(b)
		return nil
	}
	if c.Code != "" {
		p.dropMade(b)
		p.next.refusal = &trust.Refusal{Code: c.Code, Detail: c.Detail}
		p.saveNext(b)
		return nil
	}
	if p.pending != nil {
		return trust.Refuse(trust.NotReady, "a head of %s waits for its signature", p.code)
	}
	made := p.next.making
	if err := made.finish(b); err != nil {
		return err
	}
	return p.putInForce(b, made)
}

func (p *province) putInForce(b *store.Batch, made *Builder) error {
	d := made.Statement
	staged := p.staged != nil
	size := p.tree.Size() - d.DropsBelow(p.end.Position)
	p.generation, p.compaction, p.tree = d.New.Generation, d, made.tree
	if staged {
		var err error
		if p.tree, err = treeAt(b, p.code, p.generation, size); err != nil {
			return err
		}
		p.staged = made.tree
	}
	p.next = &next{since: p.next.since, digest: d.Digest, lists: p.next.lists, local: p.next.local, sweep: 1}
	p.saveNext(b)
	p.save(b)
	if err := made.recount(b, p); err != nil {
		return err
	}
	p.keepCount(b)
	return nil
}

// sweepSteps bounds what one command removes of what was dropped: events, and 16 for each search for a leaf.
const sweepSteps = 4096

// sweepLog removes a part of what the last compaction dropped, and in the end the old generation.
func (m *Machine) sweepLog(b *store.Batch, c *SweepLog) error {
	p := m.provinces[c.Province]
	if p == nil || p.next == nil || p.next.sweep == 0 {
		return nil
	}
	old, from, steps := p.compaction.Old.Generation, p.next.sweep-1, 0
	for _, r := range p.compaction.Dropped {
		if r.Until <= from {
			continue
		}
		position := max(r.From, from)
		index, held, err := indexOf(b, p.code, old, position)
		if err != nil {
			return err
		}
		steps += 16
		for ; held && position < r.Until; position, index = position+1, index+1 {
			if steps >= sweepSteps {
				p.next.sweep = 1 + position
				p.saveNext(b)
				return nil
			}
			n, err := p.sweepLeaf(b, old, index)
			if err != nil {
				return err
			}
			steps += n
		}
	}
	for _, bounds := range store.Generation(p.code, old) {
		b.DeleteRange(bounds[0], bounds[1])
	}
	b.Delete(store.NextKey(p.code))
	p.next, p.dirty = nil, true
	return nil
}

func (p *province) sweepLeaf(b *store.Batch, generation, index uint64) (steps int, err error) {
	raw, err := b.Load(store.LeafKey(p.code, generation, index))
	if err != nil {
		return 0, err
	}
	leaf, s, err := readLeaf(raw)
	if err != nil {
		return 0, fault(err)
	}
	position, held, err := PositionOf(b, p.code, s.Digest)
	if err != nil {
		return 0, err
	}
	if held && position == leaf.Position { // the same batch may stand in the log once more
		b.Delete(store.BatchKey(p.code, s.Digest))
	}
	for _, e := range s.Entries(leaf.Position, leaf.Recorded) {
		b.Delete(store.EventKey(p.code, uint8(e.Kind), e.Subject, e.Authority, e.Ref.Position, e.Ref.Index))
	}
	return 1 + len(s.Events), nil
}
