package store

import (
	"errors"

	"github.com/hutong-project/hutong/consensus/storage/disk"
)

// Store returns the store of which v is a view.
func (v *View) Store() *Store { return v.store }

// Store returns the store to which b will be written.
func (b *Batch) Store() *Store { return b.store }

// Load returns a copy of the newest committed value of a key, or nil if the key is absent. Two calls
// may see different states, so it suits only values that never change. After Close it keeps working
// as long as any View is open, and then returns ErrClosed.
func (s *Store) Load(key []byte) ([]byte, error) {
	s.mu.Lock()
	h := s.db
	isOpen := h.tryAcquire()
	s.mu.Unlock()
	if !isOpen {
		return nil, ErrClosed
	}

	value, err := load(dbOf(h), key)
	return value, errors.Join(err, h.release())
}

// tryAcquire adds a reference, unless the last one has been released.
func (h *dbHandle) tryAcquire() bool {
	for {
		count := h.refCount.Load()
		if count == 0 {
			return false
		}

		if h.refCount.CompareAndSwap(count, count+1) {
			return true
		}
	}
}

// NewCorruptionError returns a disk.CorruptionError for a value that Pebble's checksums accept, but
// that is missing or wrong.
func (s *Store) NewCorruptionError(err error) error { return disk.NewCorruptionError(s.cfg.Dir, err) }

// ReportReadFailure passes the error of a read that the node cannot do without to
// Config.OnCorruption. It ignores ErrClosed.
func (s *Store) ReportReadFailure(err error) {
	if s.cfg.OnCorruption != nil && !errors.Is(err, ErrClosed) {
		s.cfg.OnCorruption(err)
	}
}
