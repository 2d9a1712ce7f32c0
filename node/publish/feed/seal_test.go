//go:build integration

package feed

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A lost seal has the status revoked. A later cancellation does not replace that status, even if it
// is backdated.
func TestALostSealStaysLostInTheFeed(t *testing.T) {
	m := newEmptyLog()
	b := statuslog.Batch{
		Province:  m.Code,
		Authority: "A",
		Number:    1,
		Time:      1000,
		Events: []statuslog.Event{
			{Kind: statuslog.KindSeal, Subject: trust.Subject{1}, Status: statuslog.StatusRevoked, Effective: 1e6},
			{
				Kind:      statuslog.KindSeal,
				Subject:   trust.Subject{1},
				Status:    statuslog.StatusCancelled,
				Effective: 1e6 - 1,
			},
		},
	}
	m.leaves = []statuslog.Leaf{{Recorded: 1000, RawBatch: trusttest.Must(b.Sign(statusKey))}}
	changes := m.readPageWithLimit(fromStart, 10).Changes
	if len(changes) != 2 {
		t.Fatalf("len(changes) = %d, want 2", len(changes))
	}

	if changes[1].Kind != "seal" {
		t.Errorf("changes[1].Kind = %q, want seal", changes[1].Kind)
	}

	if changes[1].Status != statuslog.StatusRevoked {
		t.Errorf("changes[1].Status = %v, want %v", changes[1].Status, statuslog.StatusRevoked)
	}
}
