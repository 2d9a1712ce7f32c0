package replica

import (
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A retention limits the bytes of the applied entries in the Raft log; Raft itself only counts
// them. The state machine's goroutine owns it. Ten thousand bulk entries would be gigabytes, and
// bbolt's file never shrinks.
type retention struct {
	log   *guardedLog
	limit int64        // bytes
	sync  func() error // makes the state durable

	entries []entrySize // ascending; the newest applied entries
	bytes   int64       // their sum
	fresh   int64       // bytes applied since the last truncation
	scanned bool        // entries includes those from before the start
}

type entrySize struct {
	index uint64
	bytes int64
}

const (
	retentionSteps = 8  // truncations while the log is renewed once; each costs a sync of the state
	entryOverhead  = 96 // bytes of an entry's key, encoding and checksum, roughly
)

func sizeOf(l *raft.Log) entrySize { return entrySize{l.Index, int64(len(l.Data)) + entryOverhead} }

// applied records entries that the state has, and truncates the log when it is due. The last entry
// always remains.
func (r *retention) applied(logs []*raft.Log) error {
	for _, l := range logs {
		e := sizeOf(l)
		r.entries = append(r.entries, e)
		r.bytes = r.bytes + e.bytes
		r.fresh = r.fresh + e.bytes
	}

	step := r.limit / retentionSteps
	if r.fresh < step {
		return nil
	}

	r.log.pins.charge(r.fresh)
	r.fresh = 0
	if err := r.scan(); err != nil {
		return err
	}

	first, err := r.log.FirstIndex()
	if err != nil {
		return err
	}

	over := r.bytes > r.limit-step
	for len(r.entries) > 1 && (r.bytes > r.limit-step || r.entries[0].index < first) {
		r.bytes = r.bytes - r.entries[0].bytes
		r.entries = r.entries[1:]
	}

	if !over || r.entries[0].index <= first {
		return nil
	}

	if err := r.sync(); err != nil {
		return err
	}

	return r.log.DeleteRange(first, r.entries[0].index-1)
}

// scan adds the entries from before the start, once. Reading them at the start would delay it.
func (r *retention) scan() error {
	var older []entrySize
	for index := r.entries[0].index - 1; !r.scanned && index > 0 && r.bytes <= r.limit; index-- {
		var l raft.Log
		if err := r.log.GetLog(index, &l); errors.Is(err, raft.ErrLogNotFound) {
			break
		} else if err != nil {
			return err
		}

		older = append(older, sizeOf(&l))
		r.bytes = r.bytes + sizeOf(&l).bytes
	}

	slices.Reverse(older)
	r.entries = slices.Insert(r.entries, 0, older...)
	r.scanned = true
	return nil
}

// pins keeps the entries after a snapshot until its receiver has them. Under load the leader would
// otherwise truncate them during the transfer, and send one snapshot after another. The zero value
// is ready and safe for concurrent use.
type pins struct {
	mu  sync.Mutex
	all []*pin
}

type pin struct {
	start, index uint64    // the snapshot's entry; the last entry that Raft has read for the receiver
	budget       int64     // bytes by which the receiver may still fall behind
	moved        time.Time // last progress; zero during the transfer
	caughtUp     bool      // Raft has read the last entry; moved is final
}

const (
	pinBytes  = 1 << 30     // least budget; a larger snapshot has its own size, because a new one costs as much
	pinIdle   = time.Minute // without progress after the transfer
	pinMargin = 3 * 64      // entries that Raft may read again: its requests in flight have 64 each
)

// add pins the entries from a snapshot on. The pin ends if the returned reader is closed before the
// end of the archive.
func (s *pins) add(meta *raft.SnapshotMeta, archive io.ReadCloser) io.ReadCloser {
	s.mu.Lock()
	defer s.mu.Unlock()

	p := &pin{start: meta.Index, index: meta.Index, budget: max(pinBytes, meta.Size)}
	s.all = append(s.live(), p)
	return &pinnedArchive{ReadCloser: archive, pins: s, pin: p, unread: meta.Size}
}

// live removes the pins that have ended and returns the others. The caller holds mu.
func (s *pins) live() []*pin {
	s.all = slices.DeleteFunc(s.all, func(p *pin) bool {
		return p.budget <= 0 || (!p.moved.IsZero() && time.Since(p.moved) > pinIdle)
	})

	return s.all
}

// charge accounts for bytes that the log gained.
func (s *pins) charge(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.all {
		p.budget -= bytes
	}
}

// advance follows Raft's reads, because Raft does not expose a follower's position. Reads run ahead
// of acknowledgements, so a pin ends pinIdle after they reach the last entry.
func (s *pins) advance(read *raft.Log, log raft.LogStore) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.live() {
		if p.moved.IsZero() || read.Index != p.index+1 {
			continue
		}

		p.index = read.Index
		p.budget = p.budget + sizeOf(read).bytes
		if !p.caughtUp {
			last, _ := log.LastIndex() // from memory
			p.moved = time.Now()
			p.caughtUp = read.Index >= last
		}
	}
}

// deletable returns the last entry up to high that precedes all pins.
func (s *pins) deletable(high uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, p := range s.live() {
		high = min(high, p.index-min(pinMargin, p.index-p.start)-1)
	}

	return high
}

// A pinnedArchive is a snapshot that is being sent. Raft closes it when the receiver has responded.
type pinnedArchive struct {
	io.ReadCloser
	pins   *pins
	pin    *pin
	unread int64 // guarded by pins.mu
}

func (a *pinnedArchive) Read(b []byte) (int, error) {
	n, err := a.ReadCloser.Read(b)
	a.pins.mu.Lock()
	defer a.pins.mu.Unlock()

	a.unread -= int64(n)
	return n, err
}

func (a *pinnedArchive) Close() error {
	a.pins.mu.Lock()
	a.pin.moved = time.Now()
	if a.unread > 0 {
		a.pin.budget = 0
	}

	a.pins.mu.Unlock()
	return a.ReadCloser.Close()
}
