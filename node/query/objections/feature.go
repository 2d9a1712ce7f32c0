package objections

import (
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/queries"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/registry"
)

// FeatureConfig names the other features that the objections use.
type FeatureConfig struct {
	Queries     *queries.Service
	SubjectKeys registry.SubjectKeys
}

// Feature opens the zero Service s, runs it and serves its routes. It opens before the queries,
// which pass incoming objections to it.
func (s *Service) Feature(cfg FeatureConfig) feature.Feature {
	return feature.Feature{
		Step: "setting up the objections",
		Open: func(h *feature.Host) error {
			keys, err := h.ClusterKeys("objections")
			if err != nil {
				return err
			}

			s.open(Config{
				Settings:    func() *config.Objections { return &h.Settings.Config().Objections },
				Own:         h.Config.ProvinceCode(),
				Keys:        keys,
				RaftState:   h.Published,
				StatusLog:   h.Published,
				Registry:    h.Published,
				SubjectKeys: cfg.SubjectKeys,
				Send:        cfg.Queries.Ask,
				AskOwn:      cfg.Queries.AskOwn,
				Now:         h.Now,
				Logger:      h.Log.With("part", "objections"),
			})
			return h.Metrics.Register(s.Collector())
		},
		Routes: func(shared *route.Shared) []route.Route { return Routes(shared, s) },
		Run:    s.Run,
	}
}
