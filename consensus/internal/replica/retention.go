package replica

import (
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A logRetention limits the total size of the applied entries in the Raft log, whereas Raft itself
// limits only their number. Ten thousand bulk entries would take gigabytes, and bbolt's file never
// shrinks. It is owned by the state machine's goroutine.
type logRetention struct {
	log       *failStopLog
	maxBytes  int64
	syncState func() error // makes the state durable

	entries                []entrySize // ascending; the newest applied entries
	totalBytes             int64       // total size of entries
	bytesSinceTruncation   int64       // bytes applied since the last truncation
	hasScannedOlderEntries bool        // entries includes those written before startup
}

type entrySize struct {
	index uint64
	bytes int64
}

const (
	retentionSteps = 8  // truncations per complete turnover of the log; each costs a sync of the state
	entryOverhead  = 96 // bytes of an entry's key, encoding and checksum, roughly
)

func sizeOf(l *raft.Log) entrySize { return entrySize{l.Index, int64(len(l.Data)) + entryOverhead} }

// recordApplied records entries that have been applied to the state, and truncates the log when a
// truncation is due. The last entry is always kept.
func (r *logRetention) recordApplied(logs []*raft.Log) error {
	for _, l := range logs {
		e := sizeOf(l)
		r.entries = append(r.entries, e)
		r.totalBytes += e.bytes
		r.bytesSinceTruncation += e.bytes
	}

	stepBytes := r.maxBytes / retentionSteps
	if r.bytesSinceTruncation < stepBytes {
		return nil
	}

	r.log.pins.charge(r.bytesSinceTruncation)
	r.bytesSinceTruncation = 0
	if err := r.scanOlderEntries(); err != nil {
		return err
	}

	firstIndex, err := r.log.FirstIndex()
	if err != nil {
		return err
	}

	isOverLimit := r.totalBytes > r.maxBytes-stepBytes
	for len(r.entries) > 1 && (r.totalBytes > r.maxBytes-stepBytes || r.entries[0].index < firstIndex) {
		r.totalBytes = r.totalBytes - r.entries[0].bytes
		r.entries = r.entries[1:]
	}

	if !isOverLimit || r.entries[0].index <= firstIndex {
		return nil
	}

	if err := r.syncState(); err != nil {
		return err
	}

	return r.log.DeleteRange(firstIndex, r.entries[0].index-1)
}

// scanOlderEntries adds the entries that were written before startup. It does so only once. Reading
// them during startup would delay the node.
func (r *logRetention) scanOlderEntries() error {
	var olderEntries []entrySize
	for index := r.entries[0].index - 1; !r.hasScannedOlderEntries && index > 0 && r.totalBytes <= r.maxBytes; index-- {
		var l raft.Log
		if err := r.log.GetLog(index, &l); errors.Is(err, raft.ErrLogNotFound) {
			break
		} else if err != nil {
			return err
		}

		olderEntries = append(olderEntries, sizeOf(&l))
		r.totalBytes = r.totalBytes + sizeOf(&l).bytes
	}

	slices.Reverse(olderEntries)
	r.entries = slices.Insert(r.entries, 0, olderEntries...)
	r.hasScannedOlderEntries = true
	return nil
}

// logPinSet keeps the entries after a snapshot until its receiver has them. Under load the leader
// would otherwise truncate them during the transfer, and send one snapshot after another. The zero
// value is ready and safe for concurrent use.
type logPinSet struct {
	mu   sync.Mutex
	pins []*logPin
}

type logPin struct {
	snapshotIndex, lastReadIndex uint64    // lastReadIndex is the last entry that Raft has read for the receiver
	lagBudgetBytes               int64     // bytes by which the receiver may still fall behind
	lastProgressAt               time.Time // zero during the transfer
	caughtUp                     bool      // Raft has read the last entry, so lastProgressAt no longer changes
}

const (
	// A larger snapshot gets its own size as the budget, because sending a new one costs as much.
	minPinBudget     = 1 << 30
	pinIdleTimeout   = time.Minute // how long a pin lasts without progress after the transfer
	pinMarginEntries = 3 * 64      // entries that Raft may read again: its requests in flight have 64 each
)

// add pins the entries from a snapshot on. The pin ends if the returned reader is closed before the
// end of the archive.
func (s *logPinSet) add(meta *raft.SnapshotMeta, archive io.ReadCloser) io.ReadCloser {
	s.mu.Lock()
	defer s.mu.Unlock()

	p := &logPin{snapshotIndex: meta.Index, lastReadIndex: meta.Index, lagBudgetBytes: max(minPinBudget, meta.Size)}
	s.pins = append(s.prune(), p)
	return &pinnedArchive{ReadCloser: archive, pins: s, pin: p, unreadBytes: meta.Size}
}

// prune removes the pins that have ended and returns the others. The caller holds mu.
func (s *logPinSet) prune() []*logPin {
	s.pins = slices.DeleteFunc(s.pins, func(p *logPin) bool {
		return p.lagBudgetBytes <= 0 || (!p.lastProgressAt.IsZero() && time.Since(p.lastProgressAt) > pinIdleTimeout)
	})

	return s.pins
}

// charge deducts bytes, by which the log has grown, from the budget of every pin.
func (s *logPinSet) charge(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.pins {
		p.lagBudgetBytes -= bytes
	}
}

// advance follows Raft's reads, because Raft does not expose a follower's position. Reads run ahead
// of acknowledgements, so a pin ends pinIdleTimeout after they reach the last entry.
func (s *logPinSet) advance(entry *raft.Log, log raft.LogStore) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.prune() {
		if p.lastProgressAt.IsZero() || entry.Index != p.lastReadIndex+1 {
			continue
		}

		p.lastReadIndex = entry.Index
		p.lagBudgetBytes += sizeOf(entry).bytes
		if !p.caughtUp {
			lastIndex, _ := log.LastIndex() // from memory
			p.lastProgressAt = time.Now()
			p.caughtUp = entry.Index >= lastIndex
		}
	}
}

// lastDeletableIndex returns the last entry up to high that precedes all pins.
func (s *logPinSet) lastDeletableIndex(high uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, p := range s.prune() {
		high = min(high, p.lastReadIndex-min(pinMarginEntries, p.lastReadIndex-p.snapshotIndex)-1)
	}

	return high
}

// A pinnedArchive is a snapshot that is being sent. Raft closes it when the receiver has responded.
type pinnedArchive struct {
	io.ReadCloser
	pins        *logPinSet
	pin         *logPin
	unreadBytes int64 // guarded by pins.mu
}

func (a *pinnedArchive) Read(b []byte) (int, error) {
	n, err := a.ReadCloser.Read(b)
	a.pins.mu.Lock()
	defer a.pins.mu.Unlock()

	a.unreadBytes -= int64(n)
	return n, err
}

func (a *pinnedArchive) Close() error {
	a.pins.mu.Lock()
	a.pin.lastProgressAt = time.Now()
	if a.unreadBytes > 0 {
		a.pin.lagBudgetBytes = 0
	}

	a.pins.mu.Unlock()
	return a.ReadCloser.Close()
}
