package httpapi

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/httpapi/ndjson"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

// maxBatches limits concurrent batches, each of which uses up to 2 MB. One address may have a quarter of them.
const maxBatches = 64

// drainTimeout is the time a client has to read the remaining responses after the node ends its batch.
const drainTimeout = time.Second

// batch verifies one credential per line and streams the responses in order.
func (h *verifyHandler) batch(c *call) error {
	switch c.mediaType() {
	case "", api.LinesType, BundleType, jsonType, formats.TextType, "application/x-www-form-urlencoded": // the last is curl's default
	default:
		return errFileInBatch
	}
	defaults, err := withQuery(verdict.Request{}, c.r.URL.RawQuery)
	if err != nil {
		return err
	}
	if api.Signed(c.r) {
		body, err := c.readBody(h.bodies, maxSignedBatch)
		if err != nil {
			return err
		}
		c.r.Body = io.NopCloser(bytes.NewReader(body))
	}
	ctx, cancel := context.WithCancelCause(c.r.Context())
	defer cancel(nil)
	slot := h.batches.acquire(c.r.RemoteAddr, func() { cancel(consensus.ErrBusy) })
	if slot == nil {
		return fmt.Errorf("%w: all slots for batches are in use", consensus.ErrBusy)
	}
	defer h.batches.release(slot)

	d := &duplex{w: c.w, body: c.r.Body, control: http.NewResponseController(c.w), ctx: ctx, cancel: cancel}
	d.delivered = func(lines int) { h.batches.delivered(slot, lines) }
	stop := context.AfterFunc(ctx, d.interrupt)
	defer stop() // runs before cancel, so that the connection stays usable after a complete batch
	unwatch := context.AfterFunc(h.stopping, func() { cancel(consensus.ErrClosed) })
	defer unwatch()
	_ = d.control.EnableFullDuplex() // fails only without a real connection

	c.w.Header().Set("Content-Type", api.LinesType)
	if err := ndjson.Process(ctx, d, d, h.lineHandler(c, defaults)); err != nil {
		c.log.Debug("a batch was interrupted", "route", c.r.Pattern, "error", err)
	}
	return nil
}

func (h *verifyHandler) lineHandler(c *call, defaults verdict.Request) *lineHandler {
	authority := requester(c)
	return &lineHandler{
		defaults: defaults, log: c.log, route: c.r.Pattern,
		admit: func(ctx context.Context, lines int) error { return h.gate.Wait(ctx, c.r, lines) },
		open: func(ctx context.Context) (Verifier, func(), error) {
			err := h.source.await(ctx, defaults.Consistency, defaults.Index) // may take seconds, so it must not occupy a core
			h.cores <- struct{}{}
			if err != nil {
				return Verifier{}, func() { <-h.cores }, err
			}
			reading := h.source.Reading()
			return h.verifier(reading, authority, c.trail), func() { _ = reading.Close(); <-h.cores }, nil
		},
	}
}

// A duplex reads a request body while it writes the response, with no overall time limit. A line must begin within writeTimeout and
// complete within readTimeout. Each write must complete within writeTimeout. Time that the client waits for the node does not count.
type duplex struct {
	w         http.ResponseWriter
	body      io.Reader
	control   *http.ResponseController
	ctx       context.Context
	cancel    context.CancelCauseFunc
	delivered func(lines int) // called after each successful write

	midLine bool          // a line has begun; owned by Read
	spent   time.Duration // waiting for the rest of it; owned by Read
}

// interrupt stops waiting for the client after a shutdown, an eviction or a failed write.
func (d *duplex) interrupt() {
	_ = d.control.SetReadDeadline(time.Now())
	_ = d.control.SetWriteDeadline(time.Now().Add(drainTimeout))
}

func (d *duplex) Read(b []byte) (int, error) {
	left := writeTimeout
	if d.midLine {
		left = readTimeout - d.spent
	}
	begin := time.Now()
	_ = d.control.SetReadDeadline(begin.Add(left))
	if d.ctx.Err() != nil { // checked after setting the deadline, which may have overwritten that of interrupt
		return 0, context.Cause(d.ctx)
	}
	n, err := d.body.Read(b)
	if last := bytes.LastIndexByte(b[:n], '\n'); last >= 0 {
		d.midLine, d.spent = last < n-1, 0
	} else {
		d.midLine = d.midLine || n > 0
		d.spent += time.Since(begin)
	}
	if err == io.EOF {
		_ = d.control.SetReadDeadline(time.Time{}) // net/http would mistake a later timeout for a disconnect
	} else if err != nil && d.ctx.Err() != nil {
		err = context.Cause(d.ctx) // interrupt ended the read
	}
	return n, err
}

func (d *duplex) Write(b []byte) (int, error) {
	_ = d.control.SetWriteDeadline(time.Now().Add(writeTimeout))
	if d.ctx.Err() != nil {
		_ = d.control.SetWriteDeadline(time.Now().Add(drainTimeout))
	}
	n, err := d.w.Write(b)
	if err == nil {
		err = ifSupported(d.control.Flush())
	}
	if err != nil {
		d.cancel(err)
		return n, err
	}
	d.delivered(bytes.Count(b, []byte("\n")))
	return n, nil
}
