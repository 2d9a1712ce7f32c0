package head_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
)

func TestHeartbeatsRoundTrip(t *testing.T) {
	h := first()
	few := []head.HeartbeatTimes{
		{FirstAt: h.Issued - 86400, LatestAt: h.Issued - 20},
		{},
		{FirstAt: h.Issued, LatestAt: h.Issued},
	}
	got := head.EncodeHeartbeats(h.Issued, few)
	want := []byte{0x15, 0x80, 0xa3, 0x05, 0, 1, 0}
	if !bytes.Equal(got, want) { // as on the format's page
		t.Errorf("EncodeHeartbeats() = %x, want %x", got, want)
	}

	for _, times := range [][]head.HeartbeatTimes{
		few,
		slices.Repeat([]head.HeartbeatTimes{{FirstAt: 1, LatestAt: 1}}, list.MaxHeartbeatIntervals),
	} {
		h.Heartbeats = head.EncodeHeartbeats(h.Issued, times)
		d := must(head.Read(must(h.Sign(keys()[0]))))
		carried := d.MarshalCompact()
		again := must(head.ReadCompact(carried))
		if !slices.Equal(again.HeartbeatTimes, times) || len(carried) > 300+len(h.Heartbeats) {
			t.Errorf("%d times in a compact head of %d bytes come back as %d",
				len(times), len(carried), len(again.HeartbeatTimes))
		}
	}
}

func TestMalformedHeartbeats(t *testing.T) {
	for name, times := range map[string][]byte{
		"no first time":    {1},
		"a cut number":     {1, 0x80},
		"a padded number":  {0x81, 0, 0},
		"before 1970":      {1, 0xff, 0xff, 0xff, 0xff, 0x7f},
		"above 64 bits":    bytes.Repeat([]byte{0xff}, 11),
		"too many of them": make([]byte, list.MaxHeartbeatIntervals+1),
	} {
		h := first()
		h.Heartbeats = times
		_, err := h.Payload()
		if r, ok := trust.AsRefusal(err); !ok || r.Code != trust.Malformed {
			t.Errorf("%s: Payload() = %v, want malformed", name, err)
		}
	}
}

func FuzzHeartbeats(f *testing.F) {
	f.Add([]byte{0x15, 0x80, 0xa3, 0x05, 0, 1, 0})
	f.Fuzz(func(t *testing.T, times []byte) {
		h := first()
		h.Heartbeats = times
		raw, err := h.Sign(keys()[0])
		if err != nil {
			return
		}

		for _, s := range must(head.Read(raw)).HeartbeatTimes {
			if s != (head.HeartbeatTimes{}) &&
				(min(s.FirstAt, s.LatestAt) <= 0 || max(s.FirstAt, s.LatestAt) > h.Issued) {
				t.Errorf("a head of %s has the heartbeats %+v", h.Issued, s)
			}
		}
	})
}
