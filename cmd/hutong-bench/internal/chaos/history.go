package chaos

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An outcome is a client's knowledge about a write after the call has returned.
type outcome uint8

const (
	unknown     outcome = iota // it may have taken effect, or may do so later
	done                       // acknowledged with a receipt
	nothing                    // the node was unreachable or reported that nothing happened
	wrongNumber                // rejected because the log expects another batch number
)

func (o outcome) String() string {
	return [...]string{"unknown", "done", "nothing", "wrong-number"}[o]
}

// A handle identifies a credential. Every write uses new handles, so its first handle also
// identifies the write.
type handle [16]byte

// String returns a prefix of the handle.
func (h handle) String() string { return fmt.Sprintf("%x", h[:4]) }

// A write is one POST of a signed batch, or of events for the cluster to sign. A retry is another
// write with the same handles.
type write struct {
	client    int
	node      int
	call      time.Duration // since the start of the history
	ret       time.Duration
	authority string
	handle    handle   // of its first event
	more      []handle // of its other events
	number    uint64   // batch number; 0 if the cluster signs the write
	boot      boot     // of the node at the call

	outcome  outcome
	why      string // error text
	expected uint64 // with wrongNumber
	receipt  receipt
}

// handles returns the handles of all events.
func (w *write) handles() []handle { return append([]handle{w.handle}, w.more...) }

// operated reports whether the cluster signs the write.
func (w *write) operated() bool { return w.number == 0 }

// restored reports whether the write is from the backup with which the history started.
func (w *write) restored() bool { return w.call < 0 }

type receipt struct {
	number   uint64
	position uint64
	recorded trust.Time
	index    uint64 // of the Raft log
	digest   trust.Digest
}

// A boot counts a node's starts. If it is the same at call and return, a single process served the
// request.
type boot int

// A read is one GET /v1/credentials/status.
type read struct {
	node    int
	call    time.Duration
	ret     time.Duration
	boot    boot
	handle  handle
	linear  bool   // sent with consistency=linearizable
	applied uint64 // Raft index that the node reported before the read, or that index= requested; otherwise 0

	size     uint64 // of the log in the response
	root     trust.Digest
	present  bool
	position uint64
	times    int // events shown for the handle
}

// A history records the operations of all clients. Its recording methods are safe for concurrent use.
type history struct {
	start    time.Time
	missed   atomic.Int64 // reads without a usable response
	receipts atomic.Int64 // acknowledged writes

	mu         sync.Mutex
	writes     []write
	reads      []read
	unexpected map[string]int // counts unexpected responses by text
}

func (h *history) beginRead(n *node, of handle) read {
	return read{node: n.number, handle: of, boot: n.boot(), call: h.now()}
}

// finishRead sends a read and records the response. A read that spans a restart proves nothing and
// fails.
func (h *history) finishRead(ctx context.Context, n *node, r *read, freshness client.Freshness) error {
	s, err := n.Client.StatusAt(ctx, code, hex.EncodeToString(r.handle[:]), freshness)
	if err != nil {
		return err
	}

	if r.boot != n.boot() {
		return errors.New("the node restarted during the read")
	}

	r.ret = h.now()
	r.size = s.Log.Size
	r.root = s.Log.Root
	r.times = len(s.Statuses)
	if r.times > 0 {
		r.present = true
		r.position = s.Statuses[0].Position.Position
	}

	h.mu.Lock()
	defer h.mu.Unlock()

	h.reads = append(h.reads, *r)
	return nil
}

// noteError records err if it is a response that no fault justifies.
func (h *history) noteError(err error) {
	p, ok := errors.AsType[*client.ProblemError](err)
	if errors.Is(err, client.ErrResponse) ||
		(ok && p.Status != 503 && p.Code != "wrong-number" && p.Code != "from-future") {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.unexpected[err.Error()]++
	}
}

func newHistory() *history { return &history{start: time.Now(), unexpected: map[string]int{}} }

// now returns the monotonic time since the start of the history.
func (h *history) now() time.Duration { return time.Since(h.start) }

func (h *history) addWrite(w write) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.writes = append(h.writes, w)
	if w.outcome == done {
		h.receipts.Add(1)
	}
}

// acknowledged counts the writes acknowledged before the given time.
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

// shared counts the writes that share a batch with another write. Only operated writes can, and
// they are never repeated.
func (h *history) shared() (n int) {
	byPosition := map[uint64]int{}
	for _, w := range h.writes {
		if w.outcome == done && w.operated() && !w.restored() {
			byPosition[w.receipt.position]++
		}
	}

	for _, writes := range byPosition {
		if writes > 1 {
			n += writes
		}
	}

	return n
}

// handles returns all written handles by subject.
func (h *history) handles() map[trust.Subject]handle {
	all := map[trust.Subject]handle{}
	for _, w := range h.writes {
		for _, one := range w.handles() {
			all[statuslog.HandleSubject(one[:])] = one
		}
	}

	return all
}
