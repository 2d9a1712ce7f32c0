package compaction_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestDroppableDisputes(t *testing.T) {
	mark := func(n byte, disputed bool, on trust.Time) statuslog.Event {
		e := statuslog.DisputeEvent(subject(n), disputed)
		e.Effective = on * day
		return e
	}
	type batches [][]statuslog.Event
	for _, test := range []struct {
		name    string
		batches batches
		want    []uint64
	}{
		{"settled", batches{{mark(1, true, 10)}, {mark(1, false, 20)}}, []uint64{0, 1}},
		{"open", batches{{mark(1, true, 10)}, {mark(1, true, 20)}}, nil},
		{"settled within the retention time", batches{{mark(1, true, 10)}, {mark(1, false, 950)}}, nil},
		{"its start is bound to an open one", batches{{mark(1, true, 10), mark(2, true, 10)}, {mark(1, false, 20)}}, nil},
	} {
		f := &fakeLog{}
		for _, b := range test.batches {
			f.add(50, statuslog.DisputeAuthority, b...)
		}
		f.add(60, statuslog.DisputeAuthority, mark(99, false, 60)) // the last batch is always kept
		s := plan(t, f, len(f.leaves))
		if got := droppedBy(s); !slices.Equal(got, test.want) {
			t.Errorf("%s: Compact() drops %v, want %v", test.name, got, test.want)
		}
		if s != nil {
			if err := s.Check(f, trustList()); err != nil {
				t.Errorf("%s: Check(the plan) = %v, want nil", test.name, err)
			}
		}
	}
}
