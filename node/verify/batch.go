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

var errFileInBatch = route.UnsupportedMediaType("A batch must be text with one credential per line; send a file or image to POST /v1/verify")

// maxConcurrentBatches limits concurrent batches, each of which uses up to 2 MB. One address may
// have a quarter of them.
const maxConcurrentBatches = 64

// Size limits for batches that are read in full before the response begins: signed batches, and
// those from a proxy. Such a body stays in memory while it waits for the rate limit, so it does not
// share the quota for files.
const (
	maxBufferedBatchBytes = 16 << 20
	batchBodyQuotaBytes   = 128 << 20 // one address may use a quarter
)

// handleBatch verifies one credential per line and streams the responses in order.
func (h *Handler) handleBatch(c *route.Call) error {
	switch c.MediaType() {
	case "",
		api.NDJSONMediaType,
		"application/jsonl",
		route.JSONMediaType,
		formats.TextType,
		"application/x-www-form-urlencoded":
		// The last type is curl's default.
	default:
		return errFileInBatch
	}

	defaults, err := withURLQuery(verdict.Request{}, c.R.URL.RawQuery)
	if err != nil {
		return err
	}

	// A signature covers the whole body, and a proxy may stop sending once the response begins.
	// Other batches are answered while they arrive.
	var bufferedBody io.Reader
	if api.HasSignature(c.R) || isProxied(c.R) {
		body, err := c.ReadBody(h.batchBodyQuota, maxBufferedBatchBytes)
		if err != nil {
			return err
		}

		bufferedBody = bytes.NewReader(body)
	}

	ctx, cancel := context.WithCancelCause(c.R.Context())
	defer cancel(nil)

	slot := h.batchSlots.Acquire(c.R.RemoteAddr, func() { cancel(consensus.ErrBusy) })
	if slot == nil {
		return fmt.Errorf("%w: all slots for batches are in use", consensus.ErrBusy)
	}

	defer h.batchSlots.Release(slot)

	stream := c.NewDuplexStream(ctx, cancel, func(lines int) { h.batchSlots.RecordProgress(slot, lines) })
	stopInterrupt := context.AfterFunc(ctx, stream.Interrupt)
	defer stopInterrupt() // runs before cancel, so that the connection stays usable after a complete batch

	stopShutdownWatch := context.AfterFunc(h.ShutdownCtx, func() { cancel(consensus.ErrClosed) })
	defer stopShutdownWatch()

	_ = http.NewResponseController(c.W).EnableFullDuplex() // fails only without a real connection

	c.W.Header().Set("Content-Type", api.NDJSONMediaType)
	input := cmp.Or(bufferedBody, io.Reader(stream))
	if err := ndjson.Process(ctx, input, stream, h.newLineHandler(c, defaults)); err != nil {
		c.Log.Debug("a batch was interrupted", "route", c.R.Pattern, "error", err)
	}

	return nil
}

func (h *Handler) newLineHandler(c *route.Call, defaults verdict.Request) *lineHandler {
	requester, _ := authenticateRequester(c) // a batch never sends a code to its home province
	recheckAccess := c.NewAccessCheck()
	return &lineHandler{
		defaults:         defaults,
		log:              c.Log,
		routePattern:     c.R.Pattern,
		waitForRateLimit: func(ctx context.Context, lines int) error { return h.AddressFilter.WaitN(ctx, c.R, lines) },
		openVerifier: func(ctx context.Context) (Verifier, func(), error) {
			// Waiting may take seconds, so it happens before a core slot is taken.
			err := h.awaitReady(ctx, defaults.Consistency, defaults.Index)
			h.coreSlotsCh <- struct{}{}
			if err == nil && requester != "" { // a batch may stay open for days
				err = recheckAccess()
			}

			if err != nil {
				return Verifier{}, func() { <-h.coreSlotsCh }, err
			}

			tx := h.Registry.ReadTx()
			return h.newVerifier(tx, requester, c.Audit), func() {
				_ = tx.Close()
				<-h.coreSlotsCh
			}, nil
		},
	}
}

// isProxied reports whether r seems to come through a reverse proxy, trusted or not. nginx stops
// sending the body of a request when the response begins, whatever its buffering, so the node must
// not answer before it has the whole body. By default nginx speaks HTTP/1.0.
func isProxied(r *http.Request) bool {
	return r.Header.Get("X-Forwarded-For") != "" || !r.ProtoAtLeast(1, 1)
}
