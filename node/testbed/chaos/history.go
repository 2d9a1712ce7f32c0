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
	outcomeUnknown     outcome = iota // the write may have taken effect, or may do so later
	outcomeDone                       // acknowledged with a receipt
	outcomeNoEffect                   // the node was unreachable or reported that nothing happened
	outcomeWrongNumber                // rejected because the log expects another batch number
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
	client            int
	node              int
	calledAt          time.Duration // since the start of the history
	returnedAt        time.Duration
	authority         string
	handle            handle   // handle of the first event
	additionalHandles []handle // handles of the other events
	batchNumber       uint64   // 0 if the cluster signs the write
	boot              bootID   // the node's boot at the time of the call

	outcome        outcome
	errText        string
	expectedNumber uint64 // set with outcomeWrongNumber
	receipt        receipt
}

// handles returns the handles of all events.
func (w *write) handles() []handle { return append([]handle{w.handle}, w.additionalHandles...) }

// isOperated reports whether the cluster signs the write.
func (w *write) isOperated() bool { return w.batchNumber == 0 }

// isRestored reports whether the write is from the backup with which the history started.
func (w *write) isRestored() bool { return w.calledAt < 0 }

type receipt struct {
	number     uint64
	position   uint64
	recordedAt trust.Time
	raftIndex  uint64
	digest     trust.Digest
}

// A bootID counts a node's starts. If it is the same at call and return, a single process served
// the request.
type bootID int

// A read is one GET /v1/credentials/status.
type read struct {
	node           int
	calledAt       time.Duration
	returnedAt     time.Duration
	boot           bootID
	handle         handle
	isLinearizable bool   // sent with consistency=linearizable
	appliedIndex   uint64 // Raft index that the node reported before the read, or that index= requested; otherwise 0

	logSize    uint64 // as stated in the response
	root       trust.Digest
	isPresent  bool
	position   uint64
	eventCount int // events shown for the handle
}

// A history records the operations of all clients. Its recording methods are safe for concurrent use.
type history struct {
	startedAt       time.Time
	failedReadCount atomic.Int64 // reads without a usable response
	receiptCount    atomic.Int64 // acknowledged writes

	mu                  sync.Mutex
	writes              []write
	reads               []read
	unexpectedResponses map[string]int // counts by response text
}

func (h *history) beginRead(n *node, eventHandle handle) read {
	return read{node: n.index, handle: eventHandle, boot: n.bootID(), calledAt: h.now()}
}

// finishRead sends a read and records the response. A read that spans a restart proves nothing and
// fails.
func (h *history) finishRead(ctx context.Context, n *node, r *read, freshness client.Consistency) error {
	response, err := n.Client.StatusAt(ctx, localProvince, hex.EncodeToString(r.handle[:]), freshness)
	if err != nil {
		return err
	}

	if r.boot != n.bootID() {
		return errors.New("the node restarted during the read")
	}

	r.returnedAt = h.now()
	r.logSize = response.Log.Size
	r.root = response.Log.Root
	r.eventCount = len(response.Statuses)
	if r.eventCount > 0 {
		r.isPresent = true
		r.position = response.Statuses[0].Position.Position
	}

	h.mu.Lock()
	defer h.mu.Unlock()

	h.reads = append(h.reads, *r)
	return nil
}

// recordIfUnexpected records err if it is a response that no fault justifies.
func (h *history) recordIfUnexpected(err error) {
	p, ok := errors.AsType[*client.ProblemError](err)
	isUnjustifiedRefusal := ok && p.Status != 503 && p.Code != "wrong-number" && p.Code != "from-future"
	if errors.Is(err, client.ErrUnexpectedResponse) || isUnjustifiedRefusal {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.unexpectedResponses[err.Error()]++
	}
}

func newHistory() *history {
	return &history{startedAt: time.Now(), unexpectedResponses: map[string]int{}}
}

// now returns the monotonic time since the start of the history.
func (h *history) now() time.Duration { return time.Since(h.startedAt) }

func (h *history) addWrite(w write) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.writes = append(h.writes, w)
	if w.outcome == outcomeDone {
		h.receiptCount.Add(1)
	}
}

// countAcknowledged counts the writes acknowledged before the given time.
func (h *history) countAcknowledged(cutoff time.Duration) int {
	h.mu.Lock()
	defer h.mu.Unlock()

	n := 0
	for _, w := range h.writes {
		if w.outcome == outcomeDone && !w.isRestored() && w.returnedAt < cutoff {
			n++
		}
	}

	return n
}

// countSharedWrites counts the writes that share a batch with another write. Only operated writes
// can, and they are never repeated.
func (h *history) countSharedWrites() (n int) {
	byPosition := map[uint64]int{}
	for _, w := range h.writes {
		if w.outcome == outcomeDone && w.isOperated() && !w.isRestored() {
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

// handlesBySubject returns all written handles by subject.
func (h *history) handlesBySubject() map[trust.Subject]handle {
	handles := map[trust.Subject]handle{}
	for _, w := range h.writes {
		for _, eventHandle := range w.handles() {
			handles[statuslog.HandleSubject(eventHandle[:])] = eventHandle
		}
	}

	return handles
}
