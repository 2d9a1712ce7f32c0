package httpapi

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/fairqueue"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/pack"
)

// Packs makes signed offline packs; see packs.Maker.
type Packs interface {
	Make(ctx context.Context, chosen map[trust.Province][]string, from uint64) ([]byte, error)
}

// A PackRequest selects the content of an offline pack.
type PackRequest struct {
	Provinces    []PackChoice `json:"provinces"`
	NationalList uint64       `json:"nationalList,omitzero"` // sequence of the national list that the client trusts; the pack continues it
}

// A PackChoice selects a province for an offline pack.
type PackChoice struct {
	Province    trust.Province `json:"province"`
	Authorities []string       `json:"authorities,omitzero"` // those whose revocations to include; absent means all
}

const (
	maxPackRequest = 64 << 10
	maxPacks       = 8         // in memory at a time
	packChunk      = 256 << 10 // a client must take this many bytes within writeTimeout
)

// packHandler serves offline packs.
type packHandler struct {
	source    source
	packs     Packs
	downloads *fairqueue.Queue
	addresses *slots // limits only each address, because a slow reader keeps its place in downloads for minutes
}

func newPackHandler(src source, packs Packs) *packHandler {
	return &packHandler{source: src, packs: packs, downloads: fairqueue.New(maxPacks), addresses: newSlots(math.MaxInt, maxPacks/4)}
}

func (h *packHandler) download(c *call) error {
	var in PackRequest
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
	slot := h.addresses.acquire(c.r.RemoteAddr, func() {})
	if slot == nil {
		return fmt.Errorf("%w: this address is already receiving offline packs", consensus.ErrBusy)
	}
	defer h.addresses.release(slot)
	ctx, cancel := context.WithTimeout(c.r.Context(), maxWaiting)
	defer cancel()
	if err := h.source.await(ctx, "", 0); err != nil {
		return err
	}
	if h.downloads.Acquire(ctx, clientPrefix(c.r.RemoteAddr)) != nil {
		return fmt.Errorf("%w: other offline packs are being sent", consensus.ErrBusy)
	}
	defer h.downloads.Release()
	raw, err := h.packs.Make(ctx, chosen, in.NationalList)
	if err != nil {
		return err
	}
	c.w.Header().Set("Content-Type", pack.MediaType)
	c.w.Header().Set("Content-Length", strconv.Itoa(len(raw)))
	c.w.Header().Set("Cache-Control", "no-store")
	out := &downloadWriter{w: c.w}
	for chunk := range slices.Chunk(raw, packChunk) {
		if _, err := out.Write(chunk); err != nil {
			break // the client is gone
		}
	}
	return nil
}
