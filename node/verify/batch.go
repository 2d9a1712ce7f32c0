package verify

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/verify/ndjson"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

var errFileInBatch = route.UnsupportedMediaType(
	"A batch has one credential per line, as text; send a file or image to POST /v1/verify",
)

// maxBatches limits concurrent batches, each of which uses up to 2 MB. One address may have a
// quarter of them.
const maxBatches = 64

// Limits, in bytes, of batches that are read whole before they are answered: signed ones, and those
// from a proxy. Such a body stays in memory while it waits for the rate limit, so it does not share
// the quota of files.
const (
	maxWholeBatch  = 16 << 20
	maxBatchBodies = 128 << 20 // one address may use a quarter
)

// batch verifies one credential per line and streams the responses in order.
func (h *Handler) batch(c *route.Call) error {
	switch c.MediaType() {
	case "", api.NDJSONMediaType, "application/jsonl", route.JSONType, formats.TextType, "application/x-www-form-urlencoded":
		// the last is curl's default
	default:
		return errFileInBatch
	}

	defaults, err := withQuery(verdict.Request{}, c.R.URL.RawQuery)
	if err != nil {
		return err
	}

	// A signature covers the whole body, and a proxy may stop sending once the response begins.
	// Other batches are answered while they arrive.
	var whole io.Reader
	if api.HasSignature(c.R) || proxied(c.R) {
		body, err := c.ReadBody(h.batchBodies, maxWholeBatch)
		if err != nil {
			return err
		}

		whole = bytes.NewReader(body)
	}

	ctx, cancel := context.WithCancelCause(c.R.Context())
	defer cancel(nil)

	slot := h.batches.Acquire(c.R.RemoteAddr, func() { cancel(consensus.ErrBusy) })
	if slot == nil {
		return fmt.Errorf("%w: all slots for batches are in use", consensus.ErrBusy)
	}

	defer h.batches.Release(slot)

	stream := c.NewDuplex(ctx, cancel, func(lines int) { h.batches.RecordProgress(slot, lines) })
	stop := context.AfterFunc(ctx, stream.Interrupt)
	defer stop() // runs before cancel, so that the connection stays usable after a complete batch

	unwatch := context.AfterFunc(h.ShutdownCtx, func() { cancel(consensus.ErrClosed) })
	defer unwatch()

	_ = http.NewResponseController(c.W).EnableFullDuplex() // fails only without a real connection

	c.W.Header().Set("Content-Type", api.NDJSONMediaType)
	input := cmp.Or(whole, io.Reader(stream))
	if err := ndjson.Process(ctx, input, stream, h.lineHandler(c, defaults)); err != nil {
		c.Log.Debug("a batch was interrupted", "route", c.R.Pattern, "error", err)
	}

	return nil
}

func (h *Handler) lineHandler(c *route.Call, defaults verdict.Request) *lineHandler {
	authority, _ := requester(c) // a batch sends no code home
	recheckAccess := c.AccessCheck()
	return &lineHandler{
		defaults: defaults,
		log:      c.Log,
		route:    c.R.Pattern,
		admit:    func(ctx context.Context, lines int) error { return h.AddressFilter.Wait(ctx, c.R, lines) },
		open: func(ctx context.Context) (Verifier, func(), error) {
			err := h.await(ctx, defaults.Consistency, defaults.Index) // may take seconds, so it must not occupy a core
			h.cores <- struct{}{}
			if err == nil && authority != "" { // a batch may stay open for days
				err = recheckAccess()
			}

			if err != nil {
				return Verifier{}, func() { <-h.cores }, err
			}

			tx := h.Source.ReadTx()
			return h.verifier(tx, authority, c.Audit), func() {
				_ = tx.Close()
				<-h.cores
			}, nil
		},
	}
}

// proxied reports whether r seems to come through a reverse proxy, trusted or not. nginx stops
// sending the body of a request when the response begins, whatever its buffering, so the node must
// not answer before it has the whole body. By default nginx speaks HTTP/1.0.
func proxied(r *http.Request) bool {
	return r.Header.Get("X-Forwarded-For") != "" || !r.ProtoAtLeast(1, 1)
}
