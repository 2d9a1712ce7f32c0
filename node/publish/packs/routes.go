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
	maxPackRequest = 1 << 20 // names the parts of 34 provinces
	maxAuthorities = 4000    // chosen in one request; each costs the parsing of an anchor
	maxMaking      = 4       // packs that are made at a time
	maxPacks       = 8       // packs that are sent at a time; one address may have a quarter
	bytesPerLine   = 1 << 10 // for Slots.Delivered: a download is slow below 100 KiB a second
)

// Feature serves offline packs.
func Feature() feature.Feature {
	var m *Maker
	return feature.Feature{
		Open: func(host *feature.Host) error {
			m = New(Config{
				Own:      host.Config.ProvinceCode(),
				Source:   host.Registry,
				HeadKeys: host.Keys.Head,
				Clock:    host.Clock,
				Dir:      filepath.Join(host.Config.DataDir, "packs"),
				Logger:   host.Log,
			})
			return nil
		},
		Routes: func(s *route.Shared) []route.Route { return Routes(s, m.Make) },
		Run:    func(ctx context.Context) error { return m.Run(ctx) },
	}
}

// A MakeFunc makes an answer; see Maker.Make.
type MakeFunc func(ctx context.Context, in *api.PackRequest) ([]byte, error)

// Routes returns the route of offline packs.
func Routes(s *route.Shared, makePack MakeFunc) []route.Route {
	h := &handler{
		Shared:   s,
		makePack: makePack,
		making:   limit.NewQueue(maxMaking),
		sending:  limit.NewSlots(maxPacks, maxPacks/4),
	}
	return []route.Route{
		{
			Pattern: "POST /v1/offline-pack",
			Policy:  route.Anyone,
			Audit:   route.AuditLookup,
			Class:   route.StatusEndpoint,
			Handle:  h.download,
			ZH:      "下载离线数据",
			EN:      "Download an offline pack",
			In:      api.PackRequest{},
			Answer:  "application/vnd.hutong.offline-pack+cbor",
		},
	}
}

type handler struct {
	*route.Shared
	makePack MakeFunc
	making   *limit.Queue
	sending  *limit.Slots
}

func (h *handler) download(c *route.Call) error {
	var in api.PackRequest
	if err := c.ReadJSON(nil, maxPackRequest, &in); err != nil {
		return err
	}

	chosen := map[trust.Province]bool{}
	authorities := 0
	for _, choice := range in.Provinces {
		chosen[choice.Province] = true
		authorities += len(choice.Authorities)
	}

	if len(chosen) == 0 || len(chosen) != len(in.Provinces) {
		return trust.Refuse(trust.Malformed, "provinces: want at least one, and each once")
	}

	if authorities > maxAuthorities {
		return trust.Refuse(trust.TooLarge, "authorities: %d, want at most %d; name none to get all",
			authorities, maxAuthorities)
	}

	raw, err := h.make(c, &in)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancelCause(c.R.Context())
	defer cancel(nil)

	slot := h.sending.Acquire(c.R.RemoteAddr, func() { cancel(consensus.ErrBusy) })
	if slot == nil {
		return fmt.Errorf("%w: other offline packs are being sent", consensus.ErrBusy)
	}

	defer h.sending.Release(slot)

	c.W.Header().Set("Content-Type", pack.MediaType)
	c.W.Header().Set("Content-Length", strconv.Itoa(len(raw)))
	c.W.Header().Set("Cache-Control", "no-store")
	out := c.Duplex(ctx, cancel, func(int) { h.sending.Delivered(slot, route.DownloadChunk/bytesPerLine) })
	defer context.AfterFunc(ctx, out.Interrupt)()

	for chunk := range slices.Chunk(raw, route.DownloadChunk) {
		if _, err := out.Write(chunk); err != nil || ctx.Err() != nil {
			break // the client is gone or evicted
		}
	}

	return nil
}

func (h *handler) make(c *route.Call, in *api.PackRequest) ([]byte, error) {
	ctx, cancel := context.WithTimeout(c.R.Context(), route.MaxWaiting)
	defer cancel()

	if err := h.Source.Await(ctx, "", 0); err != nil {
		return nil, err
	}

	if h.making.Acquire(ctx, limit.Address(c.R.RemoteAddr)) != nil {
		return nil, fmt.Errorf("%w: other offline packs are being sent", consensus.ErrBusy)
	}

	defer h.making.Release()

	return h.makePack(ctx, in)
}
