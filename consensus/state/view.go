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
		National:          m.nationalChain.list,
		LatestCommandTime: m.latestTime,
		AppliedIndex:      m.appliedIndex,
		ClusterVersion:    m.clusterVersion,
		Recovery:          m.recovery.status,
		LossReport:        m.recovery.lossReport,
		Forks:             m.nationalChain.forks,
		IsContested:       m.nationalChain.isContested(),
		Provinces:         map[trust.Province]*registry.Province{},
	}
	if m.lastView != nil {
		view.Provinces = maps.Clone(m.lastView.Provinces)
	}

	for _, p := range m.sortedProvinces {
		if p.nationalEntry == nil {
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
	view.Entry = p.nationalEntry
	view.Head = p.head
	view.List = nil
	view.ListKeysRevoked = false
	if p.list != nil {
		view.List = p.list.Indexed
		view.ListKeysRevoked = p.list.ListKeysRevoked
	}

	view.IsLocal = p.isLocal
	view.LocalHeartbeats = p.heartbeats.perAuthority
	view.LastBatchNumbers = nil
	if p.isLocal {
		view.LastBatchNumbers = p.log.counting.lastBatchNumbers()
	}

	view.Log = registry.LogInfo{Size: logState.Size, Root: logState.Root, NextPosition: p.log.nextPosition()}
	view.StagedLog = registry.LogInfo{}
	if p.log.stagedTree != nil {
		view.StagedLog = registry.LogInfo{Size: p.log.stagedTree.Size(), Root: p.log.stagedTree.Root()}
	}

	view.Equivocation = p.equivocation
	view.IgnoredLeaves = p.log.counting.ignoredLeaves
	view.TruncatedEventCount = p.log.truncatedEventCount
	view.MissingLog = p.missingPinnedLog()
	view.HasDiverged = p.log.diverged && view.MissingLog == nil
	view.DroppedEntries = p.omissions
	view.SubjectKeyDropped = p.subjectKeyDropped
	view.HeadRaftIndex = p.headRaftIndex
	view.BelowMinHead = p.minHead != nil && p.minHead.Epoch == p.epoch && !hasReachedHead(p.head, p.minHead)
	return &view
}
