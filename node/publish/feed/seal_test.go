//go:build integration

package feed

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestALostSealStaysLostInTheFeed(t *testing.T) {
	m := newMemory(0)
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
	m.all = []statuslog.Leaf{{Recorded: 1000, RawBatch: trusttest.Must(b.Sign(key))}}
	if c := m.page("", 10).Changes; len(c) != 2 || c[1].Kind != "seal" || c[1].Status != statuslog.StatusRevoked {
		t.Errorf("changes = %+v, want two about a seal that stays revoked", c)
	}
}
