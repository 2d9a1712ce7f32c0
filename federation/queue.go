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
	minBackoff = 250 * time.Millisecond
	maxBackoff = 15 * time.Second
)

// A queue orders the received heads of one province: one is being pulled, and the newest of the
// others waits.
type queue struct {
	current, next *candidate
	pauses        backoff.BackOff // nil unless the last pull could not fetch or stage its data
	notBefore     time.Time       // end of the backoff
}

// offer queues c or finishes it with Retry. It returns the candidate to wait for: c, or a queued
// candidate with the same head. If the queue is idle, offer calls start, which reports whether it
// has started to pull c.
func (q *queue) offer(c *candidate, start func() bool) *candidate {
	for _, known := range []*candidate{q.current, q.next} {
		if known != nil && known.doc.Digest == c.doc.Digest {
			return known
		}
	}

	switch {
	case time.Now().Before(q.notBefore):
		c.finish(resultOf(errBackoff))
	case q.current == nil && start():
		q.current = c
	case q.current == nil:
		c.finish(resultOf(transport.ErrClosed))
	case q.next == nil:
		q.next = c
	case older(c.doc, q.next.doc):
		c.finish(resultOf(errSuperseded))
	default:
		q.next.finish(resultOf(errSuperseded))
		q.next = c
	}

	return c
}

// advance finishes the current candidate and returns the next one to pull, or nil.
func (q *queue) advance(r result) *candidate {
	q.current.finish(r)
	q.current = q.next
	q.next = nil
	if q.current != nil && time.Now().Before(q.notBefore) {
		q.current.finish(resultOf(errBackoff))
		q.current = nil
	}

	return q.current
}

// backOff doubles the backoff if a pull could not fetch or stage its data, because the next head
// would repeat the same requests. Any other result resets the backoff.
func (q *queue) backOff(err error) {
	if !errors.As(err, new(*fetchError)) && !errors.Is(err, errStaging) {
		q.pauses = nil
		q.notBefore = time.Time{}
		return
	}

	if q.pauses == nil {
		q.pauses = delay.Backoff(minBackoff, maxBackoff)
	}

	q.notBefore = time.Now().Add(q.pauses.NextBackOff())
}
