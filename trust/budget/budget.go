// Package budget bounds the work that untrusted input may cause. Anybody can send a node a file,
// and a small file can require a lot of decompression or many signature checks. Each input
// therefore gets one Budget, which parsers and checks charge before they do the work.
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

// Work is measured in nanoseconds of one core of the server on which the costs below were measured.
// The costs are rounded up. Other machines differ by a common factor.
type Work int64

// Second is a second of one core.
const Second Work = 1_000_000_000

// The costs of operations.
const (
	CostPerScannedPixel Work = 2       // examining a pixel
	CostPerByte         Work = 10      // decompressing and hashing a byte, or scanning it a few times
	CostPerDecodedPixel Work = 20      // decoding a pixel
	CostPerElement      Work = 1_000   // parsing and processing an XML element or attribute
	CostPerLookup       Work = 5_000   // reading the events of a subject from a status log
	CostPerSignature    Work = 100_000 // verifying a signature of any algorithm, or parsing a certificate
)

// The errors of Charge and Err.
var (
	// ErrExhausted is returned when the remaining budget is too small.
	ErrExhausted = errors.New("the work budget is exhausted")
	// ErrCanceled is returned when the budget was canceled. It wraps ErrExhausted.
	ErrCanceled = fmt.Errorf("%w: the request took too long or was canceled", ErrExhausted)
)

// A Budget is the remaining work for one input. It is safe for concurrent use. A nil Budget is
// unlimited; use it for trusted input.
type Budget struct {
	remaining atomic.Int64 // in Work; negative once exhausted
	done      <-chan struct{}
}

// New returns a budget that is canceled when done is closed. done is a context's Done channel, or
// nil.
func New(work Work, done <-chan struct{}) *Budget {
	b := &Budget{done: done}
	b.remaining.Store(int64(work))
	return b
}

// Charge deducts the cost of n operations in advance, where 0 ≤ n ≤ 2^32. An error is or wraps
// ErrExhausted. After an error the caller must skip the work, and all later calls fail too.
func (b *Budget) Charge(n int, unitCost Work) error {
	if b == nil {
		return nil
	}

	if err := b.Err(); err != nil {
		return err
	}

	if b.remaining.Add(-int64(n)*int64(unitCost)) < 0 {
		return ErrExhausted
	}

	return nil
}

// ChargeSignature charges for verifying one signature over a message of messageLen bytes.
func (b *Budget) ChargeSignature(messageLen int) error {
	if err := b.Charge(messageLen, CostPerByte); err != nil {
		return err
	}

	return b.Charge(1, CostPerSignature)
}

// Err returns an error if the budget is exhausted or canceled. A long operation that was charged in
// advance should call it between steps.
func (b *Budget) Err() error {
	if b == nil {
		return nil
	}

	select {
	case <-b.done:
		return ErrCanceled
	default:
	}

	if b.remaining.Load() < 0 {
		return ErrExhausted
	}

	return nil
}

// Remaining returns the remaining work: 0 for an exhausted budget and the maximum value for a nil
// one.
func (b *Budget) Remaining() Work {
	if b == nil {
		return 1<<63 - 1
	}

	return Work(max(0, b.remaining.Load()))
}
