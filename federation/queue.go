package federation

import (
	"errors"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/transport"

	"github.com/cenkalti/backoff/v7"
)

var errSuperseded = errors.New("superseded by a newer head")

var errBackoff = errors.New("backing off: no source had the data of the previous heads")

const (
	minFetchBackoff = 250 * time.Millisecond
	maxFetchBackoff = 15 * time.Second
)

// A headQueue orders the received heads of one province: one is being processed, and the newest of
// the others waits.
type headQueue struct {
	current, next   *headCandidate
	backoff         backoff.BackOff // nil unless the last attempt could not fetch or stage its data
	backoffDeadline time.Time
}

// enqueue queues cand or finishes it with OutcomeRetry. It returns the candidate to wait for: cand,
// or a queued candidate with the same head. If the queue is idle, enqueue calls startWorker, which
// reports whether it has started to process cand.
func (q *headQueue) enqueue(cand *headCandidate, startWorker func() bool) *headCandidate {
	for _, existing := range []*headCandidate{q.current, q.next} {
		if existing != nil && existing.head.Digest == cand.head.Digest {
			return existing
		}
	}

	switch {
	case time.Now().Before(q.backoffDeadline):
		cand.finish(headResultFromErr(errBackoff))
	case q.current == nil && startWorker():
		q.current = cand
	case q.current == nil:
		cand.finish(headResultFromErr(transport.ErrClosed))
	case q.next == nil:
		q.next = cand
	case isOlder(cand.head, q.next.head):
		cand.finish(headResultFromErr(errSuperseded))
	default:
		q.next.finish(headResultFromErr(errSuperseded))
		q.next = cand
	}

	return cand
}

// advance finishes the current candidate and returns the next one to process, or nil.
func (q *headQueue) advance(r headResult) *headCandidate {
	q.current.finish(r)
	q.current = q.next
	q.next = nil
	if q.current != nil && time.Now().Before(q.backoffDeadline) {
		q.current.finish(headResultFromErr(errBackoff))
		q.current = nil
	}

	return q.current
}

// updateBackoff doubles the backoff if an attempt could not fetch or stage its data, because the
// next head would repeat the same requests. Any other result resets the backoff.
func (q *headQueue) updateBackoff(err error) {
	if !errors.As(err, new(*fetchError)) && !errors.Is(err, errStaging) {
		q.backoff = nil
		q.backoffDeadline = time.Time{}
		return
	}

	if q.backoff == nil {
		q.backoff = delay.NewBackoff(minFetchBackoff, maxFetchBackoff)
	}

	q.backoffDeadline = time.Now().Add(q.backoff.NextBackOff())
}
