// Package progress times a transfer by its progress instead of by its total duration.
//
// A fixed total timeout fails on a slow link as soon as the data grows, and every retry then fails
// in the same way. Here a timeout restarts after each Step bytes. A transfer of any size therefore
// completes on a link that carries one step per timeout, while a peer that stalls or trickles data
// is cut off. The package does not limit a transfer's size: callers must do that themselves.
//
// The package imports nothing from this module, so consensus may use it too.
//
// See "Timeouts" in docs/formats/federation.md.
package progress

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"
)

// Step is the number of bytes that a transfer must carry to restart its timeout.
const Step = 64 << 10

// ErrStalled is the cause of a context from WithTimeout when the timeout expires. It wraps
// context.DeadlineExceeded.
var ErrStalled = fmt.Errorf("transfer stalled: %w", context.DeadlineExceeded)

// A Meter counts the bytes of one transfer, in both directions together. It is safe for concurrent
// use.
type Meter struct {
	restartTimeout func()
	total          atomic.Int64
	outer          *Meter // counts the same bytes; may be nil
}

type meterKey struct{}

// NewMeter returns a Meter that calls restartTimeout whenever its total passes a multiple of Step.
// Use it where the timeout is a connection's deadline, and WithTimeout where it is a context.
func NewMeter(restartTimeout func()) *Meter {
	return &Meter{restartTimeout: restartTimeout}
}

// WithMeter returns a context that carries a new Meter, so that the code which moves the bytes can
// find it with FromContext. The bytes also count for the Meter of parent, if there is one.
func WithMeter(parent context.Context, restartTimeout func()) (context.Context, *Meter) {
	meter := NewMeter(restartTimeout)
	meter.outer, _ = parent.Value(meterKey{}).(*Meter)
	return context.WithValue(parent, meterKey{}, meter), meter
}

// FromContext returns the innermost Meter that ctx carries, or else a Meter that restarts nothing.
func FromContext(ctx context.Context) *Meter {
	if meter, ok := ctx.Value(meterKey{}).(*Meter); ok {
		return meter
	}

	return NewMeter(func() {})
}

// WithTimeout returns a context that is cancelled with the cause ErrStalled when timeout passes
// without the Meter completing a step. The context carries the Meter, as with WithMeter. The caller
// must call cancel when the transfer ends.
func WithTimeout(parent context.Context, timeout time.Duration) (_ context.Context, _ *Meter, cancel func()) {
	ctx, cancelWithCause := context.WithCancelCause(parent)
	timer := time.AfterFunc(timeout, func() { cancelWithCause(ErrStalled) })
	meteredCtx, meter := WithMeter(ctx, func() {
		if ctx.Err() == nil {
			timer.Reset(timeout)
		}
	})

	return meteredCtx, meter, func() {
		cancelWithCause(nil)
		timer.Stop()
	}
}

// Add records that n more bytes were transferred.
func (m *Meter) Add(n int) {
	total := m.total.Add(int64(n))
	if total/Step > (total-int64(n))/Step {
		m.restartTimeout()
	}

	if m.outer != nil {
		m.outer.Add(n)
	}
}

// KeepAlive restarts the timeout without counting any bytes. Call it when a trusted peer has shown
// that it is still working on the request.
func (m *Meter) KeepAlive() {
	for ; m != nil; m = m.outer {
		m.restartTimeout()
	}
}

// Total returns the number of bytes transferred so far.
func (m *Meter) Total() int64 { return m.total.Load() }

// Reader returns a reader that reads from r and counts the bytes.
func (m *Meter) Reader(r io.Reader) io.Reader { return reader{r, m} }

// Writer returns a writer that writes to w and counts the bytes. It splits large writes into
// steps, because a write reports no progress until it returns.
func (m *Meter) Writer(w io.Writer) io.Writer { return writer{w, m} }

type reader struct {
	r     io.Reader
	meter *Meter
}

func (r reader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	r.meter.Add(n)
	return n, err
}

type writer struct {
	w     io.Writer
	meter *Meter
}

func (w writer) Write(p []byte) (int, error) {
	written := 0
	for written < len(p) {
		n, err := w.w.Write(p[written:min(len(p), written+Step)])
		written += n
		w.meter.Add(n)
		if err != nil {
			return written, err
		}
	}

	return written, nil
}
