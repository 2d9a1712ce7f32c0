package node

import (
	"cmp"
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/country/bulletin"
	"github.com/hutong-project/hutong/node/feature"
	"github.com/hutong-project/hutong/trust"
)

// bulletinsDir is the subdirectory of the data directory for bulletins.
const bulletinsDir = "bulletins"

// docs/formats/cluster-calls.md lists all calls.
const (
	callBulletin    = "bulletin"
	callNewBulletin = "new-bulletin"
)

// bulletinsFeature opens before the federation, which serves the bulletins, and before the features that write them.
func (s *startup) bulletinsFeature() feature.Feature {
	f := feature.Step("opening the bulletins", func() (err error) {
		s.bulletins, err = bulletin.Open(filepath.Join(s.cfg.DataDir, bulletinsDir))
		return err
	})
	f.Calls = []feature.Call{
		feature.Serve(callBulletin, func(_ context.Context, q wire.BulletinRequest) ([]byte, error) {
			return s.bulletins.Serve(q.Path, q.Held)
		}),
		feature.Serve(callNewBulletin, func(context.Context, struct{}) (struct{}, error) {
			s.bulletins.Wake()
			return struct{}{}, nil
		}),
	}
	f.Run = func(ctx context.Context) error {
		interval := cmp.Or(time.Duration(s.cfg.Federation.Exchange), federation.DefaultExchange)
		s.bulletins.Run(ctx, bulletinNetwork{s.Node}, interval, s.log.With("part", "bulletins"))
		return nil
	}
	return f
}

// bulletinNetwork implements bulletin.Network. Only the leader asks other provinces.
type bulletinNetwork struct{ *Node }

func (n bulletinNetwork) Members() (sources []bulletin.Source) {
	for _, id := range n.cluster.Members.Others() {
		sources = append(sources, func(ctx context.Context, path string, held trust.Digest) ([]byte, error) {
			return feature.Ask[[]byte](ctx, n.cluster.Members, id, callBulletin, wire.BulletinRequest{Path: path, Held: held})
		})
	}
	return sources
}

func (n bulletinNetwork) Provinces() []bulletin.Source {
	if !(registryAdapter{n.registry}).Leading() {
		return nil
	}
	return n.federation.BulletinSources()
}

func (n bulletinNetwork) Announce(ctx context.Context) {
	var calls sync.WaitGroup
	for _, id := range n.cluster.Members.Others() {
		calls.Go(func() { _, _ = feature.Ask[struct{}](ctx, n.cluster.Members, id, callNewBulletin, struct{}{}) })
	}
	calls.Wait()
}

func (n bulletinNetwork) Current() bool {
	view := registryAdapter{n.registry}.View()
	return view.National != nil && !view.CatchingUp
}
