package registry

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A HeartbeatState says whether an authority sends its heartbeats on time
// (docs/formats/issuer-heartbeat.md). The zero value stands for an authority without a heartbeat
// interval.
type HeartbeatState struct {
	list.HeartbeatInterval
	// Outside the home cluster these times come from a head, so the true latest heartbeat may be
	// later and the true first heartbeat earlier.
	head.HeartbeatTimes
	// Overdue is true if the authority has sent no heartbeat that counts, or if its latest
	// heartbeat is older than its interval. Its revocations may then be missing from the log. Time
	// is measured by the authority's home cluster, so the age of a head never makes an authority
	// overdue. A Log also reports an authority without an interval as overdue while
	// View.MayHaveLostStatuses is true.
	Overdue bool
}

// LocalHeartbeats is what only the home cluster knows of an authority's heartbeats.
type LocalHeartbeats struct {
	// These are the times for the authority as a whole: the latest-heartbeat time is the oldest
	// among its sources, and the first-heartbeat time is the newest that any source has had.
	head.HeartbeatTimes
	// Generation increases whenever the log may have lost changes made by the authority. Each
	// heartbeat must state it.
	Generation uint64
	Sources    []HeartbeatSource // in ascending order of name
}

// A HeartbeatSource is one of the tables in which an authority keeps statuses. Its times are zero
// until its first load is complete.
type HeartbeatSource struct {
	Name     string
	Instance uint64 // the highest instance number that a sender has reported
	head.HeartbeatTimes
}

// A SourceState says whether a source sends its heartbeats on time.
type SourceState struct {
	Name    string     `json:"name"`
	AsOf    trust.Time `json:"asOf,omitzero"` // time of its latest heartbeat; absent if none counts
	Overdue bool       `json:"overdue,omitzero"`
	// the highest instance number that a sender has reported; a heartbeat with a lower number is
	// refused
	Instance uint64 `json:"instance,omitzero"`
}

// SourceStates returns the sources of an authority of province in ascending order of name. It
// returns nil unless province is the cluster's own province and the authority has a heartbeat
// interval.
func (v *View) SourceStates(province *Province, authority string) (states []SourceState) {
	if province.LocalHeartbeats == nil {
		return nil
	}

	i, found := province.List.HeartbeatIndex(authority)
	if !found {
		return nil
	}

	interval := province.List.HeartbeatIntervals[i].Interval
	for _, source := range province.LocalHeartbeats[i].Sources {
		states = append(states, SourceState{
			Name:     source.Name,
			AsOf:     source.LatestAt,
			Overdue:  source.IsOverdueAt(interval, v.LatestCommandTime),
			Instance: source.Instance,
		})
	}

	return states
}

// HeartbeatState returns the state of an authority of p, which is a province of v.
func (v *View) HeartbeatState(p *Province, authority string) HeartbeatState {
	if p.List == nil {
		return HeartbeatState{}
	}

	i, found := p.List.HeartbeatIndex(authority)
	if !found {
		return HeartbeatState{}
	}

	return v.heartbeatStateAt(p, i)
}

// OverdueHeartbeats returns the heartbeat states of the overdue authorities of p in ascending
// order.
func (v *View) OverdueHeartbeats(p *Province) (states []HeartbeatState) {
	if p.List == nil {
		return nil
	}

	// Every status lookup calls this, so it builds the states of overdue authorities only.
	if p.LocalHeartbeats == nil && p.hasHeadWithHeartbeats() {
		start := 0
		for _, run := range p.Head.HeartbeatRuns {
			for i := start; i < run.End && !run.IsOnTime; i++ {
				states = append(states, v.heartbeatStateAt(p, i))
			}

			start = run.End
		}

		return states
	}

	intervals := p.List.HeartbeatIntervals
	for i := range intervals {
		if p.LocalHeartbeats == nil || p.LocalHeartbeats[i].IsOverdueAt(intervals[i].Interval, v.LatestCommandTime) {
			states = append(states, v.heartbeatStateAt(p, i))
		}
	}

	return states
}

// hasHeadWithHeartbeats reports whether the runs of p's head describe the authorities of p's trust
// list.
func (p *Province) hasHeadWithHeartbeats() bool {
	return p.Head != nil && p.Head.TrustList.Digest == p.List.Digest &&
		p.Head.HeartbeatRuns.AuthorityCount() == len(p.List.HeartbeatIntervals)
}

// heartbeatStateAt returns the state of the authority at index i of the trust list's heartbeat
// intervals.
func (v *View) heartbeatStateAt(p *Province, i int) HeartbeatState {
	state := HeartbeatState{HeartbeatInterval: p.List.HeartbeatIntervals[i]}
	switch {
	case p.LocalHeartbeats != nil: // the local list and log may be ahead of the head
		state.HeartbeatTimes = p.LocalHeartbeats[i].HeartbeatTimes
		state.FirstAt = max(state.FirstAt, state.Since) // as in other provinces (rule F5)
		state.Overdue = state.IsOverdueAt(state.Interval, v.LatestCommandTime)
	case p.hasHeadWithHeartbeats():
		state.HeartbeatTimes, state.Overdue = p.Head.Heartbeat(p.List.HeartbeatIntervals, i)
	default:
		state.Overdue = true
	}

	return state
}

// HeartbeatRunsAt calls head.NewHeartbeatRuns with the times of heartbeats, which has one element
// for each of intervals.
func HeartbeatRunsAt(
	issuedAt trust.Time,
	intervals []list.HeartbeatInterval,
	heartbeats []*LocalHeartbeats,
) (runs head.HeartbeatRuns, omittedCount int) {
	times := make([]head.HeartbeatTimes, len(intervals))
	for i, h := range heartbeats {
		times[i] = h.HeartbeatTimes
	}

	return head.NewHeartbeatRuns(issuedAt, intervals, times)
}

// HeartbeatState returns the heartbeat state of an authority. Unless the authority is overdue, the
// log has all its changes up to the time of its latest heartbeat.
func (l *Log) HeartbeatState(authority string) HeartbeatState {
	state := l.view.HeartbeatState(l.Province, authority)
	if state.Interval == 0 && l.view.MayHaveLostStatuses(l.Province) {
		state.Authority = authority
		state.Overdue = true
	}

	return state
}

// HeartbeatsCover reports whether an authority's heartbeats reach back to asOf. They do not cover
// the time before its first load was complete. A time that is not in the past counts as covered,
// because this node's clock may lag.
func (l *Log) HeartbeatsCover(heartbeat HeartbeatState, asOf trust.Time) bool {
	return asOf >= min(heartbeat.FirstAt, l.Now)
}

// OverdueAuthorities returns the codes of the overdue authorities in ascending order. For their
// credentials neither the absence of an event nor the status valid rules out a revocation.
func (l *Log) OverdueAuthorities() (authorities []string) {
	for _, heartbeat := range l.view.OverdueHeartbeats(l.Province) {
		authorities = append(authorities, heartbeat.Authority)
	}

	if !l.view.MayHaveLostStatuses(l.Province) {
		return authorities
	}

	for _, anchor := range l.Province.List.Directory() {
		if len(anchor.CredentialTypes) > 0 && l.HeartbeatState(anchor.Authority).Overdue {
			authorities = append(authorities, anchor.Authority)
		}
	}

	slices.Sort(authorities)
	return slices.Compact(authorities)
}
