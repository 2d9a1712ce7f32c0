package registry

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A HeartbeatState says whether an authority sends its heartbeats in time
// (docs/formats/issuer-heartbeat.md). The zero value stands for an authority without a heartbeat
// interval.
type HeartbeatState struct {
	list.HeartbeatInterval
	head.HeartbeatTimes
	// Overdue is true if the authority has sent no heartbeat that counts, or its latest is older
	// than its interval. The log may then lack its revocations. The clock is that of its own
	// cluster, so the age of a head never makes an authority overdue.
	Overdue bool
}

// OwnHeartbeats is what only the home cluster knows of an authority's heartbeats.
type OwnHeartbeats struct {
	// The authority's times: Latest is the oldest among its sources, and First the newest that any
	// source has had.
	head.HeartbeatTimes
	Generation uint64   // a heartbeat must name it; it rises whenever the log may have lost changes of the authority
	Sources    []Source // in ascending order of name
}

// A Source is one of the tables in which an authority keeps statuses. Its times are zero until its
// first load is complete.
type Source struct {
	Name     string
	Instance uint64 // the highest that a sender has named
	head.HeartbeatTimes
}

// A SourceState says whether a source sends its heartbeats in time.
type SourceState struct {
	Name    string     `json:"name"`
	AsOf    trust.Time `json:"asOf,omitzero"` // time of its latest heartbeat; absent if none counts
	Overdue bool       `json:"overdue,omitzero"`
	// the highest that a sender has named; a heartbeat with a lower one is refused
	Instance uint64 `json:"instance,omitzero"`
}

// Sources returns the sources of an authority of p in ascending order of name. It returns nil unless
// p is the cluster's own province and the authority has a heartbeat interval.
func (v *View) Sources(p *Province, authority string) (all []SourceState) {
	if p.OwnHeartbeats == nil {
		return nil
	}

	i, found := p.List.HeartbeatIndex(authority)
	if !found {
		return nil
	}

	interval := p.List.HeartbeatIntervals[i].Interval
	for _, s := range p.OwnHeartbeats[i].Sources {
		all = append(all, SourceState{
			Name:     s.Name,
			AsOf:     s.Latest,
			Overdue:  s.OverdueAt(interval, v.Newest),
			Instance: s.Instance,
		})
	}

	return all
}

// Heartbeat returns the state of an authority of p, which is a province of v.
func (v *View) Heartbeat(p *Province, authority string) HeartbeatState {
	if p.List == nil {
		return HeartbeatState{}
	}

	i, found := p.List.HeartbeatIndex(authority)
	if !found {
		return HeartbeatState{}
	}

	return v.heartbeat(p, i)
}

// Overdue returns the overdue authorities of p in ascending order.
func (v *View) Overdue(p *Province) (overdue []HeartbeatState) {
	if p.List == nil {
		return nil
	}

	for i := range p.List.HeartbeatIntervals {
		if l := v.heartbeat(p, i); l.Overdue {
			overdue = append(overdue, l)
		}
	}

	return overdue
}

// heartbeat returns the state of the authority with heartbeat interval i.
func (v *View) heartbeat(p *Province, i int) HeartbeatState {
	l := HeartbeatState{HeartbeatInterval: p.List.HeartbeatIntervals[i]}
	at := v.Newest
	if p.OwnHeartbeats != nil { // the own list and log may be ahead of the head
		l.HeartbeatTimes = p.OwnHeartbeats[i].HeartbeatTimes
	} else if times := p.HeadHeartbeats(); times != nil {
		l.HeartbeatTimes = times[i]
		at = p.Head.Issued
	}

	l.Overdue = l.OverdueAt(l.Interval, at)
	return l
}

// HeadHeartbeats returns the issuer heartbeats in p's head, one for each heartbeat interval of p's
// trust list. It returns nil if the head has none that fit that list.
func (p *Province) HeadHeartbeats() []head.HeartbeatTimes {
	if p.Head == nil ||
		p.List == nil ||
		p.Head.TrustList.Digest != p.List.Digest ||
		len(p.Head.HeartbeatTimes) != len(p.List.HeartbeatIntervals) {
		return nil
	}

	return p.Head.HeartbeatTimes
}

// Heartbeat returns the state of an authority. Unless it is overdue, the log has all its changes up
// to HeartbeatState.Latest.
func (l *Log) Heartbeat(authority string) HeartbeatState {
	return l.view.Heartbeat(l.Province, authority)
}

// Covers reports whether an authority's heartbeats reach back to time at. They do not cover the
// time before its first load was complete. A time that is not in the past counts as covered,
// because this node's clock may lag.
func (l *Log) Covers(heartbeat HeartbeatState, at trust.Time) bool {
	return at >= min(heartbeat.First, l.Now)
}

// Overdue returns the codes of the overdue authorities in ascending order. For their credentials
// neither the absence of an event nor the status valid excludes a revocation.
func (l *Log) Overdue() (codes []string) {
	for _, heartbeat := range l.view.Overdue(l.Province) {
		codes = append(codes, heartbeat.Authority)
	}

	return codes
}
