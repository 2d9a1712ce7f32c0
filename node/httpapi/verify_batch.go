package httpapi

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/ndjson"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

// LinesType is the media type of questions and answers of which one stands on each line.
const LinesType = "application/x-ndjson"

// maxBatches is how many batches of credentials are answered at a time, a quarter of them to one address: each holds up to
// two megabytes.
const maxBatches = 64

// lastWord is how long a client has to take what is still said to it when the node ends the batch.
const lastWord = time.Second

// batch verifies one credential per line and streams the responses in order.
func (h *verifyHandler) batch(c *call) error {
	switch c.mediaType() {
	case "", LinesType, BundleType, jsonType, formats.TextType, "application/x-www-form-urlencoded": // the last is curl's default
	default:
		return errFileInBatch
	}
	defaults, err := withQuery(verdict.Request{}, c.r.URL.RawQuery)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(c.r.Context())
	defer cancel(nil)
	slot := h.batches.acquire(c.r.RemoteAddr, func() { cancel(consensus.ErrBusy) })
	if slot == nil {
		return fmt.Errorf("%w: all slots for batches are in use", consensus.ErrBusy)
	}
	defer h.batches.release(slot)

	d := &dialogue{w: c.w, body: c.r.Body, control: http.NewResponseController(c.w), ctx: ctx, cancel: cancel}
	d.delivered = func(lines int) { h.batches.delivered(slot, lines) }
	stop := context.AfterFunc(ctx, d.hurry)
	defer stop() // runs before cancel, so that the connection stays usable after a complete batch
	unwatch := context.AfterFunc(h.stopping, func() { cancel(consensus.ErrClosed) })
	defer unwatch()
	_ = d.control.EnableFullDuplex() // fails only without a real connection

	c.w.Header().Set("Content-Type", LinesType)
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
			return h.verifier(reading, authority), func() { _ = reading.Close(); <-h.cores }, nil
		},
	}
}

// A dialogue is the body of a request that is read while it is answered. It may last for as long as both sides go on: the
// next line has the time that an answer has to begin, a line that began has the time of a whole request, and each part of the
// answer that of a whole answer. Time in which the client waits for the node does not count.
type dialogue struct {
	w         http.ResponseWriter
	body      io.Reader
	control   *http.ResponseController
	ctx       context.Context
	cancel    context.CancelCauseFunc
	delivered func(lines int) // called after each successful write

	within bool          // a line has begun; owned by Read
	spent  time.Duration // waiting for the rest of it; owned by Read
}

// hurry ends waiting for the client: the node stops, the place is another's, or nobody takes the answers.
func (d *dialogue) hurry() {
	_ = d.control.SetReadDeadline(time.Now())
	_ = d.control.SetWriteDeadline(time.Now().Add(lastWord))
}

func (d *dialogue) Read(b []byte) (int, error) {
	left := writeTimeout
	if d.within {
		left = readTimeout - d.spent
	}
	begin := time.Now()
	_ = d.control.SetReadDeadline(begin.Add(left))
	if d.ctx.Err() != nil { // after the deadline was set, so that hurry's stands where both are at it
		return 0, context.Cause(d.ctx)
	}
	n, err := d.body.Read(b)
	if last := bytes.LastIndexByte(b[:n], '\n'); last >= 0 {
		d.within, d.spent = last < n-1, 0
	} else {
		d.within = d.within || n > 0
		d.spent += time.Since(begin)
	}
	if err == io.EOF {
		_ = d.control.SetReadDeadline(time.Time{}) // from now on it would only look as if the client had gone
	} else if err != nil && d.ctx.Err() != nil {
		err = context.Cause(d.ctx) // hurry made it end
	}
	return n, err
}

func (d *dialogue) Write(b []byte) (int, error) {
	_ = d.control.SetWriteDeadline(time.Now().Add(writeTimeout))
	if d.ctx.Err() != nil {
		_ = d.control.SetWriteDeadline(time.Now().Add(lastWord))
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
