package compaction_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/compaction"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A countedLog counts the events read from it.
type countedLog struct {
	*fakeLog
	read int
}

func (c *countedLog) Events(authority string, kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error) {
	entries, err := c.fakeLog.Events(authority, kind, subject)
	c.read += len(entries)
	return entries, err
}

// Many events about one subject do not cause quadratic work.
func TestWorkGrowsWithTheLog(t *testing.T) {
	const batches, each = 16, 64
	for _, test := range []struct {
		name  string
		event func(n trust.Time) statuslog.Event
		drops uint64 // batches that may be dropped
	}{
		{"a CA's lists", func(n trust.Time) statuslog.Event {
			return statuslog.Event{Kind: statuslog.KindCRL, Subject: subject(1), Status: valid, Effective: 10*day + n, Expires: 20*day + n}
		}, batches - 1},
		{"one credential", func(n trust.Time) statuslog.Event {
			e := say(1, []statuslog.Status{suspended, valid}[n%2], 10)
			e.Effective += n
			return e
		}, 0},
	} {
		f := &countedLog{fakeLog: &fakeLog{}}
		for b := range trust.Time(batches) {
			var events []statuslog.Event
			for i := range trust.Time(each) {
				events = append(events, test.event(b*each+i))
			}
			f.add(50, authorityOf(events[0]), events...)
		}
		f.add(60, "A", say(99, revoked, 60))
		s, err := compaction.Compact(f, trustList(), f.state(batches+1), today*day, retention)
		if err != nil {
			t.Fatal(err)
		}
		if s == nil != (test.drops == 0) || s != nil && s.Leaves() != test.drops {
			t.Errorf("%s: Compact() = %+v, want that %d batches go", test.name, s, test.drops)
		}
		if s != nil {
			if err := s.Check(f, trustList()); err != nil {
				t.Errorf("%s: Check(the plan) = %v, want nil", test.name, err)
			}
		}
		if most := 4 * batches * each; f.read > most {
			t.Errorf("%s: %d events were read of a log of %d, want at most %d", test.name, f.read, batches*each, most)
		}
	}
}
