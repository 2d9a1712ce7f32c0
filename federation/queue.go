package federation

import (
	"errors"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/transport"

	"github.com/cenkalti/backoff/v5"
)

var errSuperseded = errors.New("superseded by a newer head")

var errBackoff = errors.New("backing off: no source had the data of the previous heads")

const (
	minFetchBackoff = 250 * time.Millisecond
	maxFetchBackoff = 15 * time.Second
)

// A headQueue orders the received heads of one province: one is being pulled, and the newest of the
// others waits.
type headQueue struct {
	current, next *candidate
	backoff       backoff.BackOff // nil unless the last pull could not fetch or stage its data
	notBefore     time.Time       // end of the backoff
}

// enqueue queues cand or finishes it with Retry. It returns the candidate to wait for: cand, or a
// queued candidate with the same head. If the queue is idle, enqueue calls start, which reports
// whether it has started to pull cand.
func (q *headQueue) enqueue(cand *candidate, start func() bool) *candidate {
	for _, existing := range []*candidate{q.current, q.next} {
		if existing != nil && existing.doc.Digest == cand.doc.Digest {
			return existing
		}
	}

	switch {
	case time.Now().Before(q.notBefore):
		cand.finish(resultOf(errBackoff))
	case q.current == nil && start():
		q.current = cand
	case q.current == nil:
		cand.finish(resultOf(transport.ErrClosed))
	case q.next == nil:
		q.next = cand
	case isOlder(cand.doc, q.next.doc):
		cand.finish(resultOf(errSuperseded))
	default:
		q.next.finish(resultOf(errSuperseded))
		q.next = cand
	}

	return cand
}

// advance finishes the current candidate and returns the next one to pull, or nil.
func (q *headQueue) advance(r headResult) *candidate {
	q.current.finish(r)
	q.current = q.next
	q.next = nil
	if q.current != nil && time.Now().Before(q.notBefore) {
		q.current.finish(resultOf(errBackoff))
		q.current = nil
	}

	return q.current
}

// updateBackoff doubles the backoff if a pull could not fetch or stage its data, because the next
// head would repeat the same requests. Any other result resets the backoff.
func (q *headQueue) updateBackoff(err error) {
	if !errors.As(err, new(*fetchError)) && !errors.Is(err, errStaging) {
		q.backoff = nil
		q.notBefore = time.Time{}
		return
	}

	if q.backoff == nil {
		q.backoff = delay.NewBackoff(minFetchBackoff, maxFetchBackoff)
	}

	q.notBefore = time.Now().Add(q.backoff.NextBackOff())
}
