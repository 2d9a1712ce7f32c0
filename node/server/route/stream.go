package route

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"
)

// A DownloadWriter writes a response that the node produces piece by piece, so that the response may
// take long but a stalled client may not. It fails once the caller has lost its access.
type DownloadWriter struct {
	w            http.ResponseWriter
	checkAccess  func() error
	BytesWritten int64
}

// NewDownloadWriter returns the writer for a large response.
func (c *Call) NewDownloadWriter() *DownloadWriter {
	return &DownloadWriter{w: c.W, checkAccess: c.NewAccessCheck()}
}

// Write implements io.Writer.
func (d *DownloadWriter) Write(b []byte) (int, error) {
	if err := d.checkAccess(); err != nil {
		return 0, err
	}

	n, err := NewProgressWriter(d.w).Write(b) // the time that the node took for b does not count
	d.BytesWritten += int64(n)
	return n, err
}

// IgnoreNotSupported ignores http.ErrNotSupported, which an http.ResponseController returns if
// there is no real connection.
func IgnoreNotSupported(err error) error {
	if errors.Is(err, http.ErrNotSupported) {
		return nil
	}

	return err
}

// drainTimeout is the time a client has to read the remaining responses after the node ends its batch.
const drainTimeout = time.Second

// A DuplexStream reads a request body while it writes the response, with no overall time limit. A
// line must begin within WriteTimeout and complete within ReadTimeout. Each write must complete
// within WriteTimeout. Time that the client waits for the node does not count.
type DuplexStream struct {
	w           http.ResponseWriter
	body        io.Reader
	controller  *http.ResponseController
	ctx         context.Context
	cancel      context.CancelCauseFunc
	onDelivered func(lines int) // called after each successful write

	midLine      bool          // a line has begun; owned by Read
	lineWaitTime time.Duration // time spent waiting for the rest of the line; owned by Read
}

// NewDuplexStream returns a DuplexStream for the call. A failed write calls cancel, and a
// successful one calls onDelivered. The caller must arrange for Interrupt to be called when ctx is
// done.
func (c *Call) NewDuplexStream(
	ctx context.Context,
	cancel context.CancelCauseFunc,
	onDelivered func(lines int),
) *DuplexStream {
	return &DuplexStream{
		w:           c.W,
		body:        c.R.Body,
		controller:  http.NewResponseController(c.W),
		ctx:         ctx,
		cancel:      cancel,
		onDelivered: onDelivered,
	}
}

// Interrupt stops waiting for the client after a shutdown, an eviction or a failed write.
func (d *DuplexStream) Interrupt() {
	_ = d.controller.SetReadDeadline(time.Now())
	_ = d.controller.SetWriteDeadline(time.Now().Add(drainTimeout))
}

// Read implements io.Reader.
func (d *DuplexStream) Read(b []byte) (int, error) {
	timeout := WriteTimeout
	if d.midLine {
		timeout = ReadTimeout - d.lineWaitTime
	}

	start := time.Now()
	_ = d.controller.SetReadDeadline(start.Add(timeout))
	if d.ctx.Err() != nil { // checked after setting the deadline, which may have overwritten that of Interrupt
		return 0, context.Cause(d.ctx)
	}

	n, err := d.body.Read(b)
	if lastNewline := bytes.LastIndexByte(b[:n], '\n'); lastNewline >= 0 {
		d.midLine = lastNewline < n-1
		d.lineWaitTime = 0
	} else if d.midLine {
		d.lineWaitTime += time.Since(start)
	} else {
		d.midLine = n > 0 // the wait for a line to begin has its own limit
	}

	if err == io.EOF {
		_ = d.controller.SetReadDeadline(time.Time{}) // net/http would mistake a later timeout for a disconnect
	} else if err != nil && d.ctx.Err() != nil {
		err = context.Cause(d.ctx) // Interrupt ended the read
	}

	return n, err
}

// Write implements io.Writer.
func (d *DuplexStream) Write(b []byte) (int, error) {
	_ = d.controller.SetWriteDeadline(time.Now().Add(WriteTimeout))
	if d.ctx.Err() != nil {
		_ = d.controller.SetWriteDeadline(time.Now().Add(drainTimeout))
	}

	n, err := d.w.Write(b)
	if err == nil {
		err = IgnoreNotSupported(d.controller.Flush())
	}

	if err != nil {
		d.cancel(err)
		return n, err
	}

	d.onDelivered(bytes.Count(b, []byte("\n")))
	return n, nil
}
