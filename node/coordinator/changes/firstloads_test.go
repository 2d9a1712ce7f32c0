package changes

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestOnlyTheFirstLoadIsNotCounted(t *testing.T) {
	var counter revocationCounter
	var state registry.HeartbeatState
	heartbeatOf := func(string) registry.HeartbeatState { return state }
	assertCount := func(step string, number uint64, recordedAt trust.Time, want uint64, codes ...string) {
		t.Helper()
		batch := &statuslog.Batch{Authority: "A", Number: number}
		for _, code := range codes {
			event := statuslog.Event{Kind: statuslog.KindCredential, Status: statuslog.StatusRevoked}
			event.SourceStatusCode = code
			batch.Events = append(batch.Events, event)
		}

		if got := counter.countRevocations(batch, recordedAt, heartbeatOf); got != want {
			t.Errorf("countRevocations(%s) = %d, want %d", step, got, want)
		}
	}

	assertCount("an officer's batch", 1, 10, 1, "")

	state.Interval = 900
	assertCount("the first load, with an officer's event", 2, 20, 1, "sync", "sync", "")

	state.FirstAt, state.LatestAt = 30, 30
	assertCount("a batch of the load that is read late", 3, 30, 0, "sync")
	if !counter.FirstLoads.hasFinished(heartbeatOf) {
		t.Error("hasFinished() = false after a heartbeat, want true")
	}

	counter.FirstLoads.removeFinished(heartbeatOf)
	state.LatestAt = 0 // a new source has been announced
	assertCount("the load of a second source", 4, 40, 1, "sync@drugs")

	counter = revocationCounter{}
	state = registry.HeartbeatState{}
	assertCount("a connector without heartbeats", 1, 50, 1, "sync")
}
