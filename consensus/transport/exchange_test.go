package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// sendInParts splits a request into consecutive parts. It continues past the first part only for a
// lagging follower, and stops after a slow or rejected part. Two entries fit into a part.
func TestSendInParts(t *testing.T) {
	data := make([]byte, maxAppendBytes/2)
	for name, c := range map[string]struct {
		entries, accepted, want uint64
		delay                   time.Duration
	}{
		"a heartbeat":        {entries: 0, accepted: 64, want: 0},
		"a current follower": {entries: 8, accepted: 64, want: 2},
		"a lagging follower": {entries: 64, accepted: 64, want: 64},
		"a slow link":        {entries: 64, accepted: 64, want: 2, delay: time.Second},
		"a rejection":        {entries: 64, accepted: 4, want: 6},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := &raft.AppendEntriesRequest{LeaderCommitIndex: 99}
			last := uint64(0)
			for i := range c.entries {
				q.Entries = append(q.Entries, &raft.Log{Index: i + 1, Term: 2 * (i + 1), Data: data})
			}

			err := sendInParts(q, func(p *raft.AppendEntriesRequest) (bool, error) {
				end := last + uint64(len(p.Entries))
				if p.PrevLogEntry != last {
					t.Errorf("%s, part after %d: PrevLogEntry = %v, want %v", name, last, p.PrevLogEntry, last)
				}

				if p.PrevLogTerm != 2*last {
					t.Errorf("%s, part after %d: PrevLogTerm = %v, want %v", name, last, p.PrevLogTerm, 2*last)
				}

				if p.LeaderCommitIndex != end {
					t.Errorf("%s, part after %d: LeaderCommitIndex = %v, want %v",
						name, last, p.LeaderCommitIndex, end)
				}

				if end > last && p.Entries[0].Index != last+1 {
					t.Errorf("%s, part after %d: first index = %d, want %d", name, last, p.Entries[0].Index, last+1)
				}

				last = end
				time.Sleep(c.delay)
				return last <= c.accepted, nil
			})
			if err != nil {
				t.Errorf("%s: sendInParts() = %v, want nil", name, err)
			}

			if last != c.want {
				t.Errorf("%s: number of entries sent = %v, want %v", name, last, c.want)
			}

			if got := uint64(len(q.Entries)); got != c.want {
				t.Errorf("%s: number of entries reported = %d, want %d", name, got, c.want)
			}
		})
	}
}
