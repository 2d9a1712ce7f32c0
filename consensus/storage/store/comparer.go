package store

import "github.com/cockroachdb/pebble/v2"

// comparer orders keys bytewise. In the event table the bloom filter prefix is (province, kind,
// short subject), so looking up an absent subject reads no data block. In other tables the prefix
// is the whole key. The name is stored in the database and must change with the layout.
var comparer = func() *pebble.Comparer {
	c := *pebble.DefaultComparer
	c.Name = "hutong.registry.1"
	c.Split = filterPrefixLen
	c.ImmediateSuccessor = immediateSuccessor
	return &c
}()

func filterPrefixLen(key []byte) int {
	if len(key) > eventPrefixLen && key[0] == tableEvent {
		return eventPrefixLen
	}

	return len(key)
}

// immediateSuccessor appends the smallest key that is larger than prefix and is a prefix itself.
func immediateSuccessor(dst, prefix []byte) []byte {
	if len(prefix) != eventPrefixLen || prefix[0] != tableEvent {
		return append(append(dst, prefix...), 0)
	}

	// A longer key would have the same prefix. Increment the prefix and drop the bytes that
	// overflow; the first byte never does.
	end := len(prefix)
	for prefix[end-1] == 0xff {
		end--
	}

	dst = append(dst, prefix[:end]...)
	dst[len(dst)-1]++
	return dst
}
