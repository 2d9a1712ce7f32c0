package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestExchange(t *testing.T) {
	data := make([]byte, maxAppendBytes/2)
	for name, c := range map[string]struct {
		entries, accepted, want uint64
		delay                   time.Duration
	}{
		"a heartbeat":        {0, 64, 0, 0},
		"a current follower": {8, 64, 2, 0},
		"a lagging follower": {64, 64, 64, 0},
		"a slow link":        {64, 64, 2, time.Second},
		"a rejection":        {64, 4, 6, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := &raft.AppendEntriesRequest{LeaderCommitIndex: 99}
			last := uint64(0)
			for i := range c.entries {
				q.Entries = append(q.Entries, &raft.Log{Index: i + 1, Term: 2 * (i + 1), Data: data})
			}

			err := sendInParts(q, func(p *raft.AppendEntriesRequest) (bool, error) {
				end := last + uint64(len(p.Entries))
				if p.PrevLogEntry != last ||
					p.PrevLogTerm != 2*last ||
					p.LeaderCommitIndex != end ||
					(end > last && p.Entries[0].Index != last+1) {
					t.Errorf("%s: the part after %d = %+v", name, last, p)
				}

				last = end
				time.Sleep(c.delay)
				return last <= c.accepted, nil
			})
			if err != nil || last != c.want || uint64(len(q.Entries)) != c.want {
				t.Errorf("sendInParts(%s) sent %d and reported %d entries, %v, want %d",
					name, last, len(q.Entries), err, c.want)
			}
		})
	}
}
