// Package guest is the gateway of a hosted jurisdiction. It opens the questions that the host forwards, and seals the answers of the
// jurisdiction's own platform (docs/formats/ask.md).
//
// It does not trust the host: it takes trust lists from offline packs that continue a national list of its own. It stores nothing. The
// platform checks the asker's rights and keeps the records of use.
package guest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/services/courier"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	refreshEvery = time.Minute
	retryAfter   = 2 * time.Second
	httpTimeout  = 10 * time.Second
)

// Config configures a gateway.
type Config struct {
	Own      trust.Province
	Askers   []trust.Province   // the provinces whose questions are accepted
	National *national.Document // from the coordinator, not from the host
	Sealer   *ask.Sealer
	Node     *client.Client // serves offline packs
	Platform courier.Home
	Logger   *slog.Logger
}

type gateway struct {
	Config
	started trust.Time
	pack    atomic.Pointer[pack.Verified]

	// Only refresh uses these.
	newest map[trust.Province]list.Summary
	parts  pack.Parts
}

// Run serves on l until ctx ends. It refuses all questions until it has the trust lists.
func Run(ctx context.Context, l net.Listener, cfg Config) error {
	g := &gateway{Config: cfg, started: trust.TimeOf(time.Now())}
	c := courier.New(courier.Config{Own: cfg.Own, Sealer: cfg.Sealer, View: g.view, Home: g, Clock: time.Now, Logger: cfg.Logger})
	server := &http.Server{Handler: c.Gateway(), ReadTimeout: httpTimeout, WriteTimeout: httpTimeout, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	for {
		wait := refreshEvery
		if err := g.refresh(ctx); err != nil {
			cfg.Logger.Warn("cannot refresh the trust lists", "error", err)
			wait = retryAfter
		}
		select {
		case <-time.After(wait):
		case err := <-ended:
			return errors.Join(err, server.Close())
		case <-ctx.Done():
			err := server.Shutdown(context.WithoutCancel(ctx)) // httpTimeout bounds it
			<-ended
			return err
		}
	}
}

// Ask implements courier.Home. The IDs of an earlier run are lost, so the host could replay the questions of that run.
func (g *gateway) Ask(ctx context.Context, q ask.Question) ask.Answer {
	if q.Time < g.started {
		return ask.Answer{Outcome: ask.TryLater, Reason: courier.ReasonRefused}
	}
	if !slices.Contains(g.Askers, q.From) { // the host can add provinces to a pack
		return ask.Answer{Outcome: ask.NotAllowed, Reason: courier.ReasonRefused}
	}
	return g.Platform.Ask(ctx, q)
}

func (g *gateway) view() *registry.View {
	if p := g.pack.Load(); p != nil {
		return p.View()
	}
	return registry.New(registry.View{})
}

func (g *gateway) refresh(ctx context.Context) error {
	prev, trusted := g.pack.Load(), g.National
	if prev != nil {
		trusted = prev.View().National
	}
	request := api.PackRequest{NationalList: trusted.Sequence}
	for _, code := range append([]trust.Province{g.Own}, g.Askers...) {
		request.Provinces = append(request.Provinces, api.PackChoice{Province: code})
	}
	next, parts, err := pack.Download(g.parts, func(have []trust.Digest) ([]byte, error) {
		request.Have = have
		return client.OfflinePack(ctx, g.Node, request)
	})
	if err != nil {
		return err
	}
	if !next.Continues(trusted) {
		return trust.Refuse(trust.NotPinned, "the offline pack does not continue national list %d", trusted.Sequence)
	}
	if prev != nil {
		if err := next.CheckFollows(prev); err != nil {
			return err
		}
	}
	if err := g.advance(next.View()); err != nil {
		return err
	}
	g.pack.Store(next)
	g.parts = parts
	return nil
}

// advance refuses a trust list that is older than one seen before, because it may reopen a stolen key. Comparing successive heads is
// not enough: the host signs the guest's heads, and it can leave an asker out of one pack.
func (g *gateway) advance(v *registry.View) error {
	if g.newest == nil {
		g.newest = map[trust.Province]list.Summary{}
	}
	for code, p := range v.Provinces {
		if p.List == nil {
			continue
		}
		if seen := g.newest[code]; p.List.Session == seen.Session && p.List.Number < seen.Number {
			return trust.Refuse(trust.Rollback, "trust list %d of %s after list %d", p.List.Number, code, seen.Number)
		}
		g.newest[code] = p.List.Summary
	}
	return nil
}
