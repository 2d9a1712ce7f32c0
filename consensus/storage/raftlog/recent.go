package raftlog

import (
	"sync"

	"github.com/hashicorp/raft"
)

// The bounds of the cache. raft.LogCache bounds only the number of entries, and an entry may have a
// mebibyte.
const (
	recentEntries = 64
	recentBytes   = 4 << 20
)

// recent caches the last durable entries. A leader reads each entry for every follower, and a
// follower reads it to apply it. Even an idle leader reads its last entry many times a second, for
// the term. The zero value is empty.
type recent struct {
	mu      sync.Mutex
	entries []raft.Log // consecutive; they share their data with Raft, which never changes it
	bytes   int
}

func (r *recent) load(index uint64, entry *raft.Log) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.entries) == 0 || index < r.entries[0].Index || index > r.entries[len(r.entries)-1].Index {
		return false
	}

	*entry = r.entries[index-r.entries[0].Index]
	return true
}

func (r *recent) add(entries []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range entries {
		if n := len(r.entries); n > 0 && r.entries[n-1].Index+1 != e.Index {
			r.entries = nil
			r.bytes = 0
		}

		r.entries = append(r.entries, *e)
		r.bytes = r.bytes + len(e.Data)
		for len(r.entries) > recentEntries || r.bytes > recentBytes {
			r.dropFirst()
		}
	}
}

// dropThrough drops all entries up to and including index.
func (r *recent) dropThrough(index uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.entries) > 0 && r.entries[0].Index <= index {
		r.dropFirst()
	}
}

func (r *recent) dropFirst() {
	r.bytes -= len(r.entries[0].Data)
	r.entries[0] = raft.Log{} // releases the data
	r.entries = r.entries[1:]
}
