package node

import (
	"context"

	"github.com/hutong-project/hutong/node/query/objections"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/ask"
)

// objectionsFeature opens before the questions, which pass incoming objections to it.
func (s *startup) objectionsFeature() feature.Feature {
	return feature.Feature{
		Step: "setting up the objections", Open: opening(s.openObjections),
		Routes: func(shared *route.Shared) []route.Route { return objections.Routes(shared, s.objections) },
		Run:    func(ctx context.Context) error { return s.objections.Run(ctx) },
	}
}

func (s *startup) openObjections() error {
	registry := registryAdapter{s.registry}
	c := objections.Config{
		Own: s.cfg.Code(), Settings: s.cfg.Objections, Ledger: registry, StatusLog: registry, Registry: registry, SubjectKeys: s.subjects,
		Send:   func(ctx context.Context, q ask.Question) ask.Answer { return s.services.asker.Ask(ctx, q) },
		AskOwn: func(ctx context.Context, q ask.Question) ask.Answer { return s.services.home.Ask(ctx, q) },
		Now:    s.now, Logger: s.log.With("part", "objections"),
	}
	for _, key := range append(s.keys.earlierSecrets, s.keys.secret) {
		derived, err := key.DeriveKey("hutong/v1/objections/" + s.cfg.Province)
		if err != nil {
			return err
		}
		c.Keys = append(c.Keys, derived)
	}
	s.objections = objections.New(c)
	s.services.objections = s.objections
	return s.metrics.Register(s.objections.Collector())
}
