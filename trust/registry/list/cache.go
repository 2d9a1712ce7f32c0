package list

import (
	"sync"
	"weak"
)

// A Cache limits the memory of the parsed anchors of any number of lists. It drops the oldest
// anchor that was not used again, so a walk over many anchors does not push out the busy ones. It
// is safe for concurrent use, and a hit takes no lock.
type Cache struct {
	limit int

	mu    sync.Mutex
	used  int
	queue []cached // oldest first
}

// A cached names a parsed anchor. It does not keep a replaced list in memory.
type cached struct {
	list weak.Pointer[Indexed]
	at   uint32
	size int
}

// CacheBytes is the size of the cache that lists share by default: about 6,000 anchors with usual
// certificates.
const CacheBytes = 32 << 20

// shared is one for the process, because its purpose is to limit the memory of the process.
var shared = NewCache(CacheBytes)

// NewCache returns a cache of about this many bytes. It keeps at least one anchor.
func NewCache(bytes int) *Cache { return &Cache{limit: bytes} }

// parsedSize estimates the memory of an anchor from the length of its JSON.
func parsedSize(text int) int { return 1024 + 4*text }

// add notes that an anchor was put into its slot, and empties other slots to make room.
func (c *Cache) add(anchor cached) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.used += anchor.size
	for spare := len(c.queue); c.used > c.limit && len(c.queue) > 0; spare-- {
		oldest := c.queue[0]
		c.queue = c.queue[1:]
		if h := oldest.list.Value(); h != nil {
			slot := &h.opened.slots[oldest.at]
			if spare > 0 && slot.Load().used.Swap(false) {
				c.queue = append(c.queue, oldest)
				continue
			}

			slot.Store(nil)
		}

		c.used -= oldest.size
	}

	c.queue = append(c.queue, anchor)
}
