package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/questions"
	"github.com/hutong-project/hutong/node/query/sharing"
	"github.com/hutong-project/hutong/node/query/upstream"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

// upstreamFeature connects to the province's licence stores. It opens before the questions.
func (s *startup) upstreamFeature() feature.Feature {
	return feature.Feature{
		Step: "setting up the licence store", Open: opening(s.openUpstream),
		Close: func() error {
			for _, u := range s.upstreams {
				u.Close()
			}
			return nil
		},
	}
}

func (s *startup) openUpstream() error {
	if len(s.cfg.Stores) == 0 {
		return feature.ErrOff
	}
	for i, cfg := range s.cfg.Stores {
		setting := config.StoreSetting(i)
		roots, err := readRoots(s.cfg, setting+".ca", cfg.CA)
		if err != nil {
			return err
		}
		u, err := upstream.Open(cfg, s.server.Guard)
		if err != nil {
			return fmt.Errorf("%s: %w", setting, err)
		}
		cfg.Name = cmp.Or(cfg.Name, setting)
		u.Log = s.log.With("part", "store", "store", cfg.Name)
		if s.server.Network != nil {
			u.DialWith(s.server.Network.Dial)
		}
		if files := s.server.Pairs[config.StoreTLCP(i)]; files != nil {
			u.UseTLCP(files.ClientConfig())
		} else if roots != nil {
			u.UseRoots(roots)
		}
		store := questions.Store{Settings: cfg, Dialect: u}
		if cfg.Dialect == config.AdapterDialect {
			store = questions.Store{Settings: cfg, Adapter: u}
		}
		s.upstreams, s.services.stores = append(s.upstreams, u), append(s.services.stores, store)
	}
	return nil
}

// sharingFeature needs the questions and the verifier.
func (s *startup) sharingFeature() feature.Feature {
	var h *sharing.Handler
	return feature.Feature{
		Step: "setting up api.sharing",
		Open: func(*feature.Host) (err error) {
			h, err = s.openSharing()
			return err
		},
		Routes: func(*route.Shared) []route.Route { return sharing.Routes(h, s.verifier) },
	}
}

func (s *startup) openSharing() (*sharing.Handler, error) {
	if s.cfg.API.Sharing == nil {
		return nil, feature.ErrOff
	}
	key, err := s.clusterKey("links")
	if err != nil {
		return nil, err
	}
	sessions, ledger := s.cluster.sessions, registryAdapter{s.registry}
	h := sharing.New(sharing.Config{
		Asker: s.services.asker, Settings: *s.cfg.API.Sharing, Now: s.now, Explain: questions.Explain,
		LinkKey: [16]byte(key[:]), Spend: ledger.spendLink, HomeOf: s.services.asker.Destination,
		Authenticate: func(token string) (sharing.Client, bool) {
			p, err := sessions.Direct(token)
			return sharing.Client{Name: p.Name, Authority: p.Asker()}, err == nil && p.Asker() != ""
		},
	})
	return h, h.Register(s.metrics)
}

// spendLink returns true once for each link in the whole cluster.
func (b registryAdapter) spendLink(ctx context.Context, link [16]byte, expires trust.Time) (bool, error) {
	err := b.ClaimNote(ctx, state.NoteKey{Space: state.SpentCodes, Expires: expires, Name: link}, []byte(rand.Text()))
	if r, ok := trust.AsRefusal(err); ok && r.Code == state.Conflict {
		return false, nil
	}
	return err == nil, err
}
