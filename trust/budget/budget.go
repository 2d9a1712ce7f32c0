// Package budget bounds the work that untrusted input may cause. Anybody can send a node a file,
// and a small file can demand much decompression or many signature checks. Each input therefore
// gets one Budget, which parsers and checks charge before they do the work.
//
// Work is counted, never timed, so an input costs the same on every machine and under any load. The
// package reads no clock, but the creator of a budget can cancel it. An exhausted budget says
// nothing about the input: the caller must report the result as unknown, neither valid nor invalid.
package budget

import (
	"errors"
	"fmt"
	"sync/atomic"
)

// Work is measured in nanoseconds of one core of the server on which the prices below were
// measured. The prices are rounded up. Other machines differ by a common factor.
type Work int64

// Second is a second of one core.
const Second Work = 1_000_000_000

// The prices of operations.
const (
	Look      Work = 2       // examining a pixel
	Byte      Work = 10      // decompressing and hashing a byte, or scanning it a few times
	Pixel     Work = 20      // decoding a pixel
	Element   Work = 1_000   // parsing and processing an XML element or attribute
	Lookup    Work = 5_000   // reading the events of a subject from a status log
	Signature Work = 100_000 // verifying a signature of any algorithm, or parsing a certificate
)

// The errors of Take and Err.
var (
	// ErrSpent is returned when the remaining budget is too small.
	ErrSpent = errors.New("the work budget is exhausted")
	// ErrEnded is returned when the budget was canceled. It wraps ErrSpent.
	ErrEnded = fmt.Errorf("%w: the request took too long or was canceled", ErrSpent)
)

// A Budget is the remaining work for one input. It is safe for concurrent use. A nil Budget is
// unlimited; use it for trusted input.
type Budget struct {
	left  atomic.Int64 // in Work; negative once exhausted
	ended <-chan struct{}
}

// New returns a budget that is canceled when ended is closed. ended is a context's Done channel, or
// nil.
func New(work Work, ended <-chan struct{}) *Budget {
	b := &Budget{ended: ended}
	b.left.Store(int64(work))
	return b
}

// Take charges n operations in advance, where 0 ≤ n ≤ 2^32. An error is or wraps ErrSpent. After an
// error the caller must skip the work, and all later calls fail too.
func (b *Budget) Take(n int, price Work) error {
	if b == nil {
		return nil
	}

	if err := b.Err(); err != nil {
		return err
	}

	if b.left.Add(-int64(n)*int64(price)) < 0 {
		return ErrSpent
	}

	return nil
}

// Verify is Take for verifying one signature over a message of n bytes.
func (b *Budget) Verify(n int) error {
	if err := b.Take(n, Byte); err != nil {
		return err
	}

	return b.Take(1, Signature)
}

// Err returns an error if the budget is exhausted or canceled. Long prepaid work should call it
// between steps.
func (b *Budget) Err() error {
	if b == nil {
		return nil
	}

	select {
	case <-b.ended:
		return ErrEnded
	default:
	}

	if b.left.Load() < 0 {
		return ErrSpent
	}

	return nil
}

// Left returns the remaining work: 0 for an exhausted budget and the maximum value for a nil one.
func (b *Budget) Left() Work {
	if b == nil {
		return 1<<63 - 1
	}

	return Work(max(0, b.left.Load()))
}
