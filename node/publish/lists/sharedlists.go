package lists

import (
	"sync"

	"github.com/hutong-project/hutong/trust"
)

// sharedLists holds the decompressed trust lists that are being sent. Requests for the same list
// share one copy, because a list can be megabytes long and anybody may read it slowly. The zero
// value is ready for use.
type sharedLists struct {
	mu   sync.Mutex
	byID map[listID]*sharedList
}

type listID struct {
	province trust.Province
	digest   trust.Digest
}

type sharedList struct {
	readOnce func() ([]byte, error)
	refCount int
}

// acquire returns the result of read, or the result that another request obtained for the same
// list. The caller must call release, even after an error.
func (l *sharedLists) acquire(
	province trust.Province,
	digest trust.Digest,
	read func() ([]byte, error),
) (raw []byte, release func(), err error) {
	id := listID{province, digest}
	l.mu.Lock()
	if l.byID == nil {
		l.byID = map[listID]*sharedList{}
	}

	entry := l.byID[id]
	if entry == nil {
		entry = &sharedList{readOnce: sync.OnceValues(read)}
		l.byID[id] = entry
	}

	entry.refCount++
	l.mu.Unlock()
	if raw, err = entry.readOnce(); raw == nil || err != nil {
		l.release(id, entry) // Release at once, because the list may arrive before the response has been sent.
		return nil, func() {}, err
	}

	return raw, func() { l.release(id, entry) }, nil
}

func (l *sharedLists) release(id listID, entry *sharedList) {
	l.mu.Lock()
	defer l.mu.Unlock()

	entry.refCount--
	if entry.refCount == 0 {
		delete(l.byID, id)
	}
}
