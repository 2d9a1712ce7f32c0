// Package mirrorfiles serves the signed data of a node or a mirror over HTTP, as the files that
// mirrors download (docs/formats/files.md). A base describes the whole state, and each delta the
// changes that follow. Only a small pointer to the newest base ever changes, so the files can pass
// through caches and one-way gateways.
//
// Package federation/files makes the files. This package connects it to the registry and decides
// who may download: the addresses in api.followers, and any client with a valid token. A response
// says if this server's data is not fresh, so that a mirror further down a chain does not mistake
// the data for current.
package mirrorfiles

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/node/server/negotiate"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/progress"
)

// maxConcurrentSends is how many parts and bases may be held in memory for clients at a time.
// Client addresses take turns.
const maxConcurrentSends = 16

// A Service is the publisher of one node or mirror with its routes. The zero value is ready for
// Feature.
type Service struct {
	publisher *files.Publisher
	registry  *state.ViewSource
	settings  *livesettings.Store
}

// Feature serves the files.
func Feature() feature.Feature { return new(Service).Feature() }

// Feature opens, runs and serves s. It needs no cluster.
func (s *Service) Feature() feature.Feature {
	return feature.Feature{
		Open: func(host *feature.Host) error {
			s.registry = host.RegistryReader
			s.settings = host.Settings
			s.publisher = files.NewPublisher(files.PublisherConfig{
				Registry: NewStore(host.RegistryReader),
				Clock:    host.Clock,
				Logger:   host.Log.With("part", "publish"),
			})
			return nil
		},
		Routes: s.routes,
		Run:    func(ctx context.Context) error { return s.publisher.Run(ctx) },
	}
}

// Publisher returns the source of the files, once the feature is open.
func (s *Service) Publisher() *files.Publisher { return s.publisher }

func (s *Service) routes(shared *route.Shared) []route.Route {
	h := &handler{Shared: shared, Service: s, sendQueue: limit.NewFairQueue(maxConcurrentSends)}
	const tokenDescription = "any, unless the address is in api.followers"

	// The audit log records who starts to follow. Each follower then reads a delta every few seconds.
	return []route.Route{
		{
			Pattern:            "GET " + files.URLPath + mirrorfile.PointerName,
			Policy:             s.AdmitFollower,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleFile,
			SummaryZH:          "读取最新基线的名称",
			SummaryEN:          "Read the name of the newest base for mirrors",
			RequiredToken:      tokenDescription,
			ResponseMediaTypes: files.MediaType,
		},
		{
			Pattern:            "GET " + files.URLPath + "{name}",
			Policy:             s.AdmitFollower,
			Audit:              route.AuditNone,
			Class:              route.OtherEndpoint,
			Handle:             h.handleFile,
			SummaryZH:          "读取基线、增量或其引用的文件",
			SummaryEN:          "Read a base, a delta or one of their parts",
			RequiredToken:      tokenDescription,
			ResponseMediaTypes: files.MediaType,
		},
	}
}

var requireAnyToken = route.RequireToken(func(access.Principal) bool { return true }, nil)

// AdmitFollower accepts the addresses of api.followers, and any valid token from elsewhere.
func (s *Service) AdmitFollower(c *route.Call) error {
	if s.isListedFollower(c.R) {
		return nil
	}

	return requireAnyToken(c)
}

// isListedFollower reports whether the client is in api.followers. A request through an unknown
// proxy never counts, because the proxy has a private address and anybody may be behind it.
func (s *Service) isListedFollower(r *http.Request) bool {
	if access.IsViaUntrustedProxy(r) {
		return false
	}

	remoteAddr, err := netip.ParseAddrPort(r.RemoteAddr)
	followerRanges := s.settings.Config().API.FollowerRanges()
	return err == nil &&
		slices.ContainsFunc(followerRanges, func(p netip.Prefix) bool {
			return p.Contains(remoteAddr.Addr().Unmap().WithZone(""))
		})
}

type handler struct {
	*route.Shared
	*Service
	sendQueue *limit.FairQueue
}

func (h *handler) handleFile(c *route.Call) error {
	c.W.Header().Set("Cache-Control", "no-store")
	name, err := mirrorfile.ParseName(c.R.URL.Path[len(files.URLPath):])
	if err != nil {
		return route.NotFound("No such resource")
	}

	ctx, cancel := context.WithCancel(c.R.Context())
	defer cancel()
	defer context.AfterFunc(h.ShutdownCtx, cancel)()

	if name.Kind != mirrorfile.KindDelta &&
		name.Kind != mirrorfile.KindPointer { // all clients share the bytes of a delta
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, route.QueueTimeout)
		defer stop()

		if h.sendQueue.Acquire(ctx, limit.AddressGroup(c.R.RemoteAddr)) != nil {
			return fmt.Errorf("%w: other files are being sent", consensus.ErrBusy)
		}

		defer h.sendQueue.Release()
	}

	raw, err := h.publisher.Fetch(ctx, name.String())
	deadline := time.Now().Add(route.WriteTimeout)
	if err := route.IgnoreNotSupported(http.NewResponseController(c.W).SetWriteDeadline(deadline)); err != nil {
		return err
	}

	if !h.IsFresh() {
		c.W.Header().Set(files.NotFreshHeader, "true")
	}

	c.W.Header().Set(files.ClusterVersionHeader, strconv.FormatUint(h.registry.View().ClusterVersion, 10))

	switch {
	case errors.Is(err, files.ErrNoNewDelta):
		c.W.WriteHeader(http.StatusNoContent)
	case errors.Is(err, files.ErrMissing):
		return route.NotFound("No such resource")
	case errors.Is(err, files.ErrNotReady) || (err != nil && ctx.Err() != nil):
		return fmt.Errorf("%w: %v", consensus.ErrBusy, err)
	case err != nil:
		return err
	default:
		h.sendFile(ctx, c, name, raw)
	}

	return nil
}

func (h *handler) sendFile(ctx context.Context, c *route.Call, name mirrorfile.FileName, raw []byte) {
	body := raw
	if negotiate.AcceptsEncoding(c.R, files.ContentEncoding) {
		compressed, ok := h.publisher.Compress(ctx, name, raw)
		if ok {
			body = compressed
			c.W.Header().Set("Content-Encoding", files.ContentEncoding)
		}
	}

	files.SetResponseHeaders(c.W.Header(), name, len(body))
	if !h.isListedFollower(c.R) { // a shared cache must not serve a response that required a token
		c.W.Header().Set("Cache-Control", "private, "+c.W.Header().Get("Cache-Control"))
	}

	out := c.NewDownloadWriter()
	for chunk := range slices.Chunk(body, progress.Step) {
		if _, err := out.Write(chunk); err != nil || h.ShutdownCtx.Err() != nil {
			return // the client will see that the file is truncated
		}
	}
}
