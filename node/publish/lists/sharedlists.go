package lists

import (
	"net/http"
	"sync"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

// sharedLists holds the decompressed trust lists that are being sent. Requests for the same list
// share one copy, because a list can have tens of megabytes and anybody may read it slowly. Each
// copy is charged to the quota once, for the address that asked first.
type sharedLists struct {
	quota *route.BodyQuota

	readMu sync.Mutex // held while a list is read, so that at most one list is not yet charged

	mu   sync.Mutex
	byID map[listID]*sharedList
}

type listID struct {
	province trust.Province
	digest   trust.Digest
}

type sharedList struct {
	*route.HeldBody
	id       listID
	refCount int // guarded by sharedLists.mu
}

// acquire returns the copy of a list that other requests are sending, or else the result of read.
// It returns consensus.ErrBusy if the quota is full. The caller must release the result.
func (l *sharedLists) acquire(r *http.Request, id listID, read func() ([]byte, error)) (*sharedList, error) {
	if entry := l.join(id); entry != nil {
		return entry, nil
	}

	l.readMu.Lock()
	defer l.readMu.Unlock()

	if entry := l.join(id); entry != nil {
		return entry, nil
	}

	if err := r.Context().Err(); err != nil {
		return nil, err
	}

	raw, err := read()
	if err != nil {
		return nil, err
	}

	held, err := l.quota.Hold(r, raw)
	if err != nil {
		return nil, err
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	entry := &sharedList{HeldBody: held, id: id, refCount: 1}
	l.byID[id] = entry
	return entry, nil
}

// join returns a new reference to the copy of a list, or nil if there is no copy.
func (l *sharedLists) join(id listID) *sharedList {
	l.mu.Lock()
	defer l.mu.Unlock()

	entry := l.byID[id]
	if entry == nil || entry.IsEvicted() {
		return nil
	}

	entry.refCount++
	return entry
}

func (l *sharedLists) release(entry *sharedList) {
	l.mu.Lock()
	defer l.mu.Unlock()

	entry.refCount--
	if entry.refCount > 0 {
		return
	}

	entry.Release()
	if l.byID[entry.id] == entry { // an evicted copy may have been replaced
		delete(l.byID, entry.id)
	}
}
