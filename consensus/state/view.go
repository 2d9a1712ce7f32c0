package state

import (
	"maps"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// View returns what the cluster believes now. Provinces that did not change since the last call are shared with it.
func (m *Machine) View() *registry.View {
	v := registry.View{
		Own: m.own, National: m.national, Contested: m.contested, Newest: m.newest, Applied: m.applied, Recovering: m.unsettled,
		Provinces: map[trust.Province]*registry.Province{},
	}
	if m.view != nil {
		v.Provinces = maps.Clone(m.view.Provinces)
	}
	for _, code := range m.codes() {
		p := m.provinces[code]
		if p.entry == nil {
			delete(v.Provinces, code)
			continue
		}
		if !p.unseen && v.Provinces[code] != nil {
			continue
		}
		v.Provinces[code] = p.picture(v.Provinces[code], m.own)
		p.unseen = false
	}
	m.view = registry.New(v)
	return m.view
}

// picture returns the province as others see it; before, which may be nil, lends its search index.
func (p *province) picture(before *registry.Province, own trust.Province) *registry.Province {
	var q registry.Province
	if before != nil {
		q = *before
	}
	state := p.logState()
	q.Code, q.Entry, q.Head = p.code, p.entry, p.head
	if p.list != nil {
		q.List, q.ListKeysRevoked = p.list.Held, p.list.ListKeysRevoked
	}
	q.Local = p.entry.Signer() == own
	q.Log = registry.LogInfo{Generation: state.Generation, Size: state.Size, Root: state.Root, End: p.nextPosition()}
	q.Staged = registry.LogInfo{}
	if p.staged != nil {
		q.Staged = registry.LogInfo{Generation: p.generation, Size: p.staged.Size(), Root: p.staged.Root()}
	}
	q.Equivocation, q.NotCounting = p.evidence, p.notCounting
	if q.Compaction = p.compaction; q.Compaction != nil {
		q.Log.HistoryFrom = q.Compaction.HistoryFrom
	}
	q.Next = p.next.picture()
	q.Diverged, q.Shrunk, q.HeadEntry = p.diverged, p.shrunk, p.headEntry
	return &q
}
