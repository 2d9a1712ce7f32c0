package state

import (
	"maps"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// View returns the current state. Unchanged provinces are shared with the previous view.
func (m *Machine) View() *registry.View {
	view := registry.View{
		LocalProvince:     m.localProvince,
		National:          m.national.list,
		LatestCommandTime: m.latestTime,
		AppliedIndex:      m.appliedIndex,
		Recovery:          m.recovery.status,
		LossReport:        m.recovery.loss,
		Forks:             m.national.forks,
		IsContested:       m.national.isContested(),
		Provinces:         map[trust.Province]*registry.Province{},
	}
	if m.lastView != nil {
		view.Provinces = maps.Clone(m.lastView.Provinces)
	}

	for _, p := range m.sortedProvinces {
		if p.entry == nil {
			delete(view.Provinces, p.code)
			continue
		}

		if !p.viewStale && view.Provinces[p.code] != nil {
			continue
		}

		view.Provinces[p.code] = p.buildView(view.Provinces[p.code])
		p.viewStale = false
	}

	m.lastView = registry.NewView(view)
	return m.lastView
}

// buildView returns the province's part of a View. It reuses the search index of prev, which may be
// nil.
func (p *province) buildView(prev *registry.Province) *registry.Province {
	var view registry.Province
	if prev != nil {
		view = *prev
	}

	logState := p.log.state()
	view.Code = p.code
	view.Entry = p.entry
	view.Head = p.head
	view.List = nil
	view.ListKeysRevoked = false
	if p.list != nil {
		view.List = p.list.Indexed
		view.ListKeysRevoked = p.list.ListKeysRevoked
	}

	view.IsLocal = p.isLocal
	view.LocalHeartbeats = p.heartbeats.authorities
	view.LastBatchNumbers = nil
	if p.isLocal {
		view.LastBatchNumbers = p.log.leafCount.lastNumbers()
	}

	view.Log = registry.LogInfo{Size: logState.Size, Root: logState.Root, NextPosition: p.log.nextPosition()}
	view.StagedLog = registry.LogInfo{}
	if p.log.staged != nil {
		view.StagedLog = registry.LogInfo{Size: p.log.staged.Size(), Root: p.log.staged.Root()}
	}

	view.Equivocation = p.evidence
	view.IgnoredLeaves = p.log.leafCount.ignoredLeaves
	view.TruncatedEventCount = p.log.truncatedCount
	view.MissingLog = p.missingLog()
	view.HasDiverged = p.log.diverged && view.MissingLog == nil
	view.DroppedEntries = p.omissions
	view.SubjectKeyDropped = p.subjectKeyDropped
	view.HeadRaftIndex = p.headEntryIndex
	view.BelowMinHead = p.minHead != nil && p.minHead.Epoch == p.epoch && !hasReached(p.head, p.minHead)
	return &view
}
