package replica

import (
	"log/slog"
	"testing"

	"github.com/hashicorp/raft"
)

// A node that may have voted, or on which Raft has run, does not bootstrap again.
func TestFoundingAgainNeedsAnUntouchedLog(t *testing.T) {
	for what, touch := range map[string]func(logs *raft.InmemStore) error{
		"a later term": func(logs *raft.InmemStore) error { return logs.SetUint64(keyCurrentTerm, 2) },
		"a vote":       func(logs *raft.InmemStore) error { return logs.SetUint64(keyVoteTerm, 1) },
		"an entry":     func(logs *raft.InmemStore) error { return logs.StoreLog(&raft.Log{Index: 1, Term: 1}) },
	} {
		logs := raft.NewInmemStore()
		for _, err := range []error{logs.SetUint64(keyCurrentTerm, 1), touch(logs)} {
			if err != nil {
				t.Fatal(err)
			}
		}

		if has, err := isBootstrapped(logs, raft.NewInmemSnapshotStore()); !has || err != nil {
			t.Errorf("isBootstrapped(%s) = %v, %v, want true", what, has, err)
		}
	}
}

// The commit index in a request never exceeds the index of the request's last entry.
func TestCommitIndexIsBounded(t *testing.T) {
	_, from := raft.NewInmemTransport("")
	address, to := raft.NewInmemTransport("")
	from.Connect(address, to)
	for entries, want := range []uint64{10, 11, 12, 12} {
		q := &raft.AppendEntriesRequest{PrevLogEntry: 10, LeaderCommitIndex: 12, Entries: make([]*raft.Log, entries)}
		go commitClampingTransport{from}.AppendEntries("", address, q, new(raft.AppendEntriesResponse))
		rpc := <-to.Consumer()
		if got := rpc.Command.(*raft.AppendEntriesRequest).LeaderCommitIndex; got != want {
			t.Errorf("commit index with %d entries after 10 = %d, want %d", entries, got, want)
		}

		rpc.Respond(new(raft.AppendEntriesResponse), nil)
	}
}

// A crash or a resync can leave a state beside a log that does not lead to it. As a leader, the
// node would send the entries of that log as if they were committed. The log has entries 3 to 5 of
// term 1, and is either kept or emptied.
func TestStartDropsUnconfirmedEntries(t *testing.T) {
	const lastIndex = 5
	for name, c := range map[string]struct{ applied, term, wantFirst, wantLast uint64 }{
		"the state precedes the log": {applied: 2, term: 1, wantFirst: 3, wantLast: 5},
		"the log leads to the state": {applied: 4, term: 1, wantFirst: 3, wantLast: 5},
		"the log ends at the state":  {applied: 5, term: 1, wantFirst: 3, wantLast: 5},
		"another term":               {applied: 4, term: 2, wantFirst: 0, wantLast: 0},
		"the log ends too early":     {applied: 6, term: 2, wantFirst: 0, wantLast: 0},
	} {
		l, err := OpenLog(Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()

		if err := l.StoreLogs([]*raft.Log{{Index: 3, Term: 1}, {Index: 4, Term: 1}, {Index: 5, Term: 1}}); err != nil {
			t.Fatal(err)
		}

		_, err = l.clearIfInconsistent(c.applied, c.term, lastIndex)
		first, last, _ := LogBounds(l)
		if err != nil {
			t.Errorf("%s: clearIfInconsistent() = %v, want nil", name, err)
		}

		if first != c.wantFirst || last != c.wantLast {
			t.Errorf("%s: entries %d to %d remain, want %d to %d", name, first, last, c.wantFirst, c.wantLast)
		}
	}
}
