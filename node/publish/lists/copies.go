package lists

import (
	"sync"

	"github.com/hutong-project/hutong/trust"
)

// sharedCopies holds the decompressed trust lists that are being sent. Requests for the same list
// share one copy, because a list can be megabytes long and anybody may read it slowly. The zero
// value is ready for use.
type sharedCopies struct {
	mu   sync.Mutex
	byID map[copyID]*listCopy
}

type copyID struct {
	province trust.Province
	digest   trust.Digest
}

type listCopy struct {
	read     func() ([]byte, error)
	refCount int
}

// acquire returns the result of read, or the result that another request obtained for the same
// list. The caller must call release, even after an error.
func (c *sharedCopies) acquire(
	province trust.Province,
	digest trust.Digest,
	read func() ([]byte, error),
) (raw []byte, release func(), err error) {
	id := copyID{province, digest}
	c.mu.Lock()
	if c.byID == nil {
		c.byID = map[copyID]*listCopy{}
	}

	entry := c.byID[id]
	if entry == nil {
		entry = &listCopy{read: sync.OnceValues(read)}
		c.byID[id] = entry
	}

	entry.refCount++
	c.mu.Unlock()
	if raw, err = entry.read(); raw == nil || err != nil {
		c.release(id, entry) // Release at once, because the list may arrive before the response has been sent.
		return nil, func() {}, err
	}

	return raw, func() { c.release(id, entry) }, nil
}

func (c *sharedCopies) release(id copyID, entry *listCopy) {
	c.mu.Lock()
	defer c.mu.Unlock()

	entry.refCount--
	if entry.refCount == 0 {
		delete(c.byID, id)
	}
}
