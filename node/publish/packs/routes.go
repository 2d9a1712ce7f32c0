package packs

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
)

const (
	maxRequestBytes      = 1 << 20 // enough to name the parts of 34 provinces
	maxAuthorities       = 4000    // per request; each requires parsing an anchor
	maxConcurrentBuilds  = 4
	maxConcurrentSends   = 8       // one address may use a quarter of these
	bytesPerProgressUnit = 1 << 10 // for Slots.RecordProgress: a download is slow below 100 KiB a second
)

// Feature serves offline packs.
func Feature() feature.Feature {
	var maker *Maker
	return feature.Feature{
		Open: func(host *feature.Host) error {
			maker = New(Config{
				LocalProvince: host.Config.ProvinceCode(),
				Source:        host.Registry,
				HeadKeys:      host.Keys.Head,
				Clock:         host.Clock,
				ListCacheDir:  filepath.Join(host.Config.DataDir, "packs"),
				Logger:        host.Log,
			})
			return nil
		},
		Routes: func(s *route.Shared) []route.Route { return Routes(s, maker.Make) },
		Run:    func(ctx context.Context) error { return maker.Run(ctx) },
	}
}

// A MakeFunc makes a response; see Maker.Make.
type MakeFunc func(ctx context.Context, req *api.PackRequest) ([]byte, error)

// Routes returns the route of offline packs.
func Routes(s *route.Shared, makePack MakeFunc) []route.Route {
	h := &handler{
		Shared:     s,
		makePack:   makePack,
		buildQueue: limit.NewFairQueue(maxConcurrentBuilds),
		sendSlots:  limit.NewSlots(maxConcurrentSends, maxConcurrentSends/4),
	}
	return []route.Route{
		{
			Pattern:            "POST /v1/offline-pack",
			Policy:             route.Anyone,
			Audit:              route.AuditLookup,
			Class:              route.StatusEndpoint,
			Handle:             h.handleDownload,
			SummaryZH:          "下载离线数据",
			SummaryEN:          "Download an offline pack",
			Request:            api.PackRequest{},
			ResponseMediaTypes: "application/vnd.hutong.offline-pack+cbor",
		},
	}
}

type handler struct {
	*route.Shared
	makePack   MakeFunc
	buildQueue *limit.FairQueue
	sendSlots  *limit.Slots
}

func (h *handler) handleDownload(c *route.Call) error {
	var req api.PackRequest
	if err := c.ReadJSON(nil, maxRequestBytes, &req); err != nil {
		return err
	}

	provinces := map[trust.Province]bool{}
	authorityCount := 0
	for _, choice := range req.Provinces {
		provinces[choice.Province] = true
		authorityCount += len(choice.Authorities)
	}

	if len(provinces) == 0 || len(provinces) != len(req.Provinces) {
		return trust.Refuse(trust.Malformed, "provinces must list at least one province, without duplicates")
	}

	if authorityCount > maxAuthorities {
		return trust.Refuse(
			trust.TooLarge,
			"the request names %d authorities, must name at most %d; name none to get all",
			authorityCount,
			maxAuthorities,
		)
	}

	raw, err := h.buildPack(c, &req)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancelCause(c.R.Context())
	defer cancel(nil)

	slot := h.sendSlots.Acquire(c.R.RemoteAddr, func() { cancel(consensus.ErrBusy) })
	if slot == nil {
		return fmt.Errorf("%w: other offline packs are being sent", consensus.ErrBusy)
	}

	defer h.sendSlots.Release(slot)

	c.W.Header().Set("Content-Type", pack.MediaType)
	c.W.Header().Set("Content-Length", strconv.Itoa(len(raw)))
	c.W.Header().Set("Cache-Control", "no-store")
	out := c.NewDuplexStream(
		ctx,
		cancel,
		func(int) { h.sendSlots.RecordProgress(slot, route.DownloadChunkBytes/bytesPerProgressUnit) },
	)
	defer context.AfterFunc(ctx, out.Interrupt)()

	for chunk := range slices.Chunk(raw, route.DownloadChunkBytes) {
		if _, err := out.Write(chunk); err != nil || ctx.Err() != nil {
			break // the client is gone or evicted
		}
	}

	return nil
}

func (h *handler) buildPack(c *route.Call, req *api.PackRequest) ([]byte, error) {
	ctx, cancel := context.WithTimeout(c.R.Context(), route.QueueTimeout)
	defer cancel()

	if err := h.Registry.AwaitConsistency(ctx, "", 0); err != nil {
		return nil, err
	}

	if h.buildQueue.Acquire(ctx, limit.AddressGroup(c.R.RemoteAddr)) != nil {
		return nil, fmt.Errorf("%w: other offline packs are being made", consensus.ErrBusy)
	}

	defer h.buildQueue.Release()

	return h.makePack(ctx, req)
}
