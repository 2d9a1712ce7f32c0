package state

import (
	"maps"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// View returns the current state. Unchanged provinces are shared with the previous view.
func (m *Machine) View() *registry.View {
	v := registry.View{
		LocalProvince:     m.own,
		National:          m.national.list,
		LatestCommandTime: m.newest,
		AppliedIndex:      m.applied,
		Recovery:          m.recovery.status,
		LossReport:        m.recovery.loss,
		Forks:             m.national.forks,
		IsContested:       m.national.contested(),
		Provinces:         map[trust.Province]*registry.Province{},
	}
	if m.view != nil {
		v.Provinces = maps.Clone(m.view.Provinces)
	}

	for _, p := range m.order {
		if p.entry == nil {
			delete(v.Provinces, p.code)
			continue
		}

		if !p.viewStale && v.Provinces[p.code] != nil {
			continue
		}

		v.Provinces[p.code] = p.view(v.Provinces[p.code])
		p.viewStale = false
	}

	m.view = registry.NewView(v)
	return m.view
}

// view returns the province's part of a View. It reuses the search index of before, which may be nil.
func (p *province) view(before *registry.Province) *registry.Province {
	var q registry.Province
	if before != nil {
		q = *before
	}

	state := p.log.state()
	q.Code = p.code
	q.Entry = p.entry
	q.Head = p.head
	q.List = nil
	q.ListKeysRevoked = false
	if p.list != nil {
		q.List = p.list.Indexed
		q.ListKeysRevoked = p.list.ListKeysRevoked
	}

	q.IsLocal = p.local
	q.LocalHeartbeats = p.heartbeats.times
	q.LastBatchNumbers = nil
	if p.local {
		q.LastBatchNumbers = p.log.leafCount.lastNumbers()
	}

	q.Log = registry.LogInfo{Size: state.Size, Root: state.Root, NextPosition: p.log.nextPosition()}
	q.StagedLog = registry.LogInfo{}
	if p.log.staged != nil {
		q.StagedLog = registry.LogInfo{Size: p.log.staged.Size(), Root: p.log.staged.Root()}
	}

	q.Equivocation = p.evidence
	q.IgnoredLeaves = p.log.leafCount.ignoredLeaves
	q.TruncatedEventCount = p.log.truncated
	q.MissingLog = p.missingLog()
	q.HasDiverged = p.log.diverged && q.MissingLog == nil
	q.DroppedEntries = p.shrunk
	q.SubjectKeyDropped = p.keyDropped
	q.HeadRaftIndex = p.headEntry
	q.BelowMinHead = p.minHead != nil && p.minHead.Epoch == p.epoch && !reaches(p.head, p.minHead)
	return &q
}
