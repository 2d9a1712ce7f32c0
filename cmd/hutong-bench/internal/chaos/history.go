package chaos

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// An outcome is what a client knows about a write when its call has returned.
type outcome uint8

const (
	unknown     outcome = iota // it may have taken effect, or still take effect
	done                       // there is a receipt
	nothing                    // the node says that nothing happened, or could not be reached at all
	wrongNumber                // refused: the log expects another number
)

func (o outcome) String() string {
	return [...]string{"unknown", "done", "nothing", "wrong-number"}[o]
}

// A handle names a credential. Each write speaks of some that no other write speaks of, so its first names the write too.
type handle [16]byte

// String is how findings name it.
func (h handle) String() string { return fmt.Sprintf("%x", h[:4]) }

// A write is one POST of a status batch, or of events that the cluster signs, which may share a batch with those of other
// writes. What is sent again is another write of the same handles.
type write struct {
	client    int
	node      int
	call      time.Duration // since the run began
	ret       time.Duration
	authority string
	handle    handle   // of its first event
	more      []handle // of its other events
	number    uint64   // that the authority gave it; 0: signed by the cluster for the authority
	life      life     // of the node when the call began

	outcome  outcome
	why      string // what came instead of a receipt
	expected uint64 // with wrongNumber
	receipt  receipt
}

// handles returns those of all its events.
func (w *write) handles() []handle { return append([]handle{w.handle}, w.more...) }

// operated reports whether the cluster signs it.
func (w *write) operated() bool { return w.number == 0 }

// restored reports whether it was written before the history began, and stood in the backup with which that began.
func (w *write) restored() bool { return w.call < 0 }

type receipt struct {
	number   uint64
	position uint64
	recorded trust.Time
	index    uint64 // of the Raft log
	digest   trust.Digest
}

// A life counts the starts of a node's process. What was begun and ended in the same life was answered by one process.
type life int

// A read is a look at one handle at one node: GET /v1/credentials/status, in one of three ways.
type read struct {
	client  int
	node    int
	call    time.Duration
	ret     time.Duration
	life    life
	handle  handle
	linear  bool   // asked with consistency=linearizable
	applied uint64 // that the node named before (GET /v1/node), or that was asked for with index=; 0: neither

	size     uint64 // of the log in the second answer
	root     trust.Digest
	present  bool
	position uint64
	times    int // how many events the node shows of it
}

// A history is what all clients saw. It may be written to by all of them.
type history struct {
	mu       sync.Mutex
	begun    time.Time
	writes   []write
	reads    []read
	missed   int            // reads that got no answer
	receipts atomic.Int64   // how many writes have got
	others   map[string]int // answers that no node should give, by text
}

func newHistory() *history { return &history{begun: time.Now(), others: map[string]int{}} }

// now is the time since the run began, on the monotonic clock.
func (h *history) now() time.Duration { return time.Since(h.begun) }

func (h *history) wrote(w write) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.writes = append(h.writes, w)
	if w.outcome == done {
		h.receipts.Add(1)
	}
}

func (h *history) saw(r read) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reads = append(h.reads, r)
}

func (h *history) miss() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.missed++
}

func (h *history) strange(text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.others[text]++
}

// acknowledged counts the writes with a receipt that was there before a moment.
func (h *history) acknowledged(before time.Duration) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := 0
	for _, w := range h.writes {
		if w.outcome == done && !w.restored() && w.ret < before {
			n++
		}
	}
	return n
}

// shared counts the writes that share a batch with another one.
func (h *history) shared() (n int) {
	batches := map[uint64]map[handle]bool{}
	for _, w := range h.writes {
		if w.outcome == done && w.operated() && !w.restored() {
			if batches[w.receipt.position] == nil {
				batches[w.receipt.position] = map[handle]bool{}
			}
			batches[w.receipt.position][w.handle] = true
		}
	}
	for _, writes := range batches {
		if len(writes) > 1 {
			n += len(writes)
		}
	}
	return n
}
