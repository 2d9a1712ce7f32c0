package changes

import (
	"maps"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// firstLoads follows the authorities whose connectors have not sent their first heartbeat. A first
// load carries years of cancellations, which are not today's revocations.
//
// The heartbeat times alone cannot tell this, because an additional source resets them. An authority
// therefore enters only with its first batch, and leaves for good. The node thus also counts the
// first load of an authority whose first batch it has skipped as old.
type firstLoads struct {
	// Awaited has the authorities that have sent batches, but none from a connector.
	Awaited map[string]bool `json:"awaited,omitempty"`
	// Running has the authorities whose connectors are loading.
	Running map[string]bool `json:"running,omitempty"`
}

// A heartbeatLookup returns the heartbeat state of one of a member's authorities.
type heartbeatLookup func(authority string) registry.HeartbeatState

func (f firstLoads) clone() firstLoads {
	return firstLoads{maps.Clone(f.Awaited), maps.Clone(f.Running)}
}

func addTo(set map[string]bool, authority string) map[string]bool {
	if set == nil {
		set = map[string]bool{}
	}

	set[authority] = true
	return set
}

// addBatch must get a member's batches in order. It reports whether a batch is part of a first load.
func (f *firstLoads) addBatch(batch *statuslog.Batch, recordedAt trust.Time, heartbeatOf heartbeatLookup) bool {
	authority := batch.Authority
	if batch.Number == 1 {
		f.Awaited = addTo(f.Awaited, authority)
	}

	if len(batch.Events) == 0 || !statement.IsFromConnector(batch.Events[0].SourceStatusCode) {
		return false
	}

	if f.Awaited[authority] {
		delete(f.Awaited, authority)
		f.Running = addTo(f.Running, authority)
	}

	if !f.Running[authority] {
		return false
	}

	state := heartbeatOf(authority)
	if state.Interval == 0 || (hasHeartbeat(state) && recordedAt > state.FirstAt) {
		delete(f.Running, authority)
	}

	return f.Running[authority]
}

func hasHeartbeat(state registry.HeartbeatState) bool { return !state.LatestAt.IsZero() }

// hasFinished reports whether removeFinished would remove an authority.
func (f *firstLoads) hasFinished(heartbeatOf heartbeatLookup) bool {
	for authority := range f.Running {
		if hasHeartbeat(heartbeatOf(authority)) {
			return true
		}
	}

	return false
}

// removeFinished must be called only when all of the member's batches have been added.
func (f *firstLoads) removeFinished(heartbeatOf heartbeatLookup) {
	maps.DeleteFunc(f.Running, func(authority string, _ bool) bool { return hasHeartbeat(heartbeatOf(authority)) })
}

func newHeartbeatLookup(view *registry.View, member *registry.Province) heartbeatLookup {
	return func(authority string) registry.HeartbeatState { return view.HeartbeatState(member, authority) }
}
