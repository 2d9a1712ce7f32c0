package verifying

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/httpapi/route"
	"github.com/hutong-project/hutong/node/httpapi/verifying/ndjson"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

var errFileInBatch = route.Unsupported("A batch has one credential per line, as text; send a file or image to POST /v1/verify")

// maxBatches limits concurrent batches, each of which uses up to 2 MB. One address may have a quarter of them.
const maxBatches = 64

// batch verifies one credential per line and streams the responses in order.
func (h *Handler) batch(c *route.Call) error {
	switch c.MediaType() {
	case "", api.LinesType, route.BundleType, route.JSONType, formats.TextType, "application/x-www-form-urlencoded": // the last is curl's default
	default:
		return errFileInBatch
	}
	defaults, err := withQuery(verdict.Request{}, c.R.URL.RawQuery)
	if err != nil {
		return err
	}
	if api.Signed(c.R) {
		body, err := c.ReadBody(h.VerifyBodies, maxSignedBatch)
		if err != nil {
			return err
		}
		c.R.Body = io.NopCloser(bytes.NewReader(body))
	}
	ctx, cancel := context.WithCancelCause(c.R.Context())
	defer cancel(nil)
	slot := h.batches.Acquire(c.R.RemoteAddr, func() { cancel(consensus.ErrBusy) })
	if slot == nil {
		return fmt.Errorf("%w: all slots for batches are in use", consensus.ErrBusy)
	}
	defer h.batches.Release(slot)

	d := c.Duplex(ctx, cancel, func(lines int) { h.batches.Delivered(slot, lines) })
	stop := context.AfterFunc(ctx, d.Interrupt)
	defer stop() // runs before cancel, so that the connection stays usable after a complete batch
	unwatch := context.AfterFunc(h.Stopping, func() { cancel(consensus.ErrClosed) })
	defer unwatch()
	_ = http.NewResponseController(c.W).EnableFullDuplex() // fails only without a real connection

	c.W.Header().Set("Content-Type", api.LinesType)
	if err := ndjson.Process(ctx, d, d, h.lineHandler(c, defaults)); err != nil {
		c.Log.Debug("a batch was interrupted", "route", c.R.Pattern, "error", err)
	}
	return nil
}

func (h *Handler) lineHandler(c *route.Call, defaults verdict.Request) *lineHandler {
	authority := requester(c)
	return &lineHandler{
		defaults: defaults, log: c.Log, route: c.R.Pattern,
		admit: func(ctx context.Context, lines int) error { return h.Gate.Wait(ctx, c.R, lines) },
		open: func(ctx context.Context) (Verifier, func(), error) {
			err := h.Source.Await(ctx, defaults.Consistency, defaults.Index) // may take seconds, so it must not occupy a core
			h.cores <- struct{}{}
			if err != nil {
				return Verifier{}, func() { <-h.cores }, err
			}
			reading := h.Source.Reading()
			return h.verifier(reading, authority, c.Trail), func() { _ = reading.Close(); <-h.cores }, nil
		},
	}
}

// maxSignedBatch bounds a signed request to POST /v1/verify/batch in bytes. The node must check the whole body before it answers.
const maxSignedBatch = 16 << 20
