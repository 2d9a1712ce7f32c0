package lists

import (
	"sync"

	"github.com/hutong-project/hutong/trust"
)

// copies are the decompressed trust lists that are being sent. Requests for one list share a copy,
// because a list has megabytes and anybody may read it slowly. The zero value is ready for use.
type copies struct {
	mu  sync.Mutex
	all map[copyID]*listCopy
}

type copyID struct {
	province trust.Province
	digest   trust.Digest
}

type listCopy struct {
	read  func() ([]byte, error)
	users int
}

// open returns the result of read, or that of another request for the same list. The caller must
// call done, also after an error.
func (c *copies) open(
	p trust.Province,
	digest trust.Digest,
	read func() ([]byte, error),
) (raw []byte, done func(), err error) {
	id := copyID{p, digest}
	c.mu.Lock()
	if c.all == nil {
		c.all = map[copyID]*listCopy{}
	}

	shared := c.all[id]
	if shared == nil {
		shared = &listCopy{read: sync.OnceValues(read)}
		c.all[id] = shared
	}

	shared.users++
	c.mu.Unlock()
	if raw, err = shared.read(); raw == nil || err != nil {
		c.release(id, shared) // the list may arrive before the response has been sent
		return nil, func() {}, err
	}

	return raw, func() { c.release(id, shared) }, nil
}

func (c *copies) release(id copyID, shared *listCopy) {
	c.mu.Lock()
	defer c.mu.Unlock()

	shared.users--
	if shared.users == 0 {
		delete(c.all, id)
	}
}
