package connector

import (
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

// A source that was taken over is held until a person confirms it.
func TestHoldsOfASource(t *testing.T) {
	for _, c := range []struct {
		name    string
		highest uint64 // the newest registered instance; this connector is instance 1
		want    Hold
	}{
		{"no hold", 1, Hold{}},
		{"taken over by another instance", 2, Hold{Replaces: true, TakenOver: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newOfflineConnector(t)
			n.authority.Interval = 60
			n.store.sourceState = sourceState{Source: n.cfg.SourceName, Instance: 1, Highest: c.highest}
			n.lastComparison = &readResult{authority: n.authority}
			var got Hold
			if hold := trusttest.Must(n.registerSource(t.Context())); hold != nil {
				trusttest.Must(0, n.recordHold(hold))
				trusttest.Must(0, ConfirmHold(n.dir, hold.Code))
				trusttest.Must(0, n.refreshConfirmedCode())
				n.needsReconcile = false // there is no node to ask for the profile
				got = *hold
				got.Code = ""
			}

			if got != c.want {
				t.Errorf("registerSource() = %+v, want %+v", got, c.want)
			}

			if hold := trusttest.Must(n.registerSource(t.Context())); hold != nil {
				t.Errorf("registerSource() after the confirmation = %+v, want nil", hold)
			}
		})
	}
}
