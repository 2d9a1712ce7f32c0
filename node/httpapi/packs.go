package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/access/fairqueue"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
)

// Packs makes signed offline packs; see packs.Maker.
type Packs interface {
	Make(ctx context.Context, chosen map[trust.Province][]string, from uint64) ([]byte, error)
}

const (
	maxPackRequest = 64 << 10
	maxMaking      = 4        // packs that are made at a time
	maxPacks       = 8        // packs that are sent at a time; one address may have a quarter
	packChunk      = 64 << 10 // a client must take this many bytes within writeTimeout
	bytesPerLine   = 1 << 10  // for slots.delivered: a download is slow below 100 KiB a second
)

// packHandler serves offline packs.
type packHandler struct {
	source  source
	packs   Packs
	making  *fairqueue.Queue
	sending *slots
}

func newPackHandler(src source, packs Packs) *packHandler {
	return &packHandler{source: src, packs: packs, making: fairqueue.New(maxMaking), sending: newSlots(maxPacks, maxPacks/4)}
}

func (h *packHandler) download(c *call) error {
	var in api.PackRequest
	if err := c.readJSON(nil, maxPackRequest, &in); err != nil {
		return err
	}
	chosen := map[trust.Province][]string{}
	for _, choice := range in.Provinces {
		chosen[choice.Province] = choice.Authorities
	}
	if len(chosen) == 0 || len(chosen) != len(in.Provinces) {
		return trust.Refuse(trust.Malformed, "provinces: want at least one, and each once")
	}
	raw, err := h.make(c, chosen, in.NationalList)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(c.r.Context())
	defer cancel(nil)
	slot := h.sending.acquire(c.r.RemoteAddr, func() { cancel(consensus.ErrBusy) })
	if slot == nil {
		return fmt.Errorf("%w: other offline packs are being sent", consensus.ErrBusy)
	}
	defer h.sending.release(slot)
	c.w.Header().Set("Content-Type", pack.MediaType)
	c.w.Header().Set("Content-Length", strconv.Itoa(len(raw)))
	c.w.Header().Set("Cache-Control", "no-store")
	out := &duplex{w: c.w, control: http.NewResponseController(c.w), ctx: ctx, cancel: cancel}
	out.delivered = func(int) { h.sending.delivered(slot, packChunk/bytesPerLine) }
	defer context.AfterFunc(ctx, out.interrupt)()
	for chunk := range slices.Chunk(raw, packChunk) {
		if _, err := out.Write(chunk); err != nil || ctx.Err() != nil {
			break // the client is gone or evicted
		}
	}
	return nil
}

func (h *packHandler) make(c *call, chosen map[trust.Province][]string, from uint64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(c.r.Context(), maxWaiting)
	defer cancel()
	if err := h.source.await(ctx, "", 0); err != nil {
		return nil, err
	}
	if h.making.Acquire(ctx, clientPrefix(c.r.RemoteAddr)) != nil {
		return nil, fmt.Errorf("%w: other offline packs are being sent", consensus.ErrBusy)
	}
	defer h.making.Release()
	return h.packs.Make(ctx, chosen, from)
}
