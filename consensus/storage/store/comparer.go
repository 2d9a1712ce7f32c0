package store

import "github.com/cockroachdb/pebble/v2"

// comparer orders keys bytewise. In the event table the bloom filter prefix is (province, kind,
// short subject), so looking up an absent subject reads no data block. In other tables the prefix
// is the whole key. The name is stored in the database and must change with the layout.
var comparer = func() *pebble.Comparer {
	c := *pebble.DefaultComparer
	c.Name = "hutong.registry.1"
	c.Split = split
	c.ImmediateSuccessor = immediateSuccessor
	return &c
}()

func split(key []byte) int {
	if len(key) > eventPrefix && key[0] == tableEvent {
		return eventPrefix
	}

	return len(key)
}

// immediateSuccessor appends the smallest key that is larger than the prefix a and is a prefix itself.
func immediateSuccessor(dst, a []byte) []byte {
	if len(a) != eventPrefix || a[0] != tableEvent {
		return append(append(dst, a...), 0)
	}

	// A longer key would have the prefix a. Increment a and drop the bytes that overflow; the first
	// byte never does.
	end := len(a)
	for a[end-1] == 0xff {
		end--
	}

	dst = append(dst, a[:end]...)
	dst[len(dst)-1]++
	return dst
}
