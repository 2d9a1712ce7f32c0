package raftlog

import (
	"sync"

	"github.com/hashicorp/raft"
)

// The bounds of the cache. raft.LogCache bounds only the number of entries, and an entry may be as
// large as a mebibyte.
const (
	maxCachedEntries = 64
	maxCachedBytes   = 4 << 20
)

// entryCache caches the last durable entries. A leader reads each entry for every follower, and a
// follower reads it to apply it. Even an idle leader reads its last entry many times a second, for
// the term. The zero value is empty.
type entryCache struct {
	mu         sync.Mutex
	entries    []raft.Log // consecutive; they share their data with Raft, which never changes it
	totalBytes int
}

func (c *entryCache) load(index uint64, entry *raft.Log) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if len(c.entries) == 0 || index < c.entries[0].Index || index > c.entries[len(c.entries)-1].Index {
		return false
	}

	*entry = c.entries[index-c.entries[0].Index]
	return true
}

func (c *entryCache) add(entries []*raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range entries {
		if n := len(c.entries); n > 0 && c.entries[n-1].Index+1 != e.Index {
			c.entries = nil
			c.totalBytes = 0
		}

		c.entries = append(c.entries, *e)
		c.totalBytes += len(e.Data)
		for len(c.entries) > maxCachedEntries || c.totalBytes > maxCachedBytes {
			c.dropFirst()
		}
	}
}

// dropThrough drops all entries up to and including index.
func (c *entryCache) dropThrough(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.entries) > 0 && c.entries[0].Index <= index {
		c.dropFirst()
	}
}

func (c *entryCache) dropFirst() {
	c.totalBytes -= len(c.entries[0].Data)
	c.entries[0] = raft.Log{} // releases the data
	c.entries = c.entries[1:]
}
