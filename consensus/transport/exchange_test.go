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
		entries, acceptsUpTo, wantSent uint64
		delay                          time.Duration
	}{
		"a heartbeat":        {entries: 0, acceptsUpTo: 64, wantSent: 0},
		"a current follower": {entries: 8, acceptsUpTo: 64, wantSent: 2},
		"a lagging follower": {entries: 64, acceptsUpTo: 64, wantSent: 64},
		"a slow link":        {entries: 64, acceptsUpTo: 64, wantSent: 2, delay: time.Second},
		"a rejection":        {entries: 64, acceptsUpTo: 4, wantSent: 6},
	} {
		synctest.Test(t, func(t *testing.T) {
			request := &raft.AppendEntriesRequest{LeaderCommitIndex: 99}
			last := uint64(0)
			for i := range c.entries {
				request.Entries = append(request.Entries, &raft.Log{Index: i + 1, Term: 2 * (i + 1), Data: data})
			}

			err := sendInParts(request, func(part *raft.AppendEntriesRequest) (bool, error) {
				end := last + uint64(len(part.Entries))
				if part.PrevLogEntry != last {
					t.Errorf("%s, part after %d: PrevLogEntry = %v, want %v", name, last, part.PrevLogEntry, last)
				}

				if part.PrevLogTerm != 2*last {
					t.Errorf("%s, part after %d: PrevLogTerm = %v, want %v", name, last, part.PrevLogTerm, 2*last)
				}

				if part.LeaderCommitIndex != end {
					t.Errorf("%s, part after %d: LeaderCommitIndex = %v, want %v",
						name, last, part.LeaderCommitIndex, end)
				}

				if end > last && part.Entries[0].Index != last+1 {
					t.Errorf("%s, part after %d: first index = %d, want %d", name, last, part.Entries[0].Index, last+1)
				}

				last = end
				time.Sleep(c.delay)
				return last <= c.acceptsUpTo, nil
			})
			if err != nil {
				t.Errorf("%s: sendInParts() = %v, want nil", name, err)
			}

			if last != c.wantSent {
				t.Errorf("%s: number of entries sent = %v, want %v", name, last, c.wantSent)
			}

			if got := uint64(len(request.Entries)); got != c.wantSent {
				t.Errorf("%s: number of entries reported = %d, want %d", name, got, c.wantSent)
			}
		})
	}
}
