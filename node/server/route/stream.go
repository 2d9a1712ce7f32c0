package route

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"
)

// A DownloadWriter renews the write deadline for every write, so that a large response may take
// long but a stalled client may not. It fails once the caller has lost its access.
type DownloadWriter struct {
	w        http.ResponseWriter
	standing func() error
	Written  int64 // bytes written
}

// Download returns the writer for a large response.
func (c *Call) Download() *DownloadWriter { return &DownloadWriter{w: c.W, standing: c.AccessCheck()} }

// Write implements io.Writer.
func (d *DownloadWriter) Write(b []byte) (int, error) {
	if err := d.standing(); err != nil {
		return 0, err
	}

	if err := IfSupported(http.NewResponseController(d.w).SetWriteDeadline(time.Now().Add(WriteTimeout))); err != nil {
		return 0, err
	}

	n, err := d.w.Write(b)
	d.Written += int64(n)
	return n, err
}

// IfSupported ignores http.ErrNotSupported, which an http.ResponseController returns if there is no
// real connection.
func IfSupported(err error) error {
	if errors.Is(err, http.ErrNotSupported) {
		return nil
	}

	return err
}

// DownloadChunk is the number of bytes of a download that a client must take within WriteTimeout.
const DownloadChunk = 64 << 10

// drainTimeout is the time a client has to read the remaining responses after the node ends its batch.
const drainTimeout = time.Second

// A Duplex reads a request body while it writes the response, with no overall time limit. A line
// must begin within WriteTimeout and complete within ReadTimeout. Each write must complete within
// WriteTimeout. Time that the client waits for the node does not count.
type Duplex struct {
	w         http.ResponseWriter
	body      io.Reader
	control   *http.ResponseController
	ctx       context.Context
	cancel    context.CancelCauseFunc
	delivered func(lines int) // called after each successful write

	midLine bool          // a line has begun; owned by Read
	spent   time.Duration // waiting for the rest of it; owned by Read
}

// Duplex returns a Duplex for the call. A failed write calls cancel, and a successful one calls
// delivered. The caller must arrange that the end of ctx calls Interrupt.
func (c *Call) Duplex(ctx context.Context, cancel context.CancelCauseFunc, delivered func(lines int)) *Duplex {
	return &Duplex{
		w:         c.W,
		body:      c.R.Body,
		control:   http.NewResponseController(c.W),
		ctx:       ctx,
		cancel:    cancel,
		delivered: delivered,
	}
}

// Interrupt stops waiting for the client after a shutdown, an eviction or a failed write.
func (d *Duplex) Interrupt() {
	_ = d.control.SetReadDeadline(time.Now())
	_ = d.control.SetWriteDeadline(time.Now().Add(drainTimeout))
}

// Read implements io.Reader.
func (d *Duplex) Read(b []byte) (int, error) {
	left := WriteTimeout
	if d.midLine {
		left = ReadTimeout - d.spent
	}

	begin := time.Now()
	_ = d.control.SetReadDeadline(begin.Add(left))
	if d.ctx.Err() != nil { // checked after setting the deadline, which may have overwritten that of Interrupt
		return 0, context.Cause(d.ctx)
	}

	n, err := d.body.Read(b)
	if last := bytes.LastIndexByte(b[:n], '\n'); last >= 0 {
		d.midLine = last < n-1
		d.spent = 0
	} else {
		d.midLine = d.midLine || n > 0
		d.spent += time.Since(begin)
	}

	if err == io.EOF {
		_ = d.control.SetReadDeadline(time.Time{}) // net/http would mistake a later timeout for a disconnect
	} else if err != nil && d.ctx.Err() != nil {
		err = context.Cause(d.ctx) // Interrupt ended the read
	}

	return n, err
}

// Write implements io.Writer.
func (d *Duplex) Write(b []byte) (int, error) {
	_ = d.control.SetWriteDeadline(time.Now().Add(WriteTimeout))
	if d.ctx.Err() != nil {
		_ = d.control.SetWriteDeadline(time.Now().Add(drainTimeout))
	}

	n, err := d.w.Write(b)
	if err == nil {
		err = IfSupported(d.control.Flush())
	}

	if err != nil {
		d.cancel(err)
		return n, err
	}

	d.delivered(bytes.Count(b, []byte("\n")))
	return n, nil
}
