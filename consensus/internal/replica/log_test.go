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
// node would send the entries of that log as if they were committed.
func TestStartDropsUnconfirmedEntries(t *testing.T) {
	for name, c := range map[string]struct{ applied, term, first, last uint64 }{
		"the state precedes the log": {2, 1, 3, 5},
		"the log leads to the state": {4, 1, 3, 5},
		"the log ends at the state":  {5, 1, 3, 5},
		"another term":               {4, 2, 0, 0},
		"the log ends too early":     {6, 2, 0, 0},
	} {
		l, err := OpenLog(Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()

		if err := l.StoreLogs([]*raft.Log{{Index: 3, Term: 1}, {Index: 4, Term: 1}, {Index: 5, Term: 1}}); err != nil {
			t.Fatal(err)
		}

		_, err = l.clearIfInconsistent(c.applied, c.term, 5)
		first, last, _ := LogBounds(l)
		if err != nil {
			t.Errorf("%s: clearIfInconsistent() = %v, want nil", name, err)
		}

		if first != c.first || last != c.last {
			t.Errorf("%s: entries %d to %d remain, want %d to %d", name, first, last, c.first, c.last)
		}
	}
}
