package list

import (
	"sync"
	"weak"
)

// A Cache limits the memory of the parsed anchors of any number of lists. It evicts the oldest
// anchor that has not been reused, so a scan over many anchors does not evict the frequently used
// ones. It is safe for concurrent use, and a hit takes no lock.
type Cache struct {
	maxBytes int

	mu        sync.Mutex
	usedBytes int
	queue     []cacheEntry // oldest first
}

// A cacheEntry refers to a parsed anchor. It does not keep a replaced list in memory.
type cacheEntry struct {
	list     weak.Pointer[Indexed]
	position uint32
	size     int
}

// DefaultCacheBytes is the size of the cache that lists share by default: about 6,000 anchors with
// typical certificates.
const DefaultCacheBytes = 32 << 20

// defaultCache is global, because its purpose is to limit the memory use of the whole process.
var defaultCache = NewCache(DefaultCacheBytes)

// NewCache returns a cache that holds about maxBytes. It keeps at least one anchor.
func NewCache(maxBytes int) *Cache { return &Cache{maxBytes: maxBytes} }

// estimateParsedSize estimates the memory of an anchor from the length of its JSON.
func estimateParsedSize(jsonBytes int) int { return 1024 + 4*jsonBytes }

// add records that an anchor was put into its slot, and empties other slots to make room.
func (c *Cache) add(entry cacheEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.usedBytes += entry.size
	for secondChances := len(c.queue); c.usedBytes > c.maxBytes && len(c.queue) > 0; secondChances-- {
		oldestEntry := c.queue[0]
		c.queue = c.queue[1:]
		if trustList := oldestEntry.list.Value(); trustList != nil {
			slot := &trustList.decodedTable.slots[oldestEntry.position]
			if secondChances > 0 && slot.Load().wasUsed.Swap(false) {
				c.queue = append(c.queue, oldestEntry)
				continue
			}

			slot.Store(nil)
		}

		c.usedBytes -= oldestEntry.size
	}

	c.queue = append(c.queue, entry)
}
