package compaction

import (
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Compact returns an unsigned statement that drops as many whole batches of the prefix old as the rule allows under l at now. retention
// is in seconds. The result is nil if nothing can be dropped or too little is stored. Batches beyond the limits of one statement are
// left for the next. Compact reads the log once, and the events of each subject of a candidate batch.
func Compact(log Log, l *list.List, old national.LogState, now trust.Time, retention uint64) (*Statement, error) {
	s := &Statement{
		Version: FormatVersion, Province: l.Province, Session: l.Session, Issued: now, Retention: retention,
		HistoryFrom: now - trust.Time(retention), Old: old,
	}
	if retention < MinRetention || s.HistoryFrom <= 0 {
		return nil, trust.BadField("retention", "%d s, want at least %d and less than the time since 1970", retention, MinRetention)
	}
	p := &planner{drops: map[uint64]uint64{}, newest: map[subjectKey]*statuslog.Entry{}}
	var err error
	if p.all, err = countLeaves(log, l, old.Size, skipNone); err != nil {
		return nil, err
	}
	p.rule = rule{cutoff: s.HistoryFrom, end: p.all.end, drops: p.dropped}
	p.cache = map[subjectKey]string{}
	p.log = log
	if err := p.choose(old.Size); err != nil {
		return nil, err
	}
	if s.Dropped = p.ranges(); len(s.Dropped) == 0 {
		return nil, nil
	}
	return s, s.fillNew(log)
}

// fillNew computes s.New.
func (s *Statement) fillNew(log Log) error {
	after := statuslog.NewTree()
	err := log.Leaves(0, s.Old.Size, func(_ uint64, raw []byte) error {
		leaf, err := statuslog.ReadLeaf(raw)
		if err == nil && !s.Drops(leaf.Position) {
			after.Append(raw)
		}
		return err
	})
	s.New = national.LogState{Generation: s.Old.Generation + 1, Size: after.Size(), Root: after.Root()}
	return err
}

// A planner starts with all candidate batches and then retains those that kept batches depend on.
type planner struct {
	judge
	drops    map[uint64]uint64 // position → index of each batch to drop
	events   int
	toReview []uint64                        // indexes of batches whose subjects must be checked again
	newest   map[subjectKey]*statuslog.Entry // the CRL that replaces earlier ones, if any; it is always kept
}

func (p *planner) dropped(position uint64) bool {
	_, yes := p.drops[position]
	return yes
}

func (p *planner) choose(size uint64) error {
	if err := p.candidates(size); err != nil {
		return err
	}
	for _, index := range p.drops {
		p.toReview = append(p.toReview, index)
	}
	slices.Sort(p.toReview) // the result must not depend on map order
	for {
		if err := p.reviewAll(); err != nil {
			return err
		}
		all := p.ranges()
		if len(all) <= MaxRanges {
			return nil
		}
		for _, r := range all[MaxRanges:] {
			for position := r.From; position < r.Until; position++ {
				p.retain(position)
			}
		}
	}
}

// candidates selects the batches that could be dropped if all others were dropped too.
func (p *planner) candidates(size uint64) error {
	stays := map[uint64]bool{}
	for _, position := range p.all.highest {
		stays[position] = true
	}
	return p.log.Leaves(0, size, func(index uint64, raw []byte) error {
		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return err
		}
		if leaf.Recorded > p.rule.cutoff || stays[leaf.Position] || p.all.above[leaf.Position] ||
			p.all.uncounted[leaf.Position] != statuslog.Counts || len(p.drops) == MaxDropped {
			return nil
		}
		b, err := statuslog.ReadBatch(leaf.Signed)
		if err != nil || p.events+len(b.Events) > MaxEvents || hasPermanentEvent(b) {
			return err
		}
		may, err := p.isCandidate(&leaf, b)
		if err == nil && may {
			p.events += len(b.Events)
			p.drops[leaf.Position] = index
		}
		return err
	})
}

// isCandidate applies the rule as if all other batches were dropped. For CRL events it assumes that none are.
func (p *planner) isCandidate(leaf *statuslog.Leaf, b *statuslog.SignedBatch) (bool, error) {
	all := judge{log: p.log, all: p.all, cache: p.cache, rule: p.rule}
	all.rule.drops = func(position uint64) bool { return position < p.rule.end }
	for i := range b.Events {
		e := &b.Events[i]
		if e.Kind == statuslog.KindCRL {
			newest, err := p.newestOf(subjectKey{b.Authority, e.Kind, e.Subject})
			this := statuslog.Entry{Ref: statuslog.EventRef{Position: leaf.Position, Index: uint32(i)}, Event: *e}
			if err != nil || !replaces(newest, &this) {
				return false, err
			}
			continue
		}
		if why, err := all.subjectObjection(subjectKey{b.Authority, e.Kind, e.Subject}); err != nil || why != "" {
			return false, err
		}
	}
	return true, nil
}

// newestOf returns the CRL that replaces earlier ones. It returns nil if there is none or there are too many CRLs.
func (p *planner) newestOf(a subjectKey) (*statuslog.Entry, error) {
	newest, known := p.newest[a]
	if known {
		return newest, nil
	}
	entries, err := p.counting(a.kind, a.subject, a.authority)
	if err != nil {
		return nil, err
	}
	if len(entries) <= maxSubjectEvents[a.kind] {
		if e := p.rule.newestCRL(entries); e != nil {
			newest = new(*e)
		}
	}
	p.newest[a] = newest
	return newest, nil
}

// hasPermanentEvent reports whether b contains an event that is never dropped.
func hasPermanentEvent(b *statuslog.SignedBatch) bool {
	return slices.ContainsFunc(b.Events, func(e statuslog.Event) bool {
		return e.Kind == statuslog.KindCertificate || e.Kind == statuslog.KindSeal || e.Kind.OfFile() || e.Predecessor != nil || e.Successor != nil
	})
}

// review checks the subjects of a batch. If the rule objects to one, it retains all batches about that subject.
func (p *planner) review(raw []byte) error {
	leaf, err := statuslog.ReadLeaf(raw)
	if err != nil {
		return err
	}
	b, err := statuslog.ReadBatch(leaf.Signed)
	if err != nil {
		return err
	}
	for i := range b.Events {
		e := &b.Events[i]
		if e.Kind == statuslog.KindCRL {
			continue // the newest CRL is always kept
		}
		entries, err := p.counting(e.Kind, e.Subject, b.Authority)
		if err != nil {
			return err
		}
		if p.rule.objection(e.Kind, entries) == "" {
			continue
		}
		for i := range entries {
			p.retain(entries[i].Ref.Position)
		}
	}
	return nil
}

func (p *planner) reviewAll() error {
	for len(p.toReview) > 0 {
		index := p.toReview[0]
		p.toReview = p.toReview[1:]
		if err := p.log.Leaves(index, index+1, func(_ uint64, raw []byte) error { return p.review(raw) }); err != nil {
			return err
		}
	}
	return nil
}

// retain keeps a candidate after all. Its events apply again, so it is queued for review.
func (p *planner) retain(position uint64) {
	if index, dropped := p.drops[position]; dropped {
		delete(p.drops, position)
		p.toReview = append(p.toReview, index)
	}
}

func (p *planner) ranges() []Range {
	var all []Range
	for _, position := range slices.Sorted(maps.Keys(p.drops)) {
		if n := len(all); n > 0 && all[n-1].Until == position {
			all[n-1].Until++
			continue
		}
		all = append(all, Range{From: position, Until: position + 1})
	}
	return all
}
